/**
 * A misspelt filter would show nothing, and nothing looks like "all is well": what is asked for must be known here. Known is also what is gone and has left
 * something behind: a deleted project, a backend that has drained, the owner of an old lease.
 */
import { sql, type RawBuilder } from 'kysely'
import { LeaseholdError } from '../model/errors.ts'
import { isWrittenByUs } from '../model/labels.ts'
import { parseLabel, type ReportFilter } from '../model/report-filter.ts'
import { hasLabel } from '../store/report-conditions.ts'
import { listBackends } from '../store/backends.ts'
import { findProject, listProjects } from '../store/projects.ts'
import { listTokens } from '../store/tokens.ts'
import type { Session } from '../store/store.ts'
import { listedProject, type Actor } from './actor.ts'
import type { EngineContext } from './context.ts'
import { membersOf } from './member-snapshot.ts'

export interface Filters extends ReportFilter {
  project?: string | undefined
  backend?: string | undefined
  provider?: string | undefined
}

const most = 20
const namesOf = (names: Iterable<string>): string[] => [...new Set(names)].toSorted()
const listed = (names: readonly string[], none = 'available: none'): string =>
  names.length === 0
    ? none
    : `available: ${names.slice(0, most).join(', ')}${names.length > most ? ` and ${names.length - most} more` : ''}`

const refuse = (field: string, name: string, what: string, available: readonly string[], none?: string): never => {
  throw new LeaseholdError('bad_request', `${field}: ${what} ${JSON.stringify(name)} is known here; ${listed(available, none)}`)
}

const exists = async (
  session: Session,
  table: 'sweeps' | 'instances' | 'findings' | 'leases',
  column: string,
  name: string,
  project: string | null,
) =>
  (
    await sql<{ one: number }>`select 1 as one from ${sql.table(table)} where ${sql.ref(column)} = ${name}
      ${project === null ? sql`` : sql`and project = ${project}`} limit 1`.execute(session.db)
  ).rows.length > 0

const requireProject = async (session: Session, actor: Actor, name: string): Promise<void> => {
  if (actor.project !== null) return
  const projects = (await listProjects(session)).map((row) => row.name)
  if (!projects.includes(name)) refuse('project', name, 'no project', projects)
}

/**
 * A project that something is to be made in, or done to; one that is deleted takes nothing new.
 * @throws LeaseholdError bad_request with those that there are
 */
export const requireActiveProject = async (session: Session, { project }: Pick<Actor, 'project'>, name: string): Promise<void> => {
  const known = await findProject(session, name)
  if (known?.deleted_at === null) return
  const rows = (await listProjects(session)).filter((row) => project === null || row.name === project)
  const living = rows.filter((row) => row.deleted_at === null).map((row) => row.name)
  refuse('project', name, known === undefined ? 'no project' : 'no active project', living)
}

/** @throws LeaseholdError bad_request with those that the project has */
export const refuseBackend = (project: string, name: string, rows: readonly { name: string }[]): never => {
  const names = namesOf(rows.map((row) => row.name))
  throw new LeaseholdError('bad_request', `backend: project "${project}" has no backend ${JSON.stringify(name)}; ${listed(names)}`)
}

/** Known is also what a project had. */
const requireBackend = async (session: Session, project: string | null, name: string): Promise<void> => {
  const backends = await listBackends(session, project)
  if (backends.some((row) => row.name === name)) return
  for (const table of ['sweeps', 'instances', 'findings'] as const) if (await exists(session, table, 'backend', name, project)) return
  refuse('backend', name, 'no backend', namesOf(backends.map((row) => row.name)))
}

const requireProvider = async (
  session: Session,
  context: Pick<EngineContext, 'providers'>,
  project: string | null,
  name: string,
): Promise<void> => {
  if (context.providers.has(name) || (await exists(session, 'instances', 'provider', name, project))) return
  const backends = await listBackends(session, project)
  if (backends.some((row) => row.provider === name)) return
  refuse('provider', name, 'no provider', namesOf([...context.providers.keys(), ...backends.map((row) => row.provider)]))
}

