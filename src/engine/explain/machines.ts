/** Lists the running machines, each under a name that resolves to it. */
import { iso } from '../../lib/iso-time.ts'
import { comparedByEnd, storedPrice } from '../../model/cost.ts'
import type { MachineView, ShownStatus, UnverifiedView } from '../../model/wire/index.ts'
import { listFindings } from '../../store/findings.ts'
import { leasesByIds } from '../../store/leases.ts'
import { leaseViews } from '../leases/views.ts'
import { activeHolds, listFreezes } from '../../store/holds.ts'
import type { Session } from '../../store/store.ts'
import { withOwnerNames } from '../../store/owner-names.ts'
import { dismissedOrphans } from '../../store/costs.ts'
import { listMachineRows, machinesNamed, matchingSums, type Blocked, type MachineFilter, type MachineRow } from '../../store/running.ts'
import { existingBearers } from '../../store/slugs.ts'
import { listedProject, requireFull, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { requireKnown } from '../reports/validate-filters.ts'
import { withMachineForecasts, type ForecastRow } from './list-forecasts.ts'

/** The ids of the live leases whose slug no other machine has had, so that every command resolves it to them. */
const soleBearers = async (
  { store }: EngineContext,
  { project }: Actor,
  rows: readonly MachineRow[],
  now: number,
): Promise<Set<string>> => {
  const slugs = rows.filter(({ kind }) => kind === 'lease').map(({ name }) => name)
  const bearers = await store.read((session) => existingBearers(session, slugs, { project, now }))
  const bySlug = Map.groupBy(bearers, ({ slug }) => slug)
  return new Set(bearers.filter(({ slug, box }) => box === 'live' && bySlug.get(slug)?.length === 1).map(({ id }) => id))
}

/** @param which `unblocked` leaves out the blocked machines, which come last, before their forecasts are read */
type ReadPage = (page: Pick<MachineFilter, 'offset' | 'limit'>, which?: 'unblocked') => Promise<ForecastRow[]>

/** A stop spares the refs that were issued after it, so only freezes count. */
const readBlocked = async (session: Session, now: number): Promise<Blocked> => ({
  scopes: (await listFreezes(session)).map(({ scope }) => scope),
  targets: (await activeHolds(session, now)).filter(({ until_at: until }) => until === null).map(({ target_id: id }) => id),
})

/** The order is: the compared machines that have a deletion time, all that were not compared, then the compared ones without a time. */
const pageByEnd = async (read: ReadPage, count: () => Promise<number>, { offset, limit, order }: MachineFilter): Promise<ForecastRow[]> => {
  const compared = await read({ offset: 0, limit: comparedByEnd(limit) }, 'unblocked')
  const timeOf = ({ forecast }: ForecastRow): number => Date.parse(forecast.deletion?.at ?? '')
  const direction = order === 'asc' ? 1 : -1
  const timed = compared.filter(({ forecast }) => forecast.deletion).toSorted((a, b) => direction * (timeOf(a) - timeOf(b)))
  const untimed = compared.filter(({ forecast }) => !forecast.deletion)
  const page = timed.slice(offset, offset + limit)
  if (page.length === limit) return page
  const others = Math.max(0, (await count()) - compared.length)
  const skipped = Math.max(0, offset - timed.length)
  if (skipped < others) page.push(...(await read({ offset: compared.length + skipped, limit: limit - page.length })))
  return [...page, ...untimed.slice(Math.max(0, skipped - others))].slice(0, limit)
}

const dismissed: ShownStatus = { code: 'dismissed', text: 'orphaned, dismissed', tone: 'over' }

/** By resource key, for the machines whose kind alone would mislead. */
const readStatuses = async (session: Session, rows: readonly MachineRow[], now: number): Promise<Map<string, ShownStatus>> => {
  const leased = rows.filter((row) => (row.kind === 'lease' || row.kind === 'held') && row.stray_key === null)
  const orphans = rows.filter(({ kind }) => kind === 'orphan').map(({ subject }) => subject)
  const leases = await leaseViews(
    session,
    await leasesByIds(
      session,
      leased.map(({ subject }) => subject),
    ),
    now,
  )
  const ofLeases = new Map(leases.map((lease) => [lease.id, lease.status]))
  const statuses = new Map((await dismissedOrphans(session, orphans)).map((target) => [target, dismissed]))
  for (const row of leased) {
    const status = ofLeases.get(row.subject)
    if (status?.tone === 'warn' || status?.tone === 'bad') statuses.set(row.resource_key, status)
  }
  return statuses
}

const mostUnverified = 500

/**
 * The resources that may be running although no machine is recorded for them.
 * @param untracked the count from the last sweeps, which includes the resources of `untracked` findings
 */
export const listUnverified = (
  { store }: EngineContext,
  actor: Actor,
  { project, untracked }: { project: string | undefined; untracked: number },
): Promise<UnverifiedView[]> =>
  store.read(async (session) => {
    const codes = untracked > 0 ? ['contradiction'] : ['contradiction', 'untracked']
    const filter = {
      project: listedProject(actor, project),
      state: 'open',
      dismissedAsResolved: true,
      codes,
      limit: mostUnverified,
    } as const
    const findings = (await listFindings(session, filter)).filter((row) => row.target_type === 'resource')
    const byTarget = new Map(findings.map((row) => [row.target_id, row]))
    for (const machine of await machinesNamed(session, filter.project, [...byTarget.keys()])) byTarget.delete(machine.resource_key)
    return [...byTarget].map(([target, { id, backend }]) => ({ target, findingID: id, backend }))
  })

/** The machines that `costs.running` counts. @throws LeaseholdError forbidden, not_found */
export const listMachines = async (
  context: EngineContext,
  actor: Actor,
  { project, ...filter }: MachineFilter & { project?: string },
): Promise<MachineView[]> => {
  requireFull(actor)
  const { store } = context
  const known = await store.read((session) => requireKnown(context, session, actor, { project }))
  const now = await store.now()
  const blocked = filter.sort === 'end' ? { blocked: await store.read((session) => readBlocked(session, now)) } : {}
  const read: ReadPage = async (page, which) => {
    const rows = await store.read((session) => listMachineRows(session, known, { ...filter, ...page, ...blocked }))
    return withMachineForecasts(context, actor, which === 'unblocked' ? rows.filter((row) => row.blocked === 0) : rows)
  }
  const count = async (): Promise<number> => {
    const sums = await store.read((session) => matchingSums(session, known, filter))
    return sums.reduce((all, sum) => all + sum.count, 0)
  }
  const page = await (filter.sort === 'end' ? pageByEnd(read, count, filter) : read(filter))
  const rows = await store.read((session) => withOwnerNames(session, page))
  const sole = await soleBearers(context, actor, rows, now)
  const statuses = await store.read((session) => readStatuses(session, rows, now))
  return rows.map((row) => ({
    kind: row.kind,
    ...(statuses.has(row.resource_key) && { status: statuses.get(row.resource_key) as ShownStatus }),
    name: row.stray_key ?? (sole.has(row.subject) ? row.name : row.subject),
    title: row.name,
    endedBy: row.forecast.brief,
    forecast: row.forecast,
    project: row.project,
    owner: row.owner,
    ...(row.ownerName ? { ownerName: row.ownerName } : {}),
    backend: row.backend,
    location: row.location,
    cloudID: row.native_id,
    subject: { type: row.subject_type, id: row.subject },
    createdAt: iso(row.started_at),
    price: storedPrice(row),
  }))
}
