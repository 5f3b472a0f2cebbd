/** What machines cost now and in a period. Only stored prices are read. */
import { steadyNow } from '../../lib/clock.ts'
import { iso } from '../../lib/iso-time.ts'
import { byCost, machineKinds, monthStart, sumByCurrency, usageRows } from '../../model/cost.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { Costs, CostTotal, MachineKind, RunningTotal, UsageView } from '../../model/wire/index.ts'
import { machineTimes, orphanSums, type HourlySum } from '../../store/costs.ts'
import { countLiveLeases, machineSums, matchingSums, type MachineMatch, type MachineSum } from '../../store/running.ts'
import type { Store } from '../../store/store.ts'
import { listOwnersCalled, withOwnerNames } from '../../store/owner-names.ts'
import { listedProject, requireFull, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { requireKnown, unknownOwner } from '../reports/validate-filters.ts'

const countOf = (sums: readonly HourlySum[]): number => sums.reduce((all, { count }) => all + count, 0)

const totalOf = (sums: readonly (HourlySum & { hosted?: number })[]): CostTotal => ({
  count: countOf(sums),
  unknown: countOf(sums.filter(({ currency, hosted }) => currency === null && !hosted)),
  perHour: sumByCurrency(sums),
})

const mostOwners = 100

const runningOf = (sums: readonly MachineSum[]): RunningTotal => {
  const owners = [...Map.groupBy(sums, ({ project, owner }) => JSON.stringify([project, owner])).values()].map((some) => ({
    project: (some[0] as MachineSum).project,
    owner: (some[0] as MachineSum).owner,
    ...totalOf(some),
  }))
  const ordered = owners.toSorted((a, b) => b.count - a.count || `${a.project}/${a.owner}`.localeCompare(`${b.project}/${b.owner}`))
  return {
    ...totalOf(sums),
    byKind: (Object.keys(machineKinds) as MachineKind[])
      .map((kind) => ({ kind, ...totalOf(sums.filter((one) => one.kind === kind)) }))
      .filter(({ count }) => count > 0),
    byOwner: byCost(ordered, ({ perHour }) => perHour).slice(0, mostOwners),
  }
}

const sumCosts = (store: Store, project: string | null): Promise<Costs> =>
  store.read(async (session) => {
    const sums = await machineSums(session, project)
    const priced = sums.filter(({ leased, currency }) => leased && currency !== null)
    const count = Math.max(await countLiveLeases(session, project), countOf(priced))
    const total = runningOf(sums.filter(({ running }) => running))
    const orphans = await orphanSums(session, project)
    const dismissed = orphans.filter((sum) => sum.dismissed)
    return {
      leases: { count, unknown: count - countOf(priced), perHour: sumByCurrency(priced) },
      orphans: totalOf(orphans.filter((sum) => !sum.dismissed)),
      ...(dismissed.length > 0 && { dismissedOrphans: totalOf(dismissed) }),
      running: { ...total, byOwner: await withOwnerNames(session, total.byOwner) },
    }
  })

/** Dashboards and scrapes ask often, and the sums read every running machine. Large totals are therefore reused. */
const reuse = { fromCount: 5000, forMs: 30_000 }
const recent = new WeakMap<Store, Map<string | null, { costs: Costs; until: number }>>()

export const readCosts = async ({ store }: EngineContext, actor: Actor): Promise<Costs> => {
  requireFull(actor)
  const known = recent.get(store)?.get(actor.project)
  if (known && known.until > steadyNow()) return known.costs
  const costs = await sumCosts(store, actor.project)
  if (Math.max(costs.leases.count, costs.running.count) >= reuse.fromCount)
    recent.set(store, new Map(recent.get(store)).set(actor.project, { costs, until: steadyNow() + reuse.forMs }))
  return costs
}

/** The total of the machines that `listMachines` shows for this filter, on all pages. */
export const sumMachines = async (
  context: EngineContext,
  actor: Actor,
  filter: MachineMatch & { project?: string },
): Promise<CostTotal> => {
  requireFull(actor)
  return context.store.read(async (session) => {
    const project = await requireKnown(context, session, actor, { project: filter.project })
    return totalOf(await matchingSums(session, project, filter))
  })
}

const dayMs = 86_400_000
const mostDays = 366

export interface UsageInput {
  project?: string
  owner?: string
  /** UTC dates or months; `to` is excluded. Default: this month. */
  from?: string
  to?: string
  per?: 'day'
  /** The key of a lease label. */
  by?: string
}

const dateOf = (name: string, text: string): number => {
  const ms = /^\d{4}-\d\d(?:-\d\d)?$/.test(text) ? Date.parse(text) : Number.NaN
  if (Number.isNaN(ms) || !iso(ms).startsWith(text))
    throw new LeaseholdError('bad_request', `${name}: "${text}" is not a date; use YYYY-MM-DD or YYYY-MM`)
  return ms
}

/** @throws LeaseholdError forbidden, bad_request, not_found */
export const readUsage = async (context: EngineContext, actor: Actor, input: UsageInput): Promise<UsageView> => {
  requireFull(actor)
  const now = await context.store.now()
  const from = input.from === undefined ? monthStart(now) : dateOf('from', input.from)
  const asked = input.to === undefined ? Infinity : dateOf('to', input.to)
  if (asked <= from || now < from)
    throw new LeaseholdError('bad_request', `from: ${iso(from).slice(0, 10)} is not before the end of the period; choose an earlier start`)
  const to = Math.min(asked, now)
  const { owner, project, per, by } = input
  const days = per === 'day' ? Math.max(1, Math.ceil((to - from) / dayMs)) : 1
  if (days > mostDays) throw new LeaseholdError('bad_request', `per: usage by day covers at most ${mostDays} days; choose a shorter period`)
  const bounds = [...Array.from({ length: days }, (_, day) => from + day * dayMs), to]
  return context.store.read(async (session) => {
    const times = await machineTimes(session, await requireKnown(context, session, actor, { project }), bounds, by)
    const owners = owner === undefined ? null : await listOwnersCalled(session, owner)
    const rows = usageRows(times, per, by).filter((row) => owners === null || owners.includes(row.owner ?? ''))
    return { from: iso(from), to: iso(to), rows: await withOwnerNames(session, rows) }
  })
}

/** A mistyped owner must not look like one without machines. */
export const ownerWarnings = async (
  { store }: EngineContext,
  actor: Actor,
  { owner, project }: Pick<UsageInput, 'owner' | 'project'>,
  found: readonly unknown[],
): Promise<{ warnings?: string[] }> => {
  if (owner === undefined || owner.startsWith('fleet:') || found.length > 0) return {}
  const problem = await store.read((session) => unknownOwner(session, actor, listedProject(actor, project), owner))
  return problem === null ? {} : { warnings: [problem] }
}
