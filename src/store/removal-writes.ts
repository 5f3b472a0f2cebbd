/**
 * Every write of a removal's row, apart from the queue's locks and due times (`due.ts`). A worker checks its row lock in the same transaction
 * first. A request that changes the phase increments the fence instead, so that a worker on the row loses its lock (I3).
 */
import { sql, type Insertable, type UpdateObject } from 'kysely'
import { systemActor } from '../model/removal/evidence.ts'
import { memberNames, type Member } from '../model/removal/identity.ts'
import { acknowledgedOf, baselineOf, stoppedOf, type Baseline } from '../model/removal/record.ts'
import { blockedRecheckMs, exhaustedCheckMs, keptRecheckMs, pollDelayMs, removalKind } from '../model/removal/retry.ts'
import type { RemovalState } from '../model/removal/state.ts'
import type { ReviewStep } from '../model/removal/steps.ts'
import { withAccountUnread, withoutUnreached, withSeen, withUnreached, type Acknowledged, type Seen } from '../model/removal/stopped.ts'
import { among, insertEach, updateEach } from './bulk.ts'
import { unlocked, wakeRow } from './due.ts'
import { openRemovalsOf, type RemovalRow } from './removals.ts'
import type { RemovalsTable } from './schema/attempts.ts'
import type { Schema } from './schema/index.ts'
import type { Tx } from './store.ts'

type Values = UpdateObject<Schema, 'removals'>
type Cause = { why: string; refusal?: RemovalRow['refusal'] }

const update = (tx: Tx, values: Values) => tx.db.updateTable('removals').set(values)
const set = async (tx: Tx, { id }: { id: string }, values: Values): Promise<void> =>
  void (await update(tx, values)
    .where('id', '=', id as RemovalRow['id'])
    .execute())

/** @returns the row with these values */
const setAndReturn = async (tx: Tx, row: RemovalRow, values: Partial<RemovalRow>): Promise<RemovalRow> => {
  await set(tx, row, values)
  return { ...row, ...values }
}

/** Updates many rows in one statement. All must have the same columns. */
const setEach = (tx: Tx, rows: readonly ({ id: string } & Partial<RemovalRow>)[]): Promise<void> => {
  const isNumber = (name: string): boolean => /_at$|^(lock_until|failures|version|kept_since)$/.test(name)
  const names = Object.keys(rows[0] ?? {}) as (keyof RemovalRow)[]
  const columns = names.map((name) => [name, isNumber(name) ? 'bigint' : 'text'] as const)
  return updateEach(
    tx,
    'removals',
    columns,
    rows.map((row) => names.map((name) => row[name] ?? null)),
  )
}

const fenced = { lock_fence: sql<number>`lock_fence + 1` }
const notWaiting = { retry_at: null, held_by: null }
const notFailing = { failures: 0, error: null, failed_at: null }
const stoppedWith = (row: RemovalRow, seen: Seen | null): { stopped?: string } =>
  seen === null ? {} : { stopped: JSON.stringify(withSeen(stoppedOf(row), seen)) }

// --- Opening and binding ---

type Opened = 'id' | 'attempt_id' | 'instance_id' | 'lease_id' | 'project' | 'backend' | 'provider' | 'ref' | 'name' | 'scope' | 'location'

export const insertRemovals = (
  tx: Tx,
  rows: readonly Pick<Insertable<RemovalsTable>, Opened | 'cause' | 'planned' | 'evidence' | 'begun_at'>[],
): Promise<void> =>
  insertEach(
    tx,
    'removals',
    rows.map((row) => ({
      ...row,
      version: 2,
      state: 'preparing',
      progress: '[]',
      failures: 0,
      polls: 0,
      opened_at: tx.now,
      due_at: tx.now,
    })),
  )

