/** What adopting a restored database does to machines. The backup may predate a retention, hold or extension, which only the machine shows. */
import { eachBounded } from '../../lib/bounded.ts'
import { iso } from '../../lib/iso-time.ts'
import { isLaterThanRecorded } from '../../model/keeping/backstop.ts'
import { isLive } from '../../model/lease/index.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import { readObstacles } from '../../store/obstacles.ts'
import type { Tx } from '../../store/store.ts'
import { watchedAttempts, watchNow } from '../../store/watch.ts'
import type { EngineContext } from '../context.ts'
import { holdAsPossiblyKept } from '../keeping/adoption-hold.ts'
import { recordedDeadline } from '../keeping/deadline.ts'
import { loadWatched, type Watched } from '../groups/watched.ts'
import { callProvider, unknownOutcome } from '../backends/call.ts'

const atOnce = 50
const readMs = 30_000

export interface AdoptedMachines {
  /** Their lease has ended or expired by the records, so they are deleted once deletions resume. */
  deleted: Watched[]
  held: { machine: Watched; why: string }[]
}

export const machineText = ({ machine, lease, instance, attempt }: Watched): string =>
  `${machine?.nativeId} (${lease?.slug ?? instance?.name ?? attempt.ref})`

/** Why the machine gets a hold; null if it does not. A machine that cannot be read may have been kept too. */
const whyHeld = async (one: Watched, signal: AbortSignal): Promise<string | null> => {
  const { provider, machine, config } = one
  const recorded = recordedDeadline(provider, one)
  if (machine === null || recorded === null || provider.rearm === undefined || provider.hasFixedLabels) return null
  const read = await callProvider(
    provider,
    `reading ${machine.nativeId}`,
    { signal, ifThrottled: 'fail', failed: unknownOutcome },
    (call) => provider.read(machine, config, call),
  )
  if (read.kind === 'unknown') return `its backstop could not be read: ${read.error}`
  const deadline = read.kind === 'present' ? read.found.backstopAt : undefined
  return deadline !== undefined && isLaterThanRecorded(deadline, recorded)
    ? `its backstop is set for ${iso(deadline)}, later than recorded`
    : null
}

/** Idle boxes of fleets are left to `adoptFleets`: their backstop moves all the time. */
export const surveyMachines = async (context: EngineContext): Promise<AdoptedMachines> => {
  const now = await context.store.now()
  const { holds } = await context.store.read((session) => readObstacles(session, now))
  const watched = await loadWatched(context, await context.store.read((session) => watchedAttempts(session, null)), now)
  const unkept = watched.filter(
    ({ machine, instance, lease, target }) =>
      machine && instance?.state !== 'idle' && lease?.release_deletes !== 0 && !holdAmong(holds, target),
  )
  const signal = AbortSignal.timeout(readMs)
  const surveyed = await eachBounded(unkept, atOnce, async (machine) => ({ machine, why: await whyHeld(machine, signal) }))
  const isEnding = ({ removal, lease }: Watched): boolean =>
    removal !== undefined || (lease !== undefined && isLive(lease.state) && lease.expires_at <= now)
  return {
    deleted: surveyed.flatMap(({ machine, why }) => (why === null && isEnding(machine) ? [machine] : [])),
    held: surveyed.flatMap(({ machine, why }) => (why === null ? [] : [{ machine, why }])),
  }
}

export const holdMachines = async (tx: Tx, { held }: AdoptedMachines): Promise<void> => {
  for (const { machine, why } of held) {
    const { instance_id: instanceId, project, ref } = machine.attempt
    await holdAsPossiblyKept(tx, { type: 'instance', id: instanceId, name: machine.instance?.name ?? ref }, project, why)
  }
  // Only holds, freezes and retentions postponed backstops during the stop, and by a day at most.
  const attemptIds = (await watchedAttempts(tx, null)).map(({ id }) => id)
  await watchNow(tx, attemptIds)
}
