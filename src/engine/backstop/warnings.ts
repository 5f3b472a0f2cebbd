/** Postpones backstops at once for a hold, freeze or retention, and warns of those that will destroy a machine anyway. */
import { eachBounded } from '../../lib/bounded.ts'
import { counted } from '../../lib/counted.ts'
import { iso } from '../../lib/iso-time.ts'
import { stopsText } from '../../model/keeping/backstop.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import type { HoldView, LeaseView } from '../../model/wire/index.ts'
import { attemptsOf, identityOf, type AttemptRow } from '../../store/attempts.ts'
import { findingsAbout } from '../../store/findings.ts'
import { everyScope } from '../../store/holds.ts'
import { leaseById } from '../../store/leases.ts'
import type { Session } from '../../store/store.ts'
import { watchedAttempts, watchNow, watchInOrder } from '../../store/watch.ts'
import type { EngineContext } from '../context.ts'
import { backstopAt, fixedStopAt } from '../keeping/deadline.ts'
import { lookAtMachine, byDeadline, type Unmoved } from './look.ts'
import { concurrentLooks, isNear } from './watch.ts'
import { isInUse, loadWatched, type Watched } from '../groups/watched.ts'

const timeoutMs = 20_000

/** Says when the first of these machines will be destroyed; null if there are none. */
const unmovedWarning = (unmoved: readonly Unmoved[]): string | null => {
  const [first, ...others] = unmoved.toSorted((a, b) => (a.at ?? Infinity) - (b.at ?? Infinity))
  if (first === undefined) return null
  if (first.at === null) return `${first.name} is stopped, so it has no backstop. Starting it sets one that cannot be postponed`
  const which = others.length === 0 ? first.name : `${first.name} and ${counted(others.length, 'other machine', 'other machines')}`
  const unless = first.retried ? ', unless a retry by the coordinator succeeds first' : ''
  return `the backstop of ${which} could not be postponed: ${first.name} and its disk will be destroyed at ${iso(first.at)}${unless}. Copy any data that you need before then`
}

/** By the records alone. */
const unmovedOf = (one: Watched): Unmoved[] => {
  const at = backstopAt(one.provider, one)
  const name = one.machine?.nativeId ?? `the machine of ${one.lease?.id ?? one.attempt.ref}`
  return at === null ? [] : [{ name, at, retried: one.provider.rearm !== undefined }]
}

/** The loop repeats each look, so a crash or a timeout here loses nothing. */
const postponeNow = async (context: EngineContext, machines: readonly Watched[]): Promise<Unmoved[]> => {
  const ids = machines.map(({ attempt }) => attempt.id)
  if (ids.length > 0) await context.store.write((tx) => watchNow(tx, ids))
  const signal = AbortSignal.timeout(timeoutMs)
  const unmoved = await eachBounded(machines, concurrentLooks, async (one): Promise<Unmoved[]> => {
    if (one.provider.backstop === 'none') return []
    // The loop postpones it once its create has finished.
    if (one.machine === null) return one.provider.rearm === undefined ? unmovedOf(one) : []
    const looked = await lookAtMachine(context, one, signal).catch(() => null)
    return looked === null ? unmovedOf(one) : [looked.unmoved ?? []].flat()
  })
  return unmoved.flat()
}

/** The cloud's own limit on a direct machine, which neither a hold nor `keep` lifts. */
const limitWarning = (machines: readonly Watched[]): string | null => {
  const each = machines.flatMap(({ attempt }) => {
    const at = identityOf(attempt)?.facts['destroyedAt']
    return at === undefined ? [] : [`${attempt.native_id} and its disk will be destroyed at ${at}`]
  })
  if (each.length === 0) return null
  return `the cloud's lifetime limit cannot be lifted: ${each.join(', ')}. Copy any data that you need before then`
}

/** A guard obeys only its machine's labels, which a hold does not change. */
const guardWarning = (machines: readonly Watched[]): string | null => {
  const each = machines.flatMap(({ lease, attempt, provider }) => {
    if (lease?.keep !== 0 || lease.release_deletes === 0 || provider.backstop !== 'destroys') return []
    return [`${attempt.native_id ?? lease.slug} of ${lease.id} after ${iso(lease.expires_at)}`]
  })
  if (each.length === 0) return null
  return `a hold does not stop the guard, which will destroy ${each.join(', ')}, with the disk. Keep a machine with "leasehold stop ID --retain"`
}

