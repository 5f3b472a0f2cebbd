/** What a caller is told about its mode, so that commands need not ask which one it is. */
import { hasEnded } from '../client/leases.ts'
import { isDirectClaim } from '../model/direct/claim-file.ts'
import { overdueCommand } from '../model/direct/overdue.ts'
import { boxOfPartName } from '../model/explain/resource-name.ts'
import { unlistedBoxesText } from '../model/installation/stop.ts'
import { isPastExpiry } from '../model/lease/clocks.ts'
import type { LeaseView, StatusView } from '../model/wire/index.ts'
import type { Holder } from './holder.ts'
import { autoCleanupMs } from './session.ts'
import { directLimitText } from '../model/direct/machines.ts'
import { untrackedCountText } from '../model/sweep/untracked-text.ts'

interface ModeOptions {
  /** The caller asked for direct mode. */
  isChosen: boolean
  /** The box may exist already, so only a warning is worth a line. */
  mayBeWarm: boolean
}

export const reportMode = ({ direct, settings, reporter }: Holder, { isChosen, mayBeWarm }: ModeOptions): void => {
  if (!direct) return
  const { token, url } = settings
  if (token.value === null || isChosen || url.value === 'none') {
    if (!mayBeWarm) reporter.info('running in direct mode (no coordinator)')
    return
  }
  reporter.warn(
    `running from this machine in direct mode: a token is set (${token.origin}), but no coordinator is; set LEASEHOLD_URL, or pass --direct`,
  )
}

/** What a list of leases does not show, and the user may have to delete. */
export const listReminder = async (holder: Holder): Promise<string | null> => {
  const { direct, claims } = holder
  if (!direct) return claims.list().claims.some(isDirectClaim) ? 'this machine also has direct leases: "leasehold list --direct"' : null
  const expired = await direct.expiredBoxes(autoCleanupMs(holder))
  if (expired.overdue.length === 0) return null
  return `some leases have expired; delete them with "${overdueCommand(expired)}"`
}

/** Null unless this computer has a lease of the other mode with this id or slug, or with a box of this name or key. */
export const otherModeText = ({ direct, claims }: Holder, key: string): string | null => {
  const name = key.slice(key.lastIndexOf('/') + 1)
  const others = claims.list().claims.filter((claim) => isDirectClaim(claim) !== (direct !== undefined))
  const claim = others.find(({ leaseID, slug, cloudID }) => [leaseID, slug, cloudID].includes(boxOfPartName(name) ?? name))
  if (claim === undefined) return null
  if (direct)
    return `"${name}" belongs to a coordinator's lease, ${claim.leaseID}, unknown in direct mode: use --url ${claim.coordinator}, without --direct`
  return `"${name}" belongs to a direct lease, ${claim.leaseID}, unknown to the coordinator: add --direct`
}

export type Collector = 'coordinator' | 'cleanup'

/** What deletes an expired box, and finishes an interrupted deletion: the coordinator, or the user's next `leasehold cleanup`. */
export const collectorOf = ({ direct }: Pick<Holder, 'direct'>): Collector => (direct ? 'cleanup' : 'coordinator')

/** Without a coordinator, a kept lease never expires. */
export const isEndless = ({ direct }: Pick<Holder, 'direct'>, lease: LeaseView): boolean =>
  direct !== undefined && lease.keep && !hasEnded(lease)

/** Past its expiry. A direct lease still shows as active then, until a cleanup. */
export const isOverdue = (holder: Pick<Holder, 'direct'>, lease: LeaseView): boolean =>
  lease.expired !== undefined || isPastExpiry({ ...lease, isEndless: isEndless(holder, lease) }, Date.now())

/** The provider of a request that names no backend, while none is the default. */
export const fallbackProvider = ({ direct }: Pick<Holder, 'direct'>): string | undefined => (direct ? 'process' : undefined)

/** The parts of `status` that depend on the mode. */
export interface Overview extends Pick<StatusView, 'sweeps' | 'replicas'> {
  coordinator: string
  /** Undefined in direct mode. */
  running: StatusView['running'] | undefined
  next: string | null
  notCounted: string[]
}

export const overviewOf = ({ direct, client }: Pick<Holder, 'direct' | 'client'>, status: StatusView): Overview => {
  const afterRestore = status.stops.length > 0 ? unlistedBoxesText : status.notCounted
  const untracked = status.untracked ? `${untrackedCountText(status.untracked)}; "leasehold sweep --dry-run" lists them` : null
  const notCounted = [afterRestore, untracked].filter((text) => text !== null)
  if (!direct) return { ...status, coordinator: client.url, next: null, notCounted }
  const isUnfinished = ['preparing', 'removing', 'verifying'].some((state) => (status.counts.removals[state] ?? 0) > 0)
  const next = isUnfinished ? '"leasehold list" shows the unfinished deletions, and "leasehold stop ID" resumes one' : null
  return { coordinator: 'none (direct)', running: undefined, sweeps: [], replicas: [], next, notCounted: [directLimitText] }
}
