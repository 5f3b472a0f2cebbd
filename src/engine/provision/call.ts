/** The transactions before and after a create call. */
import { lookAheadMs } from '../../model/keeping/backstop.ts'
import type { Requested } from '../../model/keeping/record.ts'
import { isLive } from '../../model/lease/index.ts'
import { nextPlacement, placementText, type Placement } from '../../model/provision/machine.ts'
import { mostRepeats, nextLookUpMs, repeatDelayMs } from '../../model/provision/index.ts'
import { redact } from '../../lib/redact.ts'
import type { CreateOutcome, Provider } from '../../providers/contract.ts'
import { pinInstallation } from '../../store/installation.ts'
import { currentKey, listKeys } from '../../store/keys.ts'
import {
  attemptById,
  companionsOf,
  identityColumns,
  placementOf,
  updateAttempt,
  withVisibility,
  type AttemptRow,
} from '../../store/attempts.ts'
import { stillLocked, unlocked } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { instancesByIds, updateInstance } from '../../store/instances.ts'
import { leaseById, updateLease } from '../../store/leases.ts'
import { progressingLeftovers } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { makeMac } from '../identity/keyring.ts'
import { openRemovals } from '../remove/open.ts'
import type { RowLock } from '../pipeline/index.ts'
import { bind, bootStateOf } from './bound.ts'
import { attemptEvent, failCreate, insertNextAttempt } from './end.ts'
import { placementsOf, refusedText, rejectedPlacements, withRejection } from './placement.ts'
import { lifetimeMs, reload, type ProvisionWork } from './load.ts'
import { showReason } from './reason.ts'
import { event, instanceTarget, resolveAbout } from '../record.ts'
import { recordRefusal } from './health.ts'

/** How long a process takes to restart after a fork. */
const restartMs = 2_000

/** How soon a create that waits for a public address is called again. */
const addressRetryMs = 15_000

type Created = Extract<CreateOutcome, { kind: 'created' }>

export interface Caller {
  replicaId: string
  /** The installation that this process started with. After a fork it makes no calls until it restarts. */
  installation: string
  deadlineMs: number
  writesMac: boolean
  requested: Requested
  visibilitySeconds: number
}

/**
 * Marks the attempt as called, under the fence and only while its box is wanted. From here on a resource may exist. A repeated call keeps
 * the first call's time, placement and signed tag, and restarts the wait for absence.
 * @returns null: do not call
 */
export const beginCall = async (
  tx: Tx,
  lock: RowLock,
  work: ProvisionWork,
  caller: Caller,
  { location, choice }: Placement,
): Promise<{ attempt: AttemptRow; mac: string | null } | null> => {
  const own = await pinInstallation(tx)
  if (own?.installation_id !== caller.installation) {
    if ((await stillLocked(tx, 'instances', [lock])).size > 0) await updateInstance(tx, work.instance.id, unlocked(tx.now + restartMs))
    return null
  }
  const fresh = await reload(tx, lock, work)
  if (!fresh?.attempt || fresh.attempt.id !== work.attempt?.id || fresh.attempt.outcome !== 'open') return null
  if (fresh.attempt.called_at !== work.attempt.called_at) return null
  if (fresh.wanted.kind !== 'wanted') {
    await updateInstance(tx, fresh.instance.id, unlocked(tx.now))
    return null
  }
  const { id, scope, ref, token, called_at: calledAt, mac_key: firstKey, repeats } = fresh.attempt
  const key =
    calledAt !== null ? (await listKeys(tx)).find((one) => one.id === firstKey) : caller.writesMac ? await currentKey(tx) : undefined
  const first = calledAt === null ? null : (JSON.parse(fresh.attempt.requested ?? 'null') as Requested | null)
  const epoch = first?.epoch ?? own.epoch
  const requested = JSON.stringify({ ...caller.requested, epoch, visibilitySeconds: caller.visibilitySeconds })
  const watchAt = tx.now + lifetimeMs(fresh.lease, tx.now) - lookAheadMs
  const values = {
    called_by: caller.replicaId,
    deadline_at: tx.now + caller.deadlineMs,
    ...(calledAt === null
      ? {
          called_at: tx.now,
          // From here on, an error means that the call has returned.
          error: null,
          mac_key: key?.id ?? null,
          location,
          choice: JSON.stringify(choice),
          host: choice['host'] ?? null,
          requested,
          watch_at: watchAt,
        }
      : { repeats: repeats + 1, absent_since: null, absent_count: 0, ...withVisibility(fresh.attempt, caller) }),
  }
  await updateAttempt(tx, id, values)
  const mac = key ? makeMac(key, { installation: own.installation_id, scope, ref, attempt: token, epoch }) : null
  return { attempt: { ...fresh.attempt, ...values }, mac }
}

