/**
 * Wipes a box between two holders. The box becomes ready only when a listing shows no leftovers; otherwise it is deleted. A wipe has the
 * safeguards of a removal: a fresh read that verifies ownership, the keep rule, a recorded intent, and a last check of the lock.
 */
import { uuidv7Hex } from '../../lib/ids.ts'
import { redact } from '../../lib/redact.ts'
import { idleLifeMs, upkeepMs } from '../../model/fleet/index.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import { blockedRecheckMs } from '../../model/removal/retry.ts'
import type { Provider, ResourceIdentity, Wipe, WipeOutcome } from '../../providers/contract.ts'
import { appendAudit, type NewAudit } from '../../store/audit.ts'
import { attemptById, type AttemptRow } from '../../store/attempts.ts'
import { unlocked } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { updateInstance } from '../../store/instances.ts'
import { updateLease } from '../../store/leases.ts'
import { readObstacles } from '../../store/obstacles.ts'
import type { Tx } from '../../store/store.ts'
import { rethrowIfDeferred } from '../budget/deferral.ts'
import type { EngineContext } from '../context.ts'
import { openRemovals } from '../remove/open.ts'
import { isLockValid, type RowLock } from '../pipeline/index.ts'
import { backstopOf, reload, type ProvisionWork } from '../provision/load.ts'
import { rearm, type Backstop } from '../backends/rearm.ts'
import { event, fleetTarget, instanceTarget, leaseTarget, systemActor } from '../record.ts'
import { callProvider, incompleteOutcome } from '../backends/call.ts'
import { reportOwnershipConflict, resolveOwnershipConflict } from './ownership.ts'
import { checkPoolBox, type PoolCheck } from './verify.ts'
import { reschedule } from '../provision/reschedule.ts'

const rereadMs = 30_000

type Failed = { kind: 'failed'; why: string }
type Verdict = { kind: 'clean'; proof: string } | Failed
/** In ms: the box's guaranteed lifetime, and its next check. */
type Life = { deadAt: number | null; dueAt: number }
type Returned = { kind: 'clean'; proof: string } & Life

const recordOf = (tx: Tx, work: ProvisionWork, kind: NewAudit['kind'], intentId: string | null, body: NewAudit['body']): NewAudit => ({
  id: `au_${uuidv7Hex(tx.now)}`,
  kind,
  intent_id: intentId,
  removal_id: null,
  project: work.instance.project,
  scope: work.instance.scope,
  ref: work.instance.ref,
  actor: systemActor,
  body,
})

type Intent = { kind: 'written'; id: string } | { kind: 'lost' } | { kind: 'held'; by: string }

/** A hold on any member of the box, or on anything that it belongs to, also protects its contents. */
const writeIntent = async (
  tx: Tx,
  lock: RowLock,
  work: ProvisionWork,
  identity: ResourceIdentity,
  { found: { tags, providerState }, target }: PoolCheck & { kind: 'ours' },
): Promise<Intent> => {
  const fresh = await reload(tx, lock, work)
  if (!fresh || fresh.instance.wiping_since === null || fresh.instance.state !== 'busy') return { kind: 'lost' }
  const { holds, frozenScopes } = await readObstacles(tx, tx.now)
  const by = blockedBy(target, holds, frozenScopes)
  if (by !== null) return { kind: 'held', by }
  const { attempt, instance } = fresh
  const seen = { tags, state: providerState }
  const body = { call: 'wipe', cause: 'released', identity, seen, fence: lock.fence, attempt: attempt?.id, lease: instance.lease_id }
  const record = recordOf(tx, fresh, 'intent', null, body)
  await appendAudit(tx, [record])
  return { kind: 'written', id: record.id }
}

/** Records the provider's response even if the lock was lost (I7). */
const recordAnswer = (tx: Tx, work: ProvisionWork, intentId: string, answer: WipeOutcome): Promise<void> =>
  appendAudit(tx, [
    recordOf(tx, work, 'outcome', intentId, { kind: answer.kind, ...(answer.kind === 'failed' ? { why: redact(answer.why) } : {}) }),
  ])

const clear = (
  provider: Provider,
  wipe: Wipe,
  work: ProvisionWork,
  identity: ResourceIdentity,
  lock: RowLock,
): Promise<WipeOutcome & { error?: unknown }> =>
  callProvider(
    provider,
    `wiping ${identity.nativeId}`,
    { signal: lock.signal, ifThrottled: 'fail', failed: (why, error) => ({ kind: 'failed', why, error }) as const },
    ({ signal }) => wipe.clear(identity, work.config, { signal, stands: () => !signal.aborted && isLockValid(lock) }),
  )

const prove = async (provider: Provider, wipe: Wipe, work: ProvisionWork, identity: ResourceIdentity, lock: RowLock): Promise<Verdict> => {
  const what = `listing the remaining contents of ${identity.nativeId}`
  const seen = await callProvider(provider, what, { signal: lock.signal, ifThrottled: 'defer', failed: incompleteOutcome }, (call) =>
    wipe.leftovers(identity, work.config, call),
  )
  if (seen.kind === 'incomplete') return { kind: 'failed', why: `its remaining contents could not be listed: ${seen.why}` }
  if (seen.left.length > 0)
    return { kind: 'failed', why: `left after the wipe: ${seen.left.slice(0, 5).join(', ')}${seen.left.length > 5 ? ', …' : ''}` }
  return { kind: 'clean', proof: `wipe verified: ${seen.looked}` }
}

