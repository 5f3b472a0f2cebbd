/** Findings: durable records of conditions that need time or manual review. A condition has one open finding, however often it is seen. */
import { sql, type RawBuilder, type Selectable } from 'kysely'
import { among, forUpdate, rowsIn } from './bulk.ts'
import type { FindingCode } from '../model/codes.ts'
import type { FindingsTable } from './schema/sweeps.ts'
import type { AttemptId, ScopeId } from '../model/ids.ts'
import type { FindingEvidence } from '../model/findings/evidence.ts'
import type { Session, Tx } from './store.ts'
import { storable } from './values.ts'

export type FindingRow = Selectable<FindingsTable>
export type NewFinding = Pick<
  FindingRow,
  'code' | 'project' | 'scope' | 'target_type' | 'target_id' | 'target_name' | 'message' | 'fingerprint'
> & {
  evidence: FindingEvidence
  sweep?: SweepColumns
}

/** Open findings are unique per project. Those about a resource are also unique per account, because two accounts can use the same id. */
const openOne = (tx: Tx, finding: Pick<NewFinding, 'code' | 'project' | 'scope' | 'target_type' | 'target_id'>) =>
  forUpdate(
    tx,
    tx.db
      .selectFrom('findings')
      .selectAll()
      .where('code', '=', finding.code)
      .where('target_type', '=', finding.target_type)
      .where('target_id', '=', finding.target_id)
      .where('project', finding.project === null ? 'is' : '=', finding.project)
      .$if(finding.target_type === 'resource', (query) => query.where('scope', finding.scope === null ? 'is' : '=', finding.scope))
      .where('state', '=', 'open'),
  ).executeTakeFirst()

/** The columns that a sweep sets: the finding's owner, and the progress of its quarantine. */
export type SweepColumns = Pick<
  FindingRow,
  'backend' | 'ref' | 'attempt_id' | 'standing_since' | 'complete_sightings' | 'last_complete_at' | 'sweep_id'
> & { has_machine?: number }
export const unswept: SweepColumns = {
  backend: null,
  ref: null,
  attempt_id: null,
  standing_since: null,
  complete_sightings: 0,
  last_complete_at: null,
  sweep_id: null,
}

const unreviewed = { dismissed_at: null, reviewed_by: null, review_reason: null } as const

export type Sighting = { kind: 'appeared' | 'changed' | 'again'; row: FindingRow }

/** @returns false if a concurrent transaction opened the same finding */
const insertOpen = async (tx: Tx, row: FindingRow): Promise<boolean> => {
  const result = await tx.db
    .insertInto('findings')
    .values(row)
    .onConflict((conflict) => conflict.doNothing())
    .executeTakeFirst()
  return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
}

/**
 * Opens the finding, or counts another sighting of the open one. A change ends its dismissal.
 * @param makeId called for a new one
 */
export const sight = async (tx: Tx, finding: NewFinding, makeId: () => string): Promise<Sighting> => {
  const { evidence, sweep, ...columns } = finding
  for (;;) {
    const open = await openOne(tx, finding)
    if (open) {
      const changed = open.fingerprint !== finding.fingerprint
      const values = {
        message: finding.message,
        evidence: JSON.stringify(evidence),
        fingerprint: finding.fingerprint,
        last_seen_at: tx.now,
        ...(changed ? unreviewed : {}),
        ...sweep,
      }
      await tx.db
        .updateTable('findings')
        .set({ ...values, times_seen: open.times_seen + 1 })
        .where('id', '=', open.id)
        .execute()
      return { kind: changed ? 'changed' : 'again', row: { ...open, ...values, times_seen: open.times_seen + 1 } }
    }
    const row: FindingRow = {
      ...columns,
      evidence: JSON.stringify(evidence),
      id: makeId(),
      state: 'open',
      first_seen_at: tx.now,
      last_seen_at: tx.now,
      times_seen: 1,
      reported_at: null,
      resolved_at: null,
      has_machine: 0,
      ...unreviewed,
      ...unswept,
      ...sweep,
    }
    if (await insertOpen(tx, row)) return { kind: 'appeared', row }
  }
}

