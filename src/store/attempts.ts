/** Create attempts. A call's result is recorded here even by a worker that has lost its lock (I3). */
import { absenceCountsFrom } from '../model/provision/absence.ts'
import type { Placement } from '../model/provision/machine.ts'
import { sql } from 'kysely'
import { hex, uuidv7Hex } from '../lib/ids.ts'
import { noBackstopFact } from '../model/keeping/backstop.ts'
import type { Discard, KeepingRecord, RecordedCompanion, Requested } from '../model/keeping/record.ts'
import { identityKey, type Member } from '../model/removal/identity.ts'
import { forUpdate, rowsIn } from './bulk.ts'
import type { Selectable, Updateable } from 'kysely'
import type { AttemptId, ScopeId } from '../model/ids.ts'
import type { AttemptsTable } from './schema/attempts.ts'
import type { Session, Store, Tx } from './store.ts'
import { requestSweepOf } from './cleanups.ts'

export type AttemptRow = Selectable<AttemptsTable>

/** Newest last. */
export const attemptsOf = (session: Session, instanceIds: readonly string[]): Promise<AttemptRow[]> =>
  rowsIn(session, 'attempts', 'instance_id', instanceIds, { order: ['instance_id', 'number'] })

export const attemptById = (session: Session, id: string): Promise<AttemptRow | undefined> =>
  session.db
    .selectFrom('attempts')
    .selectAll()
    .where('id', '=', id as AttemptId)
    .executeTakeFirst()

type OpenAttempt = Pick<AttemptRow, 'ref' | 'instance_id' | 'number' | 'project' | 'backend' | 'scope' | 'location'>

/**
 * Inserts an attempt that has not been called yet, with a new token.
 * @param deadlineMs how long the provider's create may take
 */
export const insertOpenAttempt = async (
  tx: Tx,
  { ref, instance_id, number, project, backend, scope, location }: OpenAttempt,
  deadlineMs: number,
): Promise<void> => {
  await tx.db
    .insertInto('attempts')
    .values({
      id: `at_${uuidv7Hex(tx.now)}` as AttemptId,
      ref,
      instance_id,
      number,
      token: hex(16),
      project,
      backend,
      scope,
      location,
      outcome: 'open',
      opened_at: tx.now,
      called_at: null,
      called_by: null,
      deadline_at: tx.now + deadlineMs,
      ended_at: null,
      kind: null,
      native_id: null,
      immutable_id: null,
      facts: null,
      error: null,
      absent_since: null,
    })
    .execute()
}

/** Every location that a backend has ever used in its present account. Costs one index lookup per location, however many attempts exist. */
export const usedLocations = async (store: Store, project: string, backend: string): Promise<string[]> => {
  const first = sql`select min(location) from attempts where project = ${project} and backend = ${backend}
    and scope = coalesce((select b.scope from backends b where b.project = ${project} and b.name = ${backend}), scope)`
  const query = sql<{ name: string }>`with recursive used (name) as (
      select (${first}) union all select (${first} and location > used.name) from used where name is not null)
    select name from used where name is not null`
  return (await store.read(({ db }) => query.execute(db))).rows.map((row) => row.name)
}

export const updateAttempt = async (tx: Tx, id: AttemptId, values: Updateable<AttemptsTable>): Promise<void> => {
  await tx.db.updateTable('attempts').set(values).where('id', '=', id).execute()
}

/** The columns for an identity that a provider returned. */
export const identityColumns = (identity: Member) => ({
  // The account in which it was really created. The backend's account may have changed since it was last read.
  scope: identity.scope,
  kind: identity.kind,
  native_id: identity.nativeId,
  immutable_id: identity.immutableId,
  location: identity.location,
  facts: JSON.stringify(identity.facts),
})

/** The recorded identity, or null while the attempt has none. */
export const identityOf = (attempt: AttemptRow) =>
  attempt.immutable_id === null || attempt.native_id === null || attempt.kind === null
    ? null
    : {
        scope: attempt.scope as ScopeId,
        location: attempt.location,
        kind: attempt.kind,
        nativeId: attempt.native_id,
        immutableId: attempt.immutable_id,
        facts: JSON.parse(attempt.facts ?? '{}') as Record<string, string>,
      }

/** The fact that `claims adopt` records: the installation that created the box, which its tags still name. */
export const adoptedFact = 'adoptedFromInstallation'

/** Null: this installation created the box. An adopted box's signed tag cannot be verified here, so a user confirmed it instead. */
export const adoptedFrom = (attempt: AttemptRow): string | null =>
  attempt.called_at === null ? (identityOf(attempt)?.facts[adoptedFact] ?? null) : null

export const placementOf = ({ location, choice }: Pick<AttemptRow, 'location' | 'choice'>): Placement => ({
  location,
  choice: JSON.parse(choice ?? '{}') as Placement['choice'],
})

/** The placements in an account that were rejected for capacity since this time. */
export const rejectedSince = async ({ db }: Session, scope: ScopeId, since: number): Promise<Placement[]> => {
  // One lease's image says nothing about where other leases fit.
  const query = db.selectFrom('attempts').select(['location', 'choice']).distinct().where('rejection', '<>', 'image_unknown')
  return (await query.where('scope', '=', scope).where('rejection', 'is not', null).where('ended_at', '>', since).execute()).map(
    placementOf,
  )
}

type Identity = NonNullable<ReturnType<typeof identityOf>>

export const recordedMachine = (attempt: AttemptRow | undefined): Identity | null => (attempt ? identityOf(attempt) : null)

