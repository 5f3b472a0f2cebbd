/** What leases and orphans cost now, and what machines cost in a period. Only stored prices are read. */
import { iso } from '../../lib/iso-time.ts'
import { monthStart, sumByCurrency, usageRows } from '../../model/cost.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { Costs, CostTotal, UsageView } from '../../model/wire/index.ts'
import { leaseSums, machineTimes, orphanSums, type HourlySum } from '../../store/costs.ts'
import type { Store } from '../../store/store.ts'
import { requireFull, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { requireKnown } from '../validate-filters.ts'

const totalOf = (sums: readonly HourlySum[]): CostTotal => ({
  count: sums.reduce((all, { count }) => all + count, 0),
  unknown: sums.find(({ currency }) => currency === null)?.count ?? 0,
  perHour: sumByCurrency(sums),
})

/** Dashboards and scrapes ask often, and the sums take over half a second with 100,000 live leases. Large totals are therefore reused. */
const reuse = { fromLeases: 5000, forMs: 30_000 }
const recent = new WeakMap<Store, Map<string | null, { costs: Costs; until: number }>>()

export const readCosts = async ({ store }: EngineContext, actor: Actor): Promise<Costs> => {
  requireFull(actor)
  const known = recent.get(store)?.get(actor.project)
  if (known && known.until > performance.now()) return known.costs
  const costs = await store.read(async (session) => ({
    leases: totalOf(await leaseSums(session, actor.project)),
    orphans: totalOf(await orphanSums(session, actor.project)),
  }))
  if (costs.leases.count >= reuse.fromLeases)
    recent.set(store, new Map(recent.get(store)).set(actor.project, { costs, until: performance.now() + reuse.forMs }))
  return costs
}

export interface UsageInput {
  project?: string
  owner?: string
  /** UTC dates or months; `to` is excluded. Default: this month. */
  from?: string
  to?: string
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
  const { owner, project } = input
  const times = await context.store.read(async (session) =>
    machineTimes(session, await requireKnown(context, session, actor, { project }), from, to),
  )
  return { from: iso(from), to: iso(to), rows: usageRows(times).filter((row) => owner === undefined || row.owner === owner) }
}
