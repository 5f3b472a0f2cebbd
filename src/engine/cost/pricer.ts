/** Prices attempts in the background, including those that are older than the cost records. No create or deletion waits for this task. */
import { errorText } from '../../lib/redact.ts'
import { giveWay } from '../../lib/turns.ts'
import { placementOf } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { forgetCommitted, isUnderquoted } from '../../store/committed.ts'
import { attemptsToPrice, savePrice, type Unpriced } from '../../store/costs.ts'
import { isSkipped, type EngineContext } from '../context.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'
import { refreshSpending } from './caps.ts'
import { cacheMs, priceLookup, type PriceAnswer } from '../backends/prices.ts'

const everyMs = 2000
const pageSize = 500
const mostPages = 20

export interface Pricer extends Periodic {
  run(): Promise<void>
}

export const createPricer = (context: EngineContext): Pricer => {
  const { store, log } = context
  const task = periodic({
    everyMs,
    overlap: 'skip',
    work: () => run(),
    onError(error) {
      if (!signal.aborted) log.debug({ error: errorText(error) }, 'could not update prices; retrying')
    },
  })
  const { signal } = task
  const lookUp = priceLookup(context, signal)

  /** A machine on a dedicated host has no price of its own: the host is billed. */
  const priceOf = async (attempt: Unpriced, now: number): Promise<PriceAnswer> => {
    const backend = await store.read((session) => findBackend(session, attempt.project, attempt.backend))
    if (!backend || attempt.rejection !== null || attempt.host !== null) return null
    return lookUp(backend, placementOf(attempt), now)
  }

  const run = async (): Promise<void> => {
    const now = await store.now()
    for (let page = 0; page < mostPages && !signal.aborted; page++) {
      const due = await store.read((session) => attemptsToPrice(session, now, pageSize))
      for (const alike of Map.groupBy(due, ({ id: _id, ...rest }) => JSON.stringify(rest)).values()) {
        const first = alike[0] as Unpriced
        if (isSkipped(context, first)) continue
        const answer = await priceOf(first, now)
        const ids = alike.map(({ id }) => id)
        await store.write(async (tx) => {
          if (answer === 'failed') return savePrice(tx, ids, null, now + cacheMs)
          if (answer && (await isUnderquoted(tx, ids, answer))) await forgetCommitted(tx, first.project)
          return savePrice(tx, ids, answer, null)
        })
      }
      if (due.length < pageSize) break
      await giveWay()
    }
    await refreshSpending(store, now)
  }
  return { ...task, run }
}