/** The machines that exist or are being created. */
const machinesAmong = async (context: EngineContext, select: (session: Session) => Promise<AttemptRow[]>): Promise<Watched[]> => {
  const watched = await loadWatched(context, await context.store.read(select), await context.store.now())
  return watched.filter(({ machine, attempt }) => machine !== null || attempt.outcome === 'open')
}

const attemptsOfLease = async (session: Session, id: string): Promise<AttemptRow[]> => {
  const lease = await leaseById(session, id)
  return lease ? attemptsOf(session, [lease.instance_id]) : []
}

const frozenMachines = (context: EngineContext, scope: string): Promise<Watched[]> =>
  machinesAmong(context, (session) => watchedAttempts(session, scope === everyScope ? null : scope))

/** Hands the machines to the loop, which keeps to the provider's rate limit. */
const watchSoon = async ({ store, signals }: EngineContext, machines: readonly Watched[]): Promise<void> => {
  const ids = byDeadline(machines).map(({ attempt }) => attempt.id)
  if (ids.length === 0) return
  await store.write((tx) => watchInOrder(tx, ids))
  signals.wake('backstop')
}

/** A machine with a removal is about to be deleted. If that fails, its next hourly look restores its backstop. */
const restoreSoon = (context: EngineContext, machines: readonly Watched[]): Promise<void> =>
  watchSoon(
    context,
    machines.filter(({ removal }) => removal === undefined),
  )

/** The request waits only for the machines that are being deleted or about to be due. */
export const postponeForFreeze = async (context: EngineContext, scope: string): Promise<string | null> => {
  const machines = await frozenMachines(context, scope)
  if (context.direct) return limitWarning(machines.filter(isInUse))
  const now = await context.store.now()
  const isUrgent = (one: Watched): boolean => one.removal !== undefined || isNear(one, now)
  const unmoved = await postponeNow(context, byDeadline(machines.filter(isUrgent)))
  await watchSoon(context, machines)
  const fixed = machines.filter((one) => !isUrgent(one) && one.provider.rearm === undefined)
  return unmovedWarning([...unmoved, ...fixed.flatMap(unmovedOf)])
}

export const restoreAfterFreeze = async (context: EngineContext, scope: string): Promise<void> =>
  restoreSoon(context, await frozenMachines(context, scope))

/** @param isAlsoHeld for a held resource that no record names, such as a disk */
const heldMachines = async (
  context: EngineContext,
  { id, targetType, targetID }: HoldView,
  isAlsoHeld: (attempt: AttemptRow) => boolean,
): Promise<Watched[]> => {
  const candidates = await machinesAmong(context, (session) => {
    if (targetType === 'lease') return attemptsOfLease(session, targetID)
    return targetType === 'instance' ? attemptsOf(session, [targetID]) : watchedAttempts(session, targetType === 'scope' ? targetID : null)
  })
  // A sweep's finding knows the members of an orphan, which its attempt may not have recorded.
  const findings = targetType === 'resource' ? await context.store.read((session) => findingsAbout(session, 'resource', targetID)) : []
  const holds = [{ id, targetType, targetId: targetID }]
  const isFound = (attempt: AttemptRow): boolean => findings.some((row) => row.attempt_id === attempt.id)
  return candidates.filter(({ target, attempt }) => holdAmong(holds, target) ?? (isFound(attempt) || isAlsoHeld(attempt)))
}

export const restoreAfterHold = async (context: EngineContext, hold: HoldView): Promise<void> =>
  restoreSoon(context, await heldMachines(context, hold, (attempt) => attempt.kept_since !== null))

/** @param origin the ref or attempt token that a read of the held resource showed */
export const postponeForHold = async (context: EngineContext, hold: HoldView, origin?: string | null): Promise<string | null> => {
  const held = await heldMachines(context, hold, ({ ref, token }) => origin === ref || origin === token)
  if (!context.direct) return unmovedWarning(await postponeNow(context, held))
  const live = held.filter(isInUse)
  return [guardWarning(live), limitWarning(live)].filter((warning) => warning !== null).join('; ') || null
}

const stopWarning = (one: Watched | undefined): string | null => {
  const at = one && fixedStopAt(one.provider, one)
  return one?.machine && at ? stopsText(one.machine.nativeId, iso(at)) : null
}

export const postponeForRetention = async (context: EngineContext, { id, releaseDeletesServer }: LeaseView): Promise<string | null> => {
  if (releaseDeletesServer !== false) return null
  const machines = await machinesAmong(context, (session) => attemptsOfLease(session, id))
  return context.direct ? limitWarning(machines) : (unmovedWarning(await postponeNow(context, machines)) ?? stopWarning(machines.at(-1)))
}