/** @returns false if another transaction has just resumed it */
export const markResumed = async (
  tx: Tx,
  row: RemovalRow,
  values: Pick<RemovalRow, 'cause' | 'identity' | 'progress' | 'baseline' | 'planned' | 'evidence'>,
): Promise<boolean> => {
  const isBound = values.identity !== null
  const restarted = {
    accepted_at: null,
    first_failed_at: null,
    stopped: null,
    polls: 0,
    tries: 0,
    begun_at: row.begun_at ?? tx.now,
    continued_at: tx.now,
  }
  const phase = { state: isBound ? 'removing' : 'preparing', started_at: isBound ? row.started_at : null } as const
  const query = update(tx, { ...values, ...unlocked(tx.now), ...fenced, ...notFailing, ...notWaiting, ...restarted, ...phase })
  return (await query.where('id', '=', row.id).where('state', '=', 'gave-up').executeTakeFirst()).numUpdatedRows !== 0n
}

/** Binds all members at once, which also upgrades a version 1 record. */
export const markBound = async (
  tx: Tx,
  row: RemovalRow,
  gone: readonly Member[],
  members: readonly Member[],
  baseline: Baseline,
): Promise<void> => {
  const all = [...gone, ...members]
  const values = { version: 2, identity: JSON.stringify(all), progress: JSON.stringify(gone.map(memberNames(all))), stopped: null }
  const query = update(tx, { ...values, baseline: all.length > 1 ? JSON.stringify({ ...baseline, boundAt: tx.now }) : null })
  await query.where('id', '=', row.id).where('identity', 'is', null).execute()
}

/** @param cascades by member name, the native ids that it is still known to delete with it */
export const markCascades = async (tx: Tx, row: RemovalRow, cascades: ReadonlyMap<string, readonly string[]>): Promise<void> => {
  const baseline = baselineOf(row)
  if (baseline === null) return
  const members = baseline.members.map((one) => ({ ...one, takesAlong: cascades.get(one.immutableId) ?? one.takesAlong }))
  await set(tx, row, { ...unlocked(tx.now), baseline: JSON.stringify({ ...baseline, members }) })
}

// --- Deleting ---

/** Written with the intent. It binds a single resource. */
export const markRemoving = (tx: Tx, rows: readonly (readonly [RemovalRow, Member])[]): Promise<void> =>
  setEach(
    tx,
    rows.map(([{ id, identity, started_at }, member]) => {
      return {
        id,
        state: 'removing',
        identity: identity ?? JSON.stringify([member]),
        started_at: started_at ?? tx.now,
        held_by: null,
        kept_since: null,
        version: 2,
        stopped: null,
      }
    }),
  )

/**
 * Earlier failures keep counting, or a call that is accepted again and again would never show as stuck.
 * @param rows each with its pending operation; null after a "gone" response, which keeps the row locked for the same worker's next read
 */
export const markVerifying = async (tx: Tx, rows: readonly (readonly [RemovalRow, { operation?: string } | null])[]): Promise<void> => {
  await setEach(
    tx,
    rows.map(([{ id, failures, error, failed_at }, pending]) => ({
      id,
      state: 'verifying',
      accepted_at: tx.now,
      ...(failures > 0 ? { failures, error, failed_at } : notFailing),
      retry_at: null,
      operation: pending?.operation ?? null,
    })),
  )
  await setEach(
    tx,
    rows.flatMap(([{ id }, pending]) => (pending ? [{ id, ...unlocked(tx.now + pollDelayMs(0)) }] : [])),
  )
}

/** Progress does not restart a retry budget, and a sweep's canary still sees that the removal has failed before (I8). */
export const markProgress = (tx: Tx, row: RemovalRow, progress: readonly string[]): Promise<void> => {
  const first = removalKind({ cause: row.cause, leaseId: row.lease_id }) === 'leased' ? { first_failed_at: null } : {}
  const next = { state: 'removing', accepted_at: null, polls: 0, tries: 0, stopped: null } as const
  return set(tx, row, { ...unlocked(tx.now), ...notFailing, ...notWaiting, ...first, ...next, progress: JSON.stringify(progress) })
}

