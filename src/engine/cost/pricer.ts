/** Prices attempts in the background. No create or deletion waits for it. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { giveWay } from '../../lib/turns.ts'
import { currencyPattern, isPrice, tablePrice } from '../../model/cost.ts'
import type { Placement } from '../../model/machine.ts'
import type { Price } from '../../model/wire/index.ts'
import type { Config } from '../../providers/contract.ts'
import { findBackend, type BackendRow } from '../../store/backends.ts'
import { attemptsToPrice, savePrice, type Unpriced } from '../../store/costs.ts'
import { isSkipped, type EngineContext } from '../context.ts'
import { periodic, type Periodic } from '../periodic.ts'
import { refreshSpending } from './caps.ts'

const everyMs = 2000
const pageSize = 500
const mostPages = 20
const deadlineMs = 20_000
/** How long an answer of a price API is reused, and how long a failed lookup waits for its retry. */
const cacheMs = 3_600_000

type Answer = Price | null | 'failed'

export interface Pricer extends Periodic {
  run(): Promise<void>
}

export const createPricer = (context: EngineContext): Pricer => {
  const { store, providers, log } = context
  const task = periodic({
    everyMs,
    overlap: 'skip',
    work: () => run(),
    onError(error) {
      if (!signal.aborted) log.debug({ error: errorText(error) }, 'could not update prices; retrying')
    },
  })
  const { signal } = task
  const cache = new Map<string, { answer: Answer; until: number }>()

  const lookUp = async (backend: BackendRow, placement: Placement): Promise<Answer> => {
    const provider = providers.get(backend.provider)
    if (!provider?.price) return null
    try {
      const price = await withDeadline('reading a price', deadlineMs, signal, async (inner) =>
        provider.price?.(placement, JSON.parse(backend.config) as Config, { signal: inner }),
      )
      if (!price) return null
      if (!isPrice(price.perHour) || !currencyPattern.test(price.currency)) throw new Error('the answer is not a price')
      return { ...price, source: 'cloud' }
    } catch (error) {
      signal.throwIfAborted()
      log.warn({ project: backend.project, backend: backend.name, error: errorText(error) }, "could not read the cloud's price")
      return 'failed'
    }
  }

  /** A machine on a dedicated host has no price of its own: the host is billed. */
  const priceOf = async (attempt: Unpriced, now: number): Promise<Answer> => {
    const backend = await store.read((session) => findBackend(session, attempt.project, attempt.backend))
    if (!backend || attempt.rejection !== null || attempt.host !== null) return null
    const placement = { location: attempt.location, choice: JSON.parse(attempt.choice ?? '{}') as Placement['choice'] }
    const key = JSON.stringify([backend.provider, backend.config, placement])
    const known = cache.get(key) ?? { answer: await lookUp(backend, placement), until: now + cacheMs }
    cache.set(key, known)
    if (known.answer !== null && known.answer !== 'failed') return known.answer
    return tablePrice(JSON.parse(backend.config) as Config, placement.choice) ?? known.answer
  }

  const run = async (): Promise<void> => {
    const now = await store.now()
    for (const [key, { until }] of cache) if (until <= now) cache.delete(key)
    for (let page = 0; page < mostPages && !signal.aborted; page++) {
      const due = await store.read((session) => attemptsToPrice(session, now, pageSize))
      for (const alike of Map.groupBy(due, ({ id: _id, ...rest }) => JSON.stringify(rest)).values()) {
        if (isSkipped(context, alike[0] as Unpriced)) continue
        const answer = await priceOf(alike[0] as Unpriced, now)
        const ids = alike.map(({ id }) => id)
        await store.write((tx) => (answer === 'failed' ? savePrice(tx, ids, null, now + cacheMs) : savePrice(tx, ids, answer, null)))
      }
      if (due.length < pageSize) break
      await giveWay()
    }
    await refreshSpending(store, now)
  }
  return { ...task, run }
}
