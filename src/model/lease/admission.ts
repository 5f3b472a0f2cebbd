/** Admission control: caps on live leases and on creates in progress, per project and per owner within a project. */
import { LeaseholdError } from '../errors.ts'

/** Null means unlimited. */
export interface AdmissionCaps {
  leasesPerProject: number | null
  leasesPerOwner: number | null
  createsPerProject: number | null
  createsPerOwner: number | null
}
export const noCaps: AdmissionCaps = { leasesPerProject: null, leasesPerOwner: null, createsPerProject: null, createsPerOwner: null }

export const anyCap = (caps: AdmissionCaps): boolean => Object.values(caps).some((cap) => cap !== null)

export interface LiveLease {
  owner: string
  /** Its create is in progress. */
  provisioning: boolean
  /** When the lease expires unless it is renewed, in ms. */
  endsAt: number
}

const settings: Record<keyof AdmissionCaps, string> = {
  leasesPerProject: 'maxLeasesPerProject',
  leasesPerOwner: 'maxLeasesPerOwner',
  createsPerProject: 'maxCreatesPerProject',
  createsPerOwner: 'maxCreatesPerOwner',
}

/** How long a client should wait before it retries: briefly for a create, otherwise until the next lease expires, within 1 to 60 s. */
const retryAfterSeconds = (creates: boolean, earliestEnd: number, now: number): number =>
  creates ? 5 : Math.min(60, Math.max(1, Math.ceil((earliestEnd - now) / 1000)))

/**
 * Null if one more lease fits. Otherwise an error that names the cap, the current count and what to wait for.
 * @param live the project's live leases
 */
export const admit = (
  live: readonly LiveLease[],
  caps: AdmissionCaps,
  project: string,
  owner: string,
  now: number,
  ownerName: string = owner,
): LeaseholdError | null => {
  const mine = live.filter((lease) => lease.owner === owner)
  const checks: [keyof AdmissionCaps, readonly LiveLease[], string][] = [
    ['leasesPerOwner', mine, `${ownerName} has`],
    ['leasesPerProject', live, `project "${project}" has`],
    ['createsPerOwner', mine.filter((lease) => lease.provisioning), `${ownerName} has`],
    ['createsPerProject', live.filter((lease) => lease.provisioning), `project "${project}" has`],
  ]
  for (const [name, counted, who] of checks) {
    const cap = caps[name]
    if (cap === null || counted.length < cap) continue
    const creates = name.startsWith('creates')
    const earliestEnd = counted.reduce((earliest, lease) => Math.min(earliest, lease.endsAt), Number.POSITIVE_INFINITY)
    const plural = counted.length === 1 ? '' : 's'
    const what = `${counted.length} ${creates ? `create${plural} in progress` : `live lease${plural}`}`
    const wait = creates
      ? 'wait for one of them to finish'
      : `release one, or wait: the next one expires at ${new Date(earliestEnd).toISOString()} unless renewed`
    return new LeaseholdError('cap_reached', `${who} ${what}, and ${settings[name]} is ${cap}: ${wait}`, {
      cap: settings[name],
      limit: cap,
      count: counted.length,
      retryAfterSeconds: retryAfterSeconds(creates, earliestEnd, now),
    })
  }
  return null
}