/**
 * Records a create's response on its attempt even if the lock was lost (I3). It overrides an absence concluded meanwhile, so that a late
 * resource is deleted.
 */
const recordCreated = async (tx: Tx, attempt: AttemptRow, { resource, operation }: Created): Promise<AttemptRow> => {
  await updateAttempt(tx, attempt.id, {
    ...identityColumns(resource),
    outcome: 'bound',
    ended_at: null,
    error: null,
    ...(attempt.watch_at === null ? { watch_at: tx.now } : {}),
    operation: operation ?? null,
  })
  return (await attemptById(tx, attempt.id)) as AttemptRow
}

export const applyCreated = async (tx: Tx, lock: RowLock, work: ProvisionWork, provider: Provider, created: Created): Promise<void> => {
  const { resource, ready } = created
  const before = work.attempt as AttemptRow
  const fresh = await reload(tx, lock, work)
  const stored = (await attemptById(tx, before.id)) as AttemptRow
  const attempt = await recordCreated(tx, stored, created)
  // A late response resolves the finding about the failed lookup.
  if (stored.error !== null) await resolveAbout(tx, 'instance', [work.instance.id], 'stuck')
  if (fresh) return bind(tx, { ...fresh, attempt }, bootStateOf(provider, fresh, ready))
  // The lock was lost. If the attempt was closed as absent, this resource arrived late and must be deleted.
  const [instance] = await instancesByIds(tx, [work.instance.id])
  if (!instance || stored.outcome !== 'absent') return
  await appendEvents(tx, [
    event(
      tx,
      'attempt.late',
      { number: attempt.number, cloudId: resource.nativeId },
      { project: instance.project, targets: [instanceTarget(instance)] },
    ),
  ])
  // A live lease has a newer box: this removal is not its end, and does not show as its cleanup.
  const lease = instance.lease_id ? await leaseById(tx, instance.lease_id) : undefined
  await openRemovals(tx, [{ instance, lease: lease && !isLive(lease.state) ? lease : null, attempt, cause: 'leftover' }])
}

/** The refused call created nothing, so the same attempt is called again, and no placement is used up. */
const awaitAddress = async (tx: Tx, work: ProvisionWork, attempt: AttemptRow, error: string): Promise<void> => {
  await updateAttempt(tx, attempt.id, { called_at: null, called_by: null, error })
  const [first] = rejectedPlacements(work)
  const cause = first ? `; the first refusal: ${first.error}` : ''
  await showReason(tx, work, `waiting for a public address in ${attempt.location}, while those of refused machines are deleted${cause}`)
  await updateInstance(tx, work.instance.id, unlocked(tx.now + addressRetryMs))
}

/**
 * The first call of an attempt created no box. Its companions are deleted, and the next placement is tried if the rejection allows that.
 * A create that lacks a public address first waits for the leftovers of other attempts, which may have one.
 */