export const markReported = async (tx: Tx, id: string): Promise<void> => {
  await tx.db.updateTable('findings').set({ reported_at: tx.now }).where('id', '=', id).execute()
}

/** The resources that have an open finding, by ref. */
export const openUnderRefs = async (session: Session, refs: readonly string[]): Promise<Map<string, string[]>> => {
  const rows = await rowsIn(session, 'findings', 'ref', refs, { order: ['target_id'] })
  const open = rows.filter((row) => row.state === 'open' && row.target_type === 'resource')
  return new Map([...Map.groupBy(open, (row) => row.ref as string)].map(([ref, of]) => [ref, [...new Set(of.map((row) => row.target_id))]]))
}

/** Limits an operation to the findings of this project and account. */
export interface FindingOwner {
  project?: string
  scope?: string
}

/** @param code null resolves every open finding about these targets. @returns what was open. */
export const resolveFindings = async (
  tx: Tx,
  code: string | null,
  targetType: string,
  targetIds: readonly string[],
  owner: FindingOwner = {},
): Promise<FindingRow[]> => {
  if (targetIds.length === 0) return []
  const open = await tx.db
    .selectFrom('findings')
    .selectAll()
    .where('target_type', '=', targetType)
    .where('target_id', 'in', targetIds)
    .where('state', '=', 'open')
    .$if(code !== null, (query) => query.where('code', '=', code as string))
    .$if(owner.project !== undefined, (query) => query.where('project', '=', owner.project as string))
    .$if(owner.scope !== undefined, (query) => query.where('scope', '=', owner.scope as ScopeId))
    .execute()
  if (open.length > 0)
    await tx.db
      .updateTable('findings')
      .set({ state: 'resolved', resolved_at: tx.now })
      .where(
        'id',
        'in',
        open.map((row) => row.id),
      )
      .execute()
  return open
}

export interface About {
  code: FindingCode
  targetType: string
  targetId: string
}

const openCodes = async (session: Session, codes: readonly string[]): Promise<Set<string>> => {
  const { rows } = await sql<{ code: string }>`with asked(code) as ${among(session, codes)}
    select code from asked where exists (select 1 from findings where state = 'open' and findings.code = asked.code)`.execute(session.db)
  return new Set(rows.map((row) => row.code))
}

/** The findings among these that are open. Most codes have no open finding at all, so their targets are not looked up. */
export const openAmong = async (session: Session, asked: readonly About[]): Promise<About[]> => {
  const codes = await openCodes(session, [...new Set(asked.map((one) => one.code))])
  const abouts = asked.filter((one) => codes.has(one.code))
  if (abouts.length === 0) return []
  const json = JSON.stringify(abouts.map(({ code, targetType, targetId }) => [code, targetType, storable(targetId)]))
  const wanted =
    session.dialect === 'sqlite'
      ? sql`(select json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]') from json_each(${json}))`
      : sql`(select value->>0, value->>1, value->>2 from json_array_elements(${json}::json))`
  const { rows } = await sql<About>`select distinct code, target_type as "targetType", target_id as "targetId" from findings
    where state = 'open' and (code, target_type, target_id) in ${wanted}`.execute(session.db)
  return rows
}

export interface FindingFilter {
  project: string | null
  /** The project's accounts. Findings without a project are included if they apply to one of these, or to all accounts. */
  scopes?: ReadonlySet<string>
  /** `dismissed`: hidden by an operator, while its cause remains. */
  state: 'open' | 'resolved' | 'dismissed' | null
  /** Filter by the state that users see. */
  dismissedAsResolved?: boolean
  /** Missing or empty: all codes. */
  codes?: readonly string[]
  backend?: string | null
  /** ms: first seen no later than this. */
  firstSeenUntil?: number | null
  /** The cursor: only findings that follow this one in the list. */
  after?: Pick<FindingRow, 'last_seen_at' | 'id'> | null
  limit: number
}