/**
 * Sets the backstop again, because the recorded time is unreliable: the last update's response may be lost, and the holder or the wipe may
 * have reset it. If the update fails, the box counts as having no lifetime left and is not leased.
 */
const renewLife = async (context: EngineContext, clock: Backstop, recorded: number | null): Promise<Life> => {
  const now = await context.store.now()
  const moved = await rearm(context, clock)
  if (moved === 'moved') return { deadAt: now + idleLifeMs, dueAt: now + upkeepMs }
  return { deadAt: moved === 'none' ? recorded : now, dueAt: now }
}

const applyClean = async (tx: Tx, work: ProvisionWork, identity: ResourceIdentity, { proof, deadAt, dueAt }: Returned): Promise<void> => {
  const { instance, lease, fleet } = work
  // The wipe's verification also counts as a health check.
  await updateInstance(tx, instance.id, {
    ...unlocked(dueAt),
    state: 'idle',
    lease_id: null,
    wiping_since: null,
    changed_at: tx.now,
    checked_at: tx.now,
    dead_at: deadAt,
  })
  if (lease) await updateLease(tx, lease.id, { returned_at: tx.now, updated_at: tx.now })
  await appendAudit(tx, [recordOf(tx, work, 'proof', null, { wiped: identity, proof: redact(proof), lease: lease?.id ?? null })])
  const targets = [...(fleet ? [fleetTarget(fleet)] : []), ...(lease ? [leaseTarget(lease)] : []), instanceTarget(instance)]
  await appendEvents(tx, [event(tx, 'fleet.box-returned', { cloudId: identity.nativeId, proof }, { project: instance.project, targets })])
}

const applyFailed = async (tx: Tx, work: ProvisionWork & { bound: AttemptRow }, identity: ResourceIdentity, why: string): Promise<void> => {
  const { instance, lease, fleet, bound } = work
  await updateInstance(tx, instance.id, { ...unlocked(null), wiping_since: null })
  const targets = [...(fleet ? [fleetTarget(fleet)] : []), ...(lease ? [leaseTarget(lease)] : []), instanceTarget(instance)]
  const payload = { cloudId: identity.nativeId, why: redact(why) }
  await appendEvents(tx, [event(tx, 'fleet.wipe-failed', payload, { project: instance.project, targets })])
  await openRemovals(tx, [{ instance, lease, attempt: bound, cause: 'wipe-failed' }])
}

const apply = (
  context: EngineContext,
  lock: RowLock,
  work: ProvisionWork,
  identity: ResourceIdentity,
  verdict: Returned | Failed,
): Promise<void> =>
  context.store.write(async (tx) => {
    const fresh = await reload(tx, lock, work)
    // The lock was lost, or the holder asked for deletion, so discard the result.
    if (!fresh || fresh.instance.wiping_since === null || fresh.instance.state !== 'busy') return
    if (verdict.kind === 'clean') return applyClean(tx, fresh, identity, verdict)
    const bound = fresh.instance.attempt_id === null ? undefined : await attemptById(tx, fresh.instance.attempt_id)
    if (bound) await applyFailed(tx, { ...fresh, bound }, identity, verdict.why)
  })

export const wipeBox = async (
  context: EngineContext,
  lock: RowLock,
  work: ProvisionWork,
  provider: Provider,
  attempt: AttemptRow,
  identity: ResourceIdentity,
): Promise<void> => {
  const { wipe } = provider
  if (!wipe) {
    await apply(context, lock, work, identity, { kind: 'failed', why: `provider ${provider.name} does not support wiping` })
    return context.signals.wake('remove')
  }
  const check = await checkPoolBox(context, { attempt, provider, config: work.config, identity }, 'group', lock.signal)
  if (check.kind === 'contradiction') return reportOwnershipConflict(context, lock, work, identity, check.why)
  // A failed read proves nothing. The box stays unavailable and is read again.
  if (check.kind === 'unknown') return reschedule(context, lock, work, { dueIn: rereadMs })
  if (check.kind === 'ended') {
    await apply(context, lock, work, identity, { kind: 'failed', why: check.why })
    return context.signals.wake('remove')
  }
  await resolveOwnershipConflict(context, work, identity)
  const clock = backstopOf(lock, work, provider, identity)
  const intent = await context.store.write((tx) => writeIntent(tx, lock, work, identity, check))
  if (intent.kind === 'held') return reschedule(context, lock, work, { dueIn: blockedRecheckMs })
  if (intent.kind === 'lost' || !isLockValid(lock)) return
  const answer = await clear(provider, wipe, work, identity, lock)
  await context.store.write((tx) => recordAnswer(tx, work, intent.id, answer))
  // Rethrow only now, so that the intent has an outcome even if the rate limit deferred the call.
  rethrowIfDeferred(answer.error)
  const verdict: Verdict = answer.kind === 'wiped' ? await prove(provider, wipe, work, identity, lock) : answer
  // A lost lock or a shutdown proves nothing about the box. The next worker restarts the wipe.
  if (!isLockValid(lock)) return
  const result = verdict.kind === 'clean' ? { ...verdict, ...(await renewLife(context, clock, work.instance.dead_at)) } : verdict
  await apply(context, lock, work, identity, result)
  if (work.lease) context.signals.changed(work.lease.id)
  context.signals.wake('remove')
  context.signals.wake('provision')
}