export const applyRejected = async (
  tx: Tx,
  lock: RowLock,
  work: ProvisionWork,
  provider: Provider,
  outcome: Extract<CreateOutcome, { kind: 'rejected' }> & { awaitsRoom?: boolean },
): Promise<void> => {
  const error = redact(outcome.message)
  const fresh = await reload(tx, lock, work)
  const attempt = (await attemptById(tx, (work.attempt as AttemptRow).id)) as AttemptRow
  const members = companionsOf(attempt)
  // Another worker has taken over, and may have repeated the call. Its lookup settles the attempt.
  if (!fresh && (members.length > 0 || provider.createIsRepeatable)) return
  if (fresh && outcome.lacksAddress && (await progressingLeftovers(tx, attempt)).length > 0) return awaitAddress(tx, fresh, attempt, error)
  const rejection = outcome.tryElsewhere && !outcome.awaitsRoom ? outcome.code : null
  await updateAttempt(tx, attempt.id, { outcome: members.length > 0 ? 'bound' : 'absent', ended_at: tx.now, error, rejection })
  if (!fresh) return
  if (members.length > 0) await openRemovals(tx, [{ instance: fresh.instance, lease: null, attempt, cause: 'leftover', members }])
  if (outcome.awaitsRoom && fresh.wanted.kind === 'wanted') {
    await showReason(tx, fresh, `waiting for an earlier machine to be deleted: ${error}`)
    return insertNextAttempt(tx, { ...fresh, attempt }, repeatDelayMs(0))
  }
  const rejected = [...rejectedPlacements(fresh), placementOf(attempt)]
  const updated = withRejection(fresh, attempt, { rejection, error })
  const next = rejection === null ? undefined : nextPlacement(await placementsOf(tx, provider, updated, attempt), rejected, [])
  if (next === undefined || fresh.wanted.kind !== 'wanted') {
    if (next === undefined) await recordRefusal(tx, fresh, provider, { code: outcome.code, error })
    return failCreate(tx, lock, work, outcome.code, await refusedText(tx, fresh, { ...placementOf(attempt), code: outcome.code, error }))
  }
  const payload = { number: attempt.number, error: `${placementText(placementOf(attempt))}: ${error}` }
  await appendEvents(tx, [attemptEvent(tx, fresh, 'attempt.failed', payload)])
  const delayMs = outcome.isOutage ? repeatDelayMs(Math.min(rejected.length, 4)) : 0
  await insertNextAttempt(tx, { ...fresh, attempt }, delayMs)
}

/** A throttled call created nothing, so the same attempt is called again when the budget allows. */
export const applyThrottled = async (tx: Tx, lock: RowLock, work: ProvisionWork): Promise<void> => {
  const fresh = await reload(tx, lock, work)
  if (!fresh?.attempt || fresh.attempt.outcome !== 'open') return
  await updateAttempt(tx, fresh.attempt.id, { called_at: null, called_by: null })
  await updateInstance(tx, fresh.instance.id, unlocked(tx.now))
}

/** Keeps any identity known so far. The call is then repeated, or the attempt looked up. */
export const applyUncertain = async (
  tx: Tx,
  lock: RowLock,
  work: ProvisionWork,
  provider: Provider,
  outcome: Extract<CreateOutcome, { kind: 'uncertain' }>,
): Promise<void> => {
  const attempt = work.attempt as AttemptRow
  const error = redact(outcome.message)
  await updateAttempt(tx, attempt.id, { error, ...(outcome.resource ? identityColumns(outcome.resource) : {}) })
  if (work.lease) await updateLease(tx, work.lease.id, { may_exist: 1, updated_at: tx.now })
  const fresh = await reload(tx, lock, work)
  if (!fresh?.attempt) return
  const { repeats } = fresh.attempt
  const waitMs = provider.createIsRepeatable && repeats < mostRepeats ? repeatDelayMs(repeats) : nextLookUpMs(provider.visibilitySeconds)
  await updateInstance(tx, fresh.instance.id, { ...unlocked(tx.now + waitMs), changed_at: tx.now })
  await appendEvents(tx, [attemptEvent(tx, fresh, 'attempt.uncertain', { number: attempt.number, error })])
}