export interface Verification {
  /** Used if the removal was never bound. */
  members: readonly Member[]
  progress: readonly string[]
}

const verified = (
  row: RemovalRow,
  { members, progress }: Verification,
): Pick<RemovalRow, 'identity' | 'progress' | 'retry_at' | 'held_by'> => ({
  identity: row.identity ?? JSON.stringify(members),
  progress: JSON.stringify(progress),
  ...notWaiting,
})

export const markGone = async (tx: Tx, items: readonly (Verification & { row: RemovalRow; acceptedNow?: boolean })[]): Promise<void> => {
  const gone = { state: 'gone', gone_at: tx.now, ...notFailing, ...unlocked(null) } as const
  const values = (item: (typeof items)[number]) => ({ id: item.row.id, ...verified(item.row, item), ...gone })
  await setEach(tx, items.filter((item) => !item.acceptedNow).map(values))
  await setEach(
    tx,
    items.filter((item) => item.acceptedNow).map((item) => ({ ...values(item), accepted_at: tx.now })),
  )
}

/** The provider hid the box instead of deleting it. A `gone` removal has no other use for `closed_reason`. */
export const markHidden = (tx: Tx, row: RemovalRow, why: string): Promise<void> => set(tx, row, { closed_reason: why })

/** One removal's verification also finishes the exhausted removals of the same attempts. */
export const closeGivenUp = async (tx: Tx, attemptIds: readonly string[]): Promise<void> => {
  if (attemptIds.length === 0) return
  await update(tx, { ...unlocked(null), ...fenced, state: 'gone', gone_at: tx.now })
    .where(sql<boolean>`attempt_id in ${among(tx, attemptIds)}`)
    // A literal, so that the partial index applies.
    .where(sql<boolean>`state = 'gave-up'`)
    .execute()
}

// --- Waiting ---

/** @param dueAt null: never */
export const unlockRemoval = (tx: Tx, id: string, dueAt: number | null, error?: string): Promise<void> =>
  set(tx, { id }, { ...unlocked(dueAt), ...(error === undefined ? {} : { error }) })

/**
 * Checking a hold costs no provider call, but checking a sign at the provider does, so that check backs off.
 * @param endsAt when the block expires; null if it does not
 */
export const markBlocked = (
  tx: Tx,
  row: RemovalRow,
  { why, refusal = null, signs }: Cause & { signs?: readonly unknown[] },
  endsAt: number | null,
): Promise<RemovalRow> => {
  const since = row.kept_since ?? tx.now
  const afterMs = signs?.length ? keptRecheckMs(tx.now - since) : blockedRecheckMs
  const values = { ...unlocked(Math.min(tx.now + afterMs, endsAt ?? Infinity)), held_by: why, kept_since: since, refusal }
  return setAndReturn(tx, row, values)
}

export const markWaiting = (tx: Tx, row: RemovalRow, error: string | null, dueAt: number): Promise<void> =>
  set(tx, row, { ...unlocked(dueAt), error, held_by: null })

export const markPolled = (tx: Tx, row: RemovalRow, afterMs: number): Promise<void> =>
  set(tx, row, { ...unlocked(tx.now + afterMs), polls: row.polls + 1, held_by: null })

/** Not a failure: it restarts the retry budget. */
export const markPostponed = (tx: Tx, row: RemovalRow, error: string, until: number): Promise<void> =>
  set(tx, row, { ...unlocked(until), ...notFailing, first_failed_at: null, retry_at: until, error, held_by: null })

/** The last try has not failed, so a direct command keeps waiting. The count of earlier failures stays. */
export const markQuickRetry = (tx: Tx, row: RemovalRow, error: string, afterMs: number): Promise<void> =>
  set(tx, row, {
    ...unlocked(tx.now + afterMs),
    state: 'removing',
    tries: row.tries + 1,
    failed_at: null,
    refusal: null,
    error,
    retry_at: tx.now + afterMs,
    accepted_at: null,
    held_by: null,
  })

