/** Admits a new lease under its project's monthly cap. */
import { unlessAborted } from '../../lib/deadline.ts'
import { capRefusal, monthlyCapOf, monthStart, toMicros } from '../../model/cost.ts'
import { excessRefusal, findExcess, fullCostOf, type NewLease } from '../../model/lease/cap.ts'
import type { LeaseholdError } from '../../model/errors.ts'
import type { Config } from '../../providers/contract.ts'
import { committedCost } from '../../store/committed.ts'
import type { ProjectRow } from '../../store/projects.ts'
import type { Tx } from '../../store/store.ts'
import { priceLookup, type PriceAnswer } from '../backends/prices.ts'
import { providerOf, type EngineContext } from '../context.ts'
import type { Place } from '../provision/placeholder.ts'
import { alertOnce, spending } from './caps.ts'

const quoteMs = 2000
/** Until the retry of a failed lookup, new leases count as nothing. */
const retryMs = 60_000
const lookups = new WeakMap<EngineContext, ReturnType<typeof priceLookup>>()

/** The price of the first placement; `failed` if it cannot be read in time. A slow lookup continues, and serves later creates. */
export const quoteFor = async (context: EngineContext, { backend, machine, location }: Place): Promise<PriceAnswer> => {
  const provider = providerOf(context, backend.provider)
  const [placement] = provider.placements?.(machine, JSON.parse(backend.config) as Config, []) ?? [{ location, choice: {} }]
  if (!placement) return null
  const lookUp = lookups.get(context) ?? priceLookup(context, new AbortController().signal, retryMs)
  lookups.set(context, lookUp)
  const lookup = lookUp(backend, placement, await context.store.now())
  return unlessAborted(lookup, AbortSignal.timeout(quoteMs)).catch(() => 'failed' as const)
}

/**
 * Adds the lease to the project's committed cost, or returns why it does not fit.
 * @param project locked against other creates
 */
export const admitUnderCap = async (
  tx: Tx,
  project: ProjectRow,
  quote: PriceAnswer,
  ttlSeconds: number,
): Promise<LeaseholdError | null> => {
  const cap = monthlyCapOf(project, tx.now)
  if (cap === null) return null
  const { name } = project
  const reached = capRefusal(name, project, tx.now)
  if (reached) return reached
  const hourlyMicros = quote !== 'failed' && quote?.currency === cap.currency ? toMicros(quote.perHour) : 0
  // A lease that is known to add nothing needs no room.
  if (quote !== 'failed' && hourlyMicros === 0) return null
  const lease: NewLease = { hourlyMicros, startsAt: tx.now, ttlSeconds }
  const update = tx.db.updateTable('projects').where('name', '=', name)

  const bound = (project.committed_micros ?? Infinity) + fullCostOf(lease)
  if (toMicros(cap.spent) + bound <= toMicros(cap.amount)) {
    await update.set({ committed_micros: bound }).execute()
    return null
  }

  // The bound still includes released leases, and does not tell the months apart.
  const spent = await spending(tx, name, cap.currency, tx.now)
  const nextStart = monthStart(tx.now, 1)
  const thisMonth = await committedCost(tx, name, cap.currency, [tx.now, nextStart])
  const nextMonth = await committedCost(tx, name, cap.currency, [nextStart, monthStart(tx.now, 2)])
  const months = [
    { startsAt: monthStart(tx.now), spentMicros: spent.spent_micros, committedMicros: thisMonth },
    { startsAt: nextStart, spentMicros: 0, committedMicros: nextMonth },
  ]
  const excess = findExcess(toMicros(cap.amount), months, lease)
  if (excess) return excessRefusal(name, cap, excess)
  await update.set({ ...spent, committed_micros: thisMonth + nextMonth + fullCostOf(lease) }).execute()
  await alertOnce(tx, { ...project, ...spent }, tx.now)
  return null
}