/** Whoever has a token, or had a lease. All names are read only where this one is none of them: of leases there may be many. */
const requireOwner = async (session: Session, actor: Actor, project: string | null, name: string): Promise<void> => {
  if (name === actor.name) return
  const tokens = (await listTokens(session, project)).map((row) => row.name)
  if (tokens.includes(name) || (await exists(session, 'leases', 'owner', name, project))) return
  const mine = project === null ? sql`` : sql`where project = ${project}`
  const { rows } = await sql<{ owner: string }>`select distinct owner from leases ${mine}`.execute(session.db)
  refuse('owner', name, 'no owner named', namesOf([...rows.map((row) => row.owner), ...tokens]))
}

const requireKind = (context: Pick<EngineContext, 'providers'>, name: string): void => {
  const kinds = namesOf([...context.providers.values()].flatMap((provider) => provider.kinds))
  if (!kinds.includes(name)) refuse('kind', name, 'no kind', kinds)
}

const mostLabels = 10_000
const mostFindings = 500

/** Those of leases, and those that the newest findings saw on resources. */
const knownLabels = async (session: Session, mine: RawBuilder<unknown>): Promise<[string, string][]> => {
  const leases = await sql<{ labels: string }>`select distinct labels from leases where ${mine} limit ${mostLabels}`.execute(session.db)
  const findings = await sql<{ evidence: string }>`select evidence from findings where ${mine} and target_type = 'resource'
    order by last_seen_at desc limit ${mostFindings}`.execute(session.db)
  return [
    ...leases.rows.flatMap((row) => Object.entries(JSON.parse(row.labels) as Record<string, string>)),
    ...findings.rows
      .flatMap(membersOf)
      .flatMap((member) => Object.entries(member.labels ?? {}))
      .filter(([key]) => !isWrittenByUs(key) && !/^leasehold/i.test(key)),
  ]
}

/**
 * A label that nobody has ever had would show nothing. Asked only where nothing is shown: what is shown as unknown says by itself that more may be there.
 * @throws LeaseholdError bad_request with the values that its key has, else the keys that there are
 */
export const requireLabel = async (session: Session, project: string | null, text: string): Promise<void> => {
  const label = parseLabel(text)
  if (label === null) return
  const mine = project === null ? sql`true` : sql`project = ${project}`
  const had = await sql<{ one: number }>`select 1 as one from leases where ${mine} and ${hasLabel(session.dialect, sql`labels`, label)}
    limit 1`.execute(session.db)
  // As a finding keeps what was listed; other texts of evidence look otherwise.
  const member = `%${`${JSON.stringify(label.key)}:${JSON.stringify(label.value)}`.replace(/[\\%_]/g, '\\$&')}%`
  const seen = await sql<{ one: number }>`select 1 as one from findings where ${mine} and evidence like ${member} escape '\\'
    limit 1`.execute(session.db)
  if (had.rows.length > 0 || seen.rows.length > 0) return
  const all = await knownLabels(session, mine)
  const values = all.filter(([key]) => key === label.key).map(([key, value]) => `${key}=${value}`)
  const available = namesOf(values.length > 0 ? values : all.map(([key]) => key))
  refuse('label', text, 'no resource with the label', available, 'no lease or finding has a user-defined label')
}

/**
 * @returns where the list looks: null is every project
 * @throws LeaseholdError bad_request with what is wrong and what there is; not_found for a project that this token does not see
 */
export const requireKnown = async (
  context: Pick<EngineContext, 'providers'>,
  session: Session,
  actor: Actor,
  filters: Filters,
): Promise<string | null> => {
  const project = listedProject(actor, filters.project)
  if (filters.project !== undefined) await requireProject(session, actor, filters.project)
  if (filters.backend !== undefined) await requireBackend(session, project, filters.backend)
  if (filters.provider !== undefined) await requireProvider(session, context, project, filters.provider)
  if (filters.owner !== undefined) await requireOwner(session, actor, project, filters.owner)
  if (filters.kind !== undefined) requireKind(context, filters.kind)
  if (filters.label !== undefined && parseLabel(filters.label) === null)
    throw new LeaseholdError('bad_request', `label: must be key=value, not ${JSON.stringify(filters.label)}`)
  return project
}
