/** The hourly price of a placement: the cloud's list price, or else the backend's price table. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { currencyPattern, isPrice, tablePrice } from '../../model/cost.ts'
import type { Placement } from '../../model/provision/machine.ts'
import type { Price } from '../../model/wire/index.ts'
import type { Config } from '../../providers/contract.ts'
import type { BackendRow } from '../../store/backends.ts'
import type { EngineContext } from '../context.ts'

const deadlineMs = 20_000
/** How long an answer of a price API is reused, and how long a failed lookup waits for its retry. */
export const cacheMs = 3_600_000

export type PriceAnswer = Price | null | 'failed'

const lookUp = async (context: EngineContext, backend: BackendRow, placement: Placement, signal: AbortSignal): Promise<PriceAnswer> => {
  const provider = context.providers.get(backend.provider)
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
    context.log.warn({ project: backend.project, backend: backend.name, error: errorText(error) }, "could not read the cloud's price")
    return 'failed'
  }
}

/** @param retryMs how long a failure is reused @returns a function that looks prices up, with a cache of its own */
export const priceLookup = (
  context: EngineContext,
  signal: AbortSignal,
  retryMs = cacheMs,
): ((backend: BackendRow, placement: Placement, now: number) => Promise<PriceAnswer>) => {
  const cache = new Map<string, { answer: Promise<PriceAnswer>; until: number }>()
  return async (backend, placement, now) => {
    for (const [key, { until }] of cache) if (until <= now) cache.delete(key)
    const key = JSON.stringify([backend.provider, backend.config, placement])
    const known = cache.get(key) ?? { answer: lookUp(context, backend, placement, signal), until: now + cacheMs }
    cache.set(key, known)
    const answer = await known.answer
    if (answer === 'failed') known.until = Math.min(known.until, now + retryMs)
    if (answer !== null && answer !== 'failed') return answer
    return tablePrice(JSON.parse(backend.config) as Config, placement.choice) ?? answer
  }
}
