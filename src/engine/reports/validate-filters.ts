/**
 * Rejects filters that name something unknown, because a typo would return an empty list that looks healthy. Names that remain only in
 * records are valid too, such as a deleted project, a drained backend or the owner of an old lease.
 */
import { sql, type RawBuilder } from 'kysely'
import { someOf } from '../../lib/counted.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isLeaseholdLabel } from '../../model/labels/index.ts'
import { parseLabel, type ReportFilter } from '../../model/reports/filter.ts'
import { membersOf } from '../../model/findings/evidence.ts'
import { hasLabel } from '../../store/report-conditions.ts'
import { listBackends } from '../../store/backends.ts'
import { findProject, listProjects } from '../../store/projects.ts'
import { listTokens } from '../../store/tokens.ts'
import type { Session } from '../../store/store.ts'
import { listOwnersCalled } from '../../store/owner-names.ts'
import { listedProject, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'

export interface Filters extends ReportFilter {
  project?: string | undefined
  backend?: string | undefined
  provider?: string | undefined
}

const most = 20
const namesOf = (names: Iterable<string>): string[] => [...new Set(names)].toSorted()
const listed = (names: readonly string[], none = 'available: none'): string =>
  names.length === 0 ? none : `available: ${someOf(names, most)}`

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
 * Requires a project that exists and is not deleted.
 * @throws LeaseholdError bad_request, listing the available projects
 */
export const requireActiveProject = async (session: Session, { project }: Pick<Actor, 'project'>, name: string): Promise<void> => {
  const known = await findProject(session, name)
  if (known?.deleted_at === null) return
  const rows = (await listProjects(session)).filter((row) => project === null || row.name === project)
  const living = rows.filter((row) => row.deleted_at === null).map((row) => row.name)
  refuse('project', name, known === undefined ? 'no project' : 'no active project', living)
}

/** @throws LeaseholdError bad_request, listing the project's backends */
export const refuseBackend = (project: string, name: string, rows: readonly { name: string }[]): never => {
  const names = namesOf(rows.map((row) => row.name))
  throw new LeaseholdError('bad_request', `backend: project "${project}" has no backend ${JSON.stringify(name)}; ${listed(names)}`)
}

/** Former backends are valid too. */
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

/**
 * Null if the owner has a token, has signed in or had a lease. The list of all owners is expensive, so it is read only for the message.
 * People belong to no project, so a caller who is limited to one learns only of those with a lease in it.
 */
export const unknownOwner = async (session: Session, actor: Actor, project: string | null, name: string): Promise<string | null> => {
  if (name === actor.name || name === actor.owner) return null
  const tokens = (await listTokens(session, project)).map((row) => row.name)
  if (tokens.includes(name)) return null
  const owners = await listOwnersCalled(session, name)
  if (actor.project === null && owners.length > 1) return null
  for (const owner of owners) if (await exists(session, 'leases', 'owner', owner, project)) return null
  const mine = project === null ? sql`` : sql`where project = ${project}`
  const { rows } = await sql<{ owner: string }>`select distinct coalesce(owner_name, owner) as owner from leases ${mine}`.execute(
    session.db,
  )
  return `no owner named ${JSON.stringify(name)} is known here; ${listed(namesOf([...rows.map((row) => row.owner), ...tokens]))}`
}

const requireKind = (context: Pick<EngineContext, 'providers'>, name: string): void => {
  const kinds = namesOf([...context.providers.values()].flatMap((provider) => provider.kinds))
  if (!kinds.includes(name)) refuse('kind', name, 'no kind', kinds)
}

const mostLabels = 10_000
const mostFindings = 500

/** The labels of leases, and those on the resources of the newest findings. */
const knownLabels = async (session: Session, mine: RawBuilder<unknown>): Promise<[string, string][]> => {
  const leases = await sql<{ labels: string }>`select distinct labels from leases where ${mine} limit ${mostLabels}`.execute(session.db)
  const findings = await sql<{ evidence: string }>`select evidence from findings where ${mine} and target_type = 'resource'
    order by last_seen_at desc limit ${mostFindings}`.execute(session.db)
  return [
    ...leases.rows.flatMap((row) => Object.entries(JSON.parse(row.labels) as Record<string, string>)),
    ...findings.rows
      .flatMap(membersOf)
      .flatMap((member) => Object.entries(member.labels ?? {}))
      .filter(([key]) => !isLeaseholdLabel(key) && !/^leasehold/i.test(key)),
  ]
}

/**
 * Rejects a label that no lease or finding has. Call it only for an empty result: entries marked as unknown already show that more may
 * match.
 * @throws LeaseholdError bad_request, listing the key's known values, or else the known keys
 */
export const requireLabel = async (session: Session, project: string | null, text: string): Promise<void> => {
  const label = parseLabel(text)
  if (label === null) return
  const mine = project === null ? sql`true` : sql`project = ${project}`
  const had = await sql<{ one: number }>`select 1 as one from leases where ${mine} and ${hasLabel(session.dialect, sql`labels`, label)}
    limit 1`.execute(session.db)
  // The JSON form of a label in a finding's members. Other evidence does not match it.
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
 * @returns the project that the list is limited to; null: all projects
 * @throws LeaseholdError bad_request, listing the valid values; not_found for a project that the token cannot see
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
  const ownerProblem = filters.owner === undefined ? null : await unknownOwner(session, actor, project, filters.owner)
  if (ownerProblem !== null) throw new LeaseholdError('bad_request', `owner: ${ownerProblem}`)
  if (filters.kind !== undefined) requireKind(context, filters.kind)
  if (filters.label !== undefined && parseLabel(filters.label) === null)
    throw new LeaseholdError('bad_request', `label: must be key=value, not ${JSON.stringify(filters.label)}`)
  return project
}