/** Due at once, because the rate budget paces it. Not a failure, but it starts a retry budget. */
export const markThrottled = (tx: Tx, row: RemovalRow, hasBudget: boolean): Promise<void> =>
  set(tx, row, { ...unlocked(tx.now), ...(hasBudget ? { first_failed_at: row.first_failed_at ?? tx.now } : {}) })

/** @returns the time of its first failure */
export const markFailed = async (tx: Tx, row: RemovalRow, { why, refusal = null }: Cause, retryAt: number): Promise<number> => {
  const first = row.first_failed_at ?? row.accepted_at ?? tx.now
  // Not from the loaded row: this pass may have written an intent since.
  const state = sql<RemovalState>`case when started_at is null then 'preparing' else 'removing' end`
  const failure = { failures: row.failures + 1, first_failed_at: first, failed_at: tx.now, error: why, refusal }
  await set(tx, row, { ...unlocked(retryAt), ...failure, state, retry_at: retryAt, held_by: null, accepted_at: null, polls: 0 })
  return first
}

/** An exhausted removal keeps its last error. */
export const markInOtherAccount = (
  tx: Tx,
  row: RemovalRow,
  { reached, why }: { reached: string; why: string },
  dueAt: number,
): Promise<void> =>
  set(tx, row, {
    ...unlocked(dueAt),
    stopped: JSON.stringify(withUnreached(stoppedOf(row), reached)),
    ...(row.state === 'gave-up' ? {} : { error: why }),
  })

export const markAccountUnread = (tx: Tx, row: RemovalRow): Promise<void> =>
  set(tx, row, { stopped: JSON.stringify(withAccountUnread(stoppedOf(row))) })

export const markAccountReached = (tx: Tx, row: RemovalRow): Promise<RemovalRow> => {
  const rest = withoutUnreached(stoppedOf(row))
  return setAndReturn(tx, row, {
    stopped: rest && JSON.stringify(rest),
    ...(row.state === 'gave-up' || row.failures > 0 ? {} : { error: null }),
  })
}

/** Makes blocked removals due at once, after a hold or freeze is lifted. */
export const wakeBlockedRemovals = async (tx: Tx): Promise<void> => {
  await update(tx, { due_at: tx.now })
    .where('held_by', 'is not', null)
    .where('state', 'not in', ['gone', 'gave-up', 'closed'])
    .where('lock_owner', 'is', null)
    .where('due_at', 'is not', null)
    .execute()
}

// --- Stopping ---

/** A record that is rechecked is unreadable here, so its JSON stays as it is. */
export const markForReview = (tx: Tx, row: RemovalRow, error: string, { stopped, recheckMs }: ReviewStep): Promise<void> =>
  set(tx, row, {
    ...(recheckMs === undefined ? { ...unlocked(null), stopped: stopped ? JSON.stringify(stopped) : null } : unlocked(tx.now + recheckMs)),
    ...notWaiting,
    error,
    refusal: null,
    failures: row.failures + (recheckMs !== undefined && row.error === error ? 0 : 1),
    first_failed_at: row.first_failed_at ?? tx.now,
    failed_at: tx.now,
  })

const exhausted = (tx: Tx, error: string, checks = 0): Partial<RemovalRow> => ({
  ...unlocked(tx.now + exhaustedCheckMs(checks)),
  ...notWaiting,
  state: 'gave-up',
  error,
  refusal: null,
  polls: checks,
})

export const markExhausted = (tx: Tx, row: RemovalRow, cause: Cause, newFailures: number, seen: Seen | null): Promise<RemovalRow> => {
  const failure = {
    failures: row.failures + newFailures,
    first_failed_at: row.first_failed_at ?? row.accepted_at ?? tx.now,
    failed_at: tx.now,
    refusal: cause.refusal ?? null,
  }
  return setAndReturn(tx, row, { ...exhausted(tx, cause.why), ...failure, ...stoppedWith(row, seen) })
}