/** The machine that the create recorded, or else the one that a sweep verified as its orphan. */
export const knownMachine = (attempt: AttemptRow): Identity | null =>
  identityOf(attempt) ?? (JSON.parse(attempt.orphan ?? 'null') as Identity | null)

export type RecordedMember = RecordedCompanion<Identity>

export const recordedMembers = ({ members }: Pick<AttemptRow, 'members'>): RecordedMember[] =>
  JSON.parse(members ?? '[]') as RecordedMember[]

export const companionsOf = (attempt: Pick<AttemptRow, 'members'>): Identity[] => recordedMembers(attempt).map((one) => one.resource)

export const lacksBackstop = (attempt: AttemptRow): boolean => identityOf(attempt)?.facts[noBackstopFact] !== undefined

export const isNewerThanBackup = ({ requested }: Pick<AttemptRow, 'requested'>): boolean =>
  requested !== null && (JSON.parse(requested) as Requested).isNewerThanBackup === true

/** Versions 0.8 and 0.9 store this instead of null for an attempt that is newer than a backup. */
const neverEnded = Date.UTC(9000, 0)

export const attemptEndedAt = ({ ended_at: at }: Pick<AttemptRow, 'ended_at'>): number | null => (at === neverEnded ? null : at)

export const discardOf = ({ discard }: Pick<AttemptRow, 'discard'>): Discard | null => JSON.parse(discard ?? 'null') as Discard | null

/** @param fallback for an attempt that an older version made, which did not record its request */
export const keepingRecordOf = <Fallback>(
  attempt: Pick<AttemptRow, 'members' | 'requested' | 'power' | 'discard'> & { access?: string | null },
  fallback: () => Fallback,
): Pick<KeepingRecord, 'power' | 'discard' | 'hasBooted'> & { requested: Requested | Fallback; companions: RecordedMember[] } => ({
  requested: attempt.requested === null ? fallback() : (JSON.parse(attempt.requested) as Requested),
  companions: recordedMembers(attempt),
  power: attempt.power,
  hasBooted: attempt.access != null,
  discard: discardOf(attempt),
})

/** The longer of the backend's `visibilitySeconds` and the longest that the attempt has seen. */
export const visibilityOf = ({ requested }: Pick<AttemptRow, 'requested'>, { visibilitySeconds }: { visibilitySeconds: number }): number =>
  Math.max(visibilitySeconds, (JSON.parse(requested ?? '{}') as Partial<Requested>).visibilitySeconds ?? 0)

/** From when a not-found counts for an attempt's resource, in ms. @param knownAt a time by which its identity was recorded */
export const notFoundCountsFrom = (
  attempt: Pick<AttemptRow, 'requested' | 'deadline_at'>,
  timing: { visibilitySeconds: number },
  knownAt: number | null = null,
): number => absenceCountsFrom({ deadlineAt: attempt.deadline_at, knownAt }, visibilityOf(attempt, timing))

/** The columns that record a longer `visibilitySeconds`. An attempt of an early version has no request to record it in. */
export const withVisibility = (attempt: Pick<AttemptRow, 'requested'>, timing: { visibilitySeconds: number }): { requested?: string } =>
  attempt.requested === null
    ? {}
    : { requested: JSON.stringify({ ...(JSON.parse(attempt.requested) as Requested), visibilitySeconds: visibilityOf(attempt, timing) }) }

/** Adds companions to an attempt, or replaces their records. It needs no fence: the ids are true whoever holds the instance's lock. */
export const recordMembers = async (
  tx: Tx,
  id: AttemptId,
  resources: readonly Identity[],
  facts: Omit<RecordedMember, 'resource'>,
): Promise<void> => {
  if (resources.length === 0) return
  const row = await forUpdate(tx, tx.db.selectFrom('attempts').select('members').where('id', '=', id)).executeTakeFirstOrThrow()
  const all = [...recordedMembers(row), ...resources.map((resource) => ({ resource, ...facts }))]
  await updateAttempt(tx, id, { members: JSON.stringify([...new Map(all.map((one) => [identityKey(one.resource), one])).values()]) })
}

/** Needs no fence: it only reports what the provider answered. */
export const recordBackstop = async (
  tx: Tx,
  { instanceId, identity }: { instanceId: string; identity: { immutableId: string } },
  values: Partial<Pick<AttemptRow, 'backstop' | 'backstop_at'>>,
): Promise<void> => {
  const attempts = await attemptsOf(tx, [instanceId])
  const attempt = attempts.find((one) => knownMachine(one)?.immutableId === identity.immutableId)
  if (!attempt) return
  await updateAttempt(tx, attempt.id, values)
  // The finding of a machine that is newer than a backup names its backstop, and only a sweep rewrites that.
  if (isNewerThanBackup(attempt)) await requestSweepOf(tx, [{ project: attempt.project, name: attempt.backend }])
}

/** When a backstop that could not be postponed destroys the machine, in ms; null if there is none such, or the machine is gone. */
export const fixedBackstopAt = (attempt: AttemptRow | undefined): number | null =>
  attempt?.backstop === 'fixed' && attempt.outcome !== 'absent' ? attempt.backstop_at : null

/** A create records its companions before its machine. An adopted box, one of an older version and one newer than a backup have no such record. */
export const recordedKindsOf = (attempt: AttemptRow): string[] | undefined =>
  attempt.requested === null || attempt.native_id === null || isNewerThanBackup(attempt)
    ? undefined
    : companionsOf(attempt).map(({ kind }) => kind)
