/**
 * The queue of the backstop's loop: the attempts whose machine may exist, by `watch_at`.
 * Removals update the same rows in batches, so both sides lock them in id order to avoid deadlocks.
 */
import { sql } from 'kysely'
import { idOfSign, type Sign } from '../model/keeping/signs.ts'
import { updateAttempt, type AttemptRow } from './attempts.ts'
import { among, lockIn, updateEach } from './bulk.ts'
import type { Session, Tx } from './store.ts'

const watchColumns = [
  ['id', 'text'],
  ['watch_at', 'bigint'],
] as const

/** @param skipped backends that only other replicas can reach, as `project/name` */
export const dueWatches = ({ db }: Session, now: number, limit: number, skipped: readonly string[]): Promise<AttemptRow[]> =>
  db
    .selectFrom('attempts')
    .selectAll()
    .where('watch_at', 'is not', null)
    .where('watch_at', '<=', now)
    .$if(skipped.length > 0, (query) => query.where(sql`project || '/' || backend`, 'not in', skipped))
    .orderBy('watch_at')
    .limit(limit)
    .execute()

/** Every attempt whose machine may exist, in one account or in all. */
export const watchedAttempts = ({ db }: Session, scope: string | null): Promise<AttemptRow[]> =>
  db
    .selectFrom('attempts')
    .selectAll()
    .where('watch_at', 'is not', null)
    .$if(scope !== null, (query) => query.where('scope', '=', scope as AttemptRow['scope']))
    .execute()

/** Takes the due ones among these attempts until `until`. @returns the ids that no other replica has taken */
export const claimWatches = async (tx: Tx, ids: readonly string[], until: number): Promise<Set<string>> => {
  await lockIn(tx, 'attempts', ids)
  const { rows } = await sql<{ id: string }>`update attempts set watch_at = ${until}
    where id in ${among(tx, ids)} and watch_at <= ${tx.now} returning id`.execute(tx.db)
  return new Set(rows.map(({ id }) => id))
}

/**
 * Ends a claim. An attempt that was made due again meanwhile stays due.
 * @param next by attempt id
 */
export const rescheduleWatches = async (tx: Tx, next: ReadonlyMap<string, number | null>, claimedUntil: number): Promise<void> => {
  const ids = [...next.keys()]
  await lockIn(tx, 'attempts', ids)
  const { rows } = await sql<{ id: string }>`select id from attempts
    where id in ${among(tx, ids)} and watch_at = ${claimedUntil}`.execute(tx.db)
  await updateEach(
    tx,
    'attempts',
    watchColumns,
    rows.map(({ id }) => [id, next.get(id) ?? null]),
  )
}

export const watchNow = async (tx: Tx, attemptIds: readonly string[]): Promise<void> => {
  if (attemptIds.length === 0) return
  await lockIn(tx, 'attempts', attemptIds)
  await sql`update attempts set watch_at = ${tx.now} where id in ${among(tx, attemptIds)}`.execute(tx.db)
}

/** Makes the attempts due, in this order. */
export const watchInOrder = async (tx: Tx, attemptIds: readonly string[]): Promise<void> => {
  await lockIn(tx, 'attempts', attemptIds)
  await updateEach(
    tx,
    'attempts',
    watchColumns,
    attemptIds.map((id, rank) => [id, tx.now - attemptIds.length + rank]),
  )
}

/** Makes the attempt due, unless the loop already knows that a sign keeps its machine. */
export const watchUnlessKept = async (tx: Tx, attemptId: string): Promise<void> => {
  await sql`update attempts set watch_at = ${tx.now} where id = ${attemptId} and kept_since is null`.execute(tx.db)
}

export const recordKeptIds = async (tx: Tx, attempt: AttemptRow, signs: readonly Sign[]): Promise<void> => {
  const ids = [...new Set(signs.flatMap((sign) => idOfSign(sign) ?? []))]
  if (ids.length > 0 && JSON.stringify(ids) !== attempt.kept_ids) await updateAttempt(tx, attempt.id, { kept_ids: JSON.stringify(ids) })
}

/** The attempts whose signs last named this resource. */
export const attemptsKeptBy = async ({ db }: Session, nativeId: string): Promise<AttemptRow[]> => {
  const kept = await db.selectFrom('attempts').selectAll().where('watch_at', 'is not', null).where('kept_ids', 'is not', null).execute()
  return kept.filter((row) => (JSON.parse(row.kept_ids ?? '[]') as string[]).includes(nativeId))
}

/** Makes the attempt due, unless it will be within this time. */
export const watchWithin = async (tx: Tx, attemptId: string, ms: number): Promise<void> => {
  await sql`update attempts set watch_at = ${tx.now} where id = ${attemptId} and (watch_at is null or watch_at > ${tx.now + ms})`.execute(
    tx.db,
  )
}

export const watchInstance = async (tx: Tx, instanceId: string): Promise<void> => {
  await sql`update attempts set watch_at = ${tx.now} where instance_id = ${instanceId} and outcome = 'bound'`.execute(tx.db)
}

/** Older versions do not queue their attempts. */
export const watchOlderAttempts = async (tx: Tx): Promise<void> => {
  const lock = sql.raw(tx.dialect === 'sqlite' ? '' : 'order by id for update')
  await sql`update attempts set watch_at = ${tx.now} where id in (select id from attempts where outcome = 'bound' and watch_at is null
    and requested is null and native_id is not null and machine_ended_at is null ${lock})`.execute(tx.db)
}

/** Gives an orphan time for its review, unless it has had that. The loop then moves its backstop. */
export const startReview = async (tx: Tx, attemptId: string, ms: number): Promise<void> => {
  await sql`update attempts set review_until = ${tx.now + ms}, watch_at = ${tx.now} where id = ${attemptId} and review_until is null`.execute(
    tx.db,
  )
}