export const markChecked = (tx: Tx, row: RemovalRow, seen: Seen | null): Promise<RemovalRow> =>
  setAndReturn(tx, row, { ...unlocked(tx.now + exhaustedCheckMs(row.polls + 1)), polls: row.polls + 1, ...stoppedWith(row, seen) })

export const markDropped = (tx: Tx, row: RemovalRow, why: string): Promise<void> => set(tx, row, exhausted(tx, `dropped: ${why}`))

export const markLeftToSweeps = (tx: Tx, row: RemovalRow, verification: Verification, machine: string): Promise<void> => {
  const error = `the orphan is gone, but the deletion of ${machine}, which its create attempt recorded, is not verified; sweeps evaluate it separately`
  return set(tx, row, {
    ...exhausted(tx, error, row.state === 'gave-up' ? row.polls + 1 : 0),
    ...verified(row, verification),
    accepted_at: null,
  })
}

const closed = (tx: Tx, by: string, reason: string): Partial<RemovalRow> => ({
  ...unlocked(null),
  ...notWaiting,
  state: 'closed',
  closed_at: tx.now,
  closed_by: by,
  closed_reason: reason,
})

export const markSuperseded = (tx: Tx, row: RemovalRow, verification: Verification, machine: string): Promise<void> =>
  set(tx, row, {
    ...closed(tx, systemActor, `the create attempt recorded ${machine}, which this removal does not cover`),
    ...verified(row, verification),
  })

// --- Requests ---

/** @returns the row with what was seen of its members */
export const markClosed = async (tx: Tx, row: RemovalRow, by: string, reason: string, seen: Seen | null): Promise<RemovalRow> => {
  await set(tx, row, { ...closed(tx, by, reason), ...fenced, ...stoppedWith(row, seen) })
  return { ...row, ...stoppedWith(row, seen) }
}

export const closeUnfinishedRemovals = async (tx: Tx, by: string, reason: string): Promise<void> =>
  void (await update(tx, { ...closed(tx, by, reason), ...fenced })
    .where('state', 'not in', ['gone', 'closed'])
    .execute())

export const setAcknowledged = (tx: Tx, row: RemovalRow, acknowledged: readonly Acknowledged[]): Promise<void> =>
  set(tx, row, { acknowledged: JSON.stringify(acknowledged) })

export const markAcknowledged = (tx: Tx, row: RemovalRow, added: readonly Acknowledged[]): Promise<void> =>
  set(tx, row, {
    ...unlocked(tx.now),
    ...fenced,
    ...notFailing,
    acknowledged: JSON.stringify([...acknowledgedOf(row), ...added]),
    stopped: null,
    retry_at: null,
  })

/** A later request takes over an open removal. */
export const setCause = (tx: Tx, row: RemovalRow, values: { cause: string; evidence?: string }): Promise<void> => set(tx, row, values)

/** Gives an exhausted removal a new retry budget, or wakes another open removal of its attempt. The caller has the instance's lock. */
export const retryGivenUp = async (tx: Tx, row: RemovalRow): Promise<void> => {
  const [other] = await openRemovalsOf(tx, [row.attempt_id])
  if (other) return wakeRow(tx, 'removals', other.id)
  const state = row.started_at === null ? 'preparing' : 'removing'
  await set(tx, row, {
    ...unlocked(tx.now),
    ...fenced,
    state,
    first_failed_at: null,
    accepted_at: null,
    failures: 0,
    refusal: null,
    polls: 0,
    stopped: null,
  })
  await tx.db
    .updateTable('instances')
    .set({ gave_up_at: null, changed_at: tx.now })
    .where('id', '=', row.instance_id)
    .where('state', '=', 'terminating')
    .execute()
}
