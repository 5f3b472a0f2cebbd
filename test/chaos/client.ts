/** A client for replicas that die, stall and hang: each request has a short timeout, and is then retried on another replica. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Chance } from '../simulation/engine/random.ts'
import type { Answer } from '../support/coordinator.ts'

export interface Caller {
  /** Tries replicas in turn until one gives a final response. @returns null if the run ended without one */
  call<T>(method: string, path: string, body?: unknown): Promise<Answer<T> | null>
}

/** Statuses that are retried: unavailable, unreachable, busy or temporarily full. */
const passing = new Set([429, 500, 502, 503, 504])
const patienceMs = 4_000
/** How long an unresponsive replica is avoided. */
const avoidMs = 10_000

export interface Callers {
  urls: readonly string[]
  token: string
  chance: Chance
  /** True once no more requests should be sent. */
  over: () => boolean
  /** Called for each response that is retried. */
  passedOver: (status: number, what: string, body: unknown) => void
}

const askOnce = async <T>(url: string, token: string, method: string, path: string, body: unknown): Promise<Answer<T>> => {
  const response = await fetch(`${url}${path}`, {
    method,
    headers: { authorization: `Bearer ${token}`, ...(body === undefined ? {} : { 'content-type': 'application/json' }) },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    signal: AbortSignal.timeout(patienceMs),
  })
  return { status: response.status, body: (await response.json()) as T }
}

export const createCaller = ({ urls, token, chance, over, passedOver }: Callers): Caller => {
  const avoided = new Map<string, number>()
  const choose = (): string => {
    const likely = urls.filter((url) => (avoided.get(url) ?? 0) < performance.now())
    return chance.of(likely.length > 0 ? likely : urls)
  }
  return {
    async call<T>(method: string, path: string, body?: unknown) {
      for (;;) {
        const url = choose()
        try {
          const answer = await askOnce<T>(url, token, method, path, body)
          if (!passing.has(answer.status)) return answer
          passedOver(answer.status, `${method} ${path}`, answer.body)
        } catch (error) {
          // The replica died, stalled or was cut off. The outcome is unknown, so the request is repeated.
          if ((error as Error).name === 'TimeoutError') avoided.set(url, performance.now() + avoidMs)
        }
        if (over()) return null
        await sleep(30 + chance.pick(100))
      }
    },
  }
}