/** The findings from a backend's sweeps, and those about the backend or its instances. */
const ofBackend = (backend: string) =>
  sql<boolean>`(backend = ${backend} or (target_type = 'backend' and target_name = ${backend})
    or exists (select 1 from instances i where i.ref = findings.ref and i.backend = ${backend}))`

const ofProject = (project: string, scopes: ReadonlySet<string> | undefined) => {
  if (scopes === undefined) return sql<boolean>`project = ${project}`
  const theirs = scopes.size === 0 ? sql`` : sql`or scope in (${sql.join([...scopes].map((scope) => sql`${scope}`))})`
  return sql<boolean>`(project = ${project} or (project is null and (scope is null ${theirs})))`
}

const inState = ({ state, dismissedAsResolved }: FindingFilter): RawBuilder<boolean> => {
  if (state === 'dismissed') return sql`(state = 'open' and dismissed_at is not null)`
  if (dismissedAsResolved !== true) return sql`state = ${state}`
  return state === 'open' ? sql`(state = 'open' and dismissed_at is null)` : sql`(state = 'resolved' or dismissed_at is not null)`
}

export const listFindings = (session: Session, filter: FindingFilter): Promise<FindingRow[]> =>
  session.db
    .selectFrom('findings')
    .selectAll()
    .$if(filter.project !== null, (query) => query.where(ofProject(filter.project as string, filter.scopes)))
    .$if(filter.state !== null, (query) => query.where(inState(filter)))
    .$if((filter.codes ?? []).length > 0, (query) => query.where('code', 'in', filter.codes as string[]))
    .$if(filter.backend != null, (query) => query.where(ofBackend(filter.backend as string)))
    .$if(filter.firstSeenUntil != null, (query) => query.where('first_seen_at', '<=', filter.firstSeenUntil as number))
    .$if(filter.after != null, (query) => {
      const { last_seen_at: at, id } = filter.after as Pick<FindingRow, 'last_seen_at' | 'id'>
      return query.where((where) =>
        where.or([where('last_seen_at', '<', at), where.and([where('last_seen_at', '=', at), where('id', '<', id)])]),
      )
    })
    .orderBy('last_seen_at', 'desc')
    .orderBy('id', 'desc')
    .limit(filter.limit)
    .execute()

/** Newest last. @param targetType null: of every type */
export const findingsAbout = (session: Session, targetType: string | null, targetId: string): Promise<FindingRow[]> =>
  session.db
    .selectFrom('findings')
    .selectAll()
    .where('target_id', '=', targetId)
    .$if(targetType !== null, (query) => query.where('target_type', '=', targetType as string))
    .orderBy('last_seen_at')
    .orderBy('id')
    .execute()

/** For targets that belong to one project, such as a backend. */
export const openAbout = (session: Session, code: FindingCode, targetType: string, targetId: string): Promise<FindingRow | undefined> =>
  session.db
    .selectFrom('findings')
    .selectAll()
    .where('code', '=', code)
    .where('target_type', '=', targetType)
    .where('target_id', '=', targetId)
    .where('state', '=', 'open')
    .executeTakeFirst()

export const findingById = (session: Session, id: string): Promise<FindingRow | undefined> =>
  session.db.selectFrom('findings').selectAll().where('id', '=', id).executeTakeFirst()

const fromTheBeginning = { standing_since: null, complete_sightings: 0, last_complete_at: null } as const

/** Like `restartQuarantine`, by finding id. */
export const restartQuarantineOf = async (tx: Tx, ids: readonly string[]): Promise<void> => {
  if (ids.length === 0) return
  await tx.db.updateTable('findings').set(fromTheBeginning).where('id', 'in', ids).where('state', '=', 'open').execute()
}

/** Resets the quarantine of an attempt's orphans. It starts again at the next sighting. */
export const restartQuarantine = async (tx: Tx, attemptId: AttemptId, scope: ScopeId): Promise<void> => {
  await tx.db
    .updateTable('findings')
    .set(fromTheBeginning)
    .where('attempt_id', '=', attemptId)
    .where('scope', '=', scope)
    .where('state', '=', 'open')
    .where('code', '=', 'orphan')
    .execute()
}
