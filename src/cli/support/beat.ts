import { setTimeout as sleep } from 'node:timers/promises'
import { directAddress } from '../../model/direct/claim-file.ts'
import { hardEnd } from '../../model/clocks.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { ApiError, type Client } from './http.ts'
import { leasePath } from './leases.ts'

/** Seconds between heartbeats: a third of the idle time, from 0.3 to 60 (decisions, Defaults; leases R26). */
export const beatSeconds = (idleTimeoutSeconds: number): number => Math.min(60, Math.max(0.3, idleTimeoutSeconds / 3))

/** After a beat that got no answer, sooner than the next regular one. */
const retrySeconds = 5
const budgetMs = 20_000

/** One heartbeat, within its 20 s. */
export const beat = async (
  client: Client,
  leaseID: string,
  body: { idleTimeoutSeconds?: number; expectedProvider?: string; state?: 'running' } = {},
  signal?: AbortSignal,
): Promise<LeaseView> => {
  const options = { body, deadlineMs: budgetMs, ...(signal ? { signal } : {}) }
  return (await client.call<{ lease: LeaseView }>('POST', `${leasePath(leaseID)}/heartbeat`, options)).body.lease
}

/** A claim that is refused may only be locked, or be put back: the lease has not ended for that. */
const isFinal = ({ status, code }: ApiError): boolean => [403, 404, 409].includes(status) && code !== 'claim_refused'

/**
 * Beats until stopped. `ended` is told once, when the coordinator says that there is nothing to beat for any more; all else is tolerated.
 * @param failing told of the first beat that fails after one that did not, with the lease as it was answered last
 */
export const keepBeating = (
  client: Client,
  lease: LeaseView,
  ended: (why: string) => void,
  failing: (error: unknown, last: LeaseView) => void,
): { stop: () => void } => {
  const controller = new AbortController()
  const { signal } = controller
  const direct = client.url === directAddress
  const end = hardEnd({ createdAt: Date.parse(lease.createdAt), ttlSeconds: lease.ttlSeconds })
  /** Without a coordinator it is a beat that ends a lease at its maximum lifetime, so one comes right then. */
  const pauseMs = (seconds: number): number =>
    direct && Date.now() < end ? Math.min(seconds * 1000, end - Date.now() + 50) : seconds * 1000
  const loop = async (): Promise<void> => {
    let seconds = beatSeconds(lease.idleTimeoutSeconds)
    let last: LeaseView | null = lease
    for (;;) {
      await sleep(pauseMs(seconds), undefined, { signal })
      try {
        last = await beat(client, lease.id, direct ? { state: 'running' } : {}, signal)
        seconds = beatSeconds(last.idleTimeoutSeconds)
      } catch (error) {
        if (signal.aborted) return
        if (error instanceof ApiError && isFinal(error)) return ended(error.message)
        if (last !== null) failing(error, last)
        last = null
        seconds = Math.min(beatSeconds(lease.idleTimeoutSeconds), retrySeconds)
      }
    }
  }
  // The only way out by an error is the stop itself.
  void loop().catch(() => {})
  return { stop: () => controller.abort() }
}
