import { setTimeout as sleep } from 'node:timers/promises'
import { directAddress } from '../model/direct/claim-file.ts'
import { hardEnd } from '../model/lease/clocks.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { ApiError, messageOf } from './errors.ts'
import type { CallOptions, Client } from './index.ts'
import { leasePath } from './leases.ts'

/** Seconds between heartbeats: a third of the idle time, from 0.3 to 60. */
const beatSeconds = (idleTimeoutSeconds: number): number => Math.min(60, Math.max(0.3, idleTimeoutSeconds / 3))

/** After a failed heartbeat: a tenth of the idle timeout, from 0.3 to 5 s. */
const retrySeconds = (idleTimeoutSeconds: number): number => Math.min(5, Math.max(0.3, idleTimeoutSeconds / 10))

/** A quarter of the idle timeout, from 2 to 20 s, so that a heartbeat that hangs is reported and retried before the lease expires. */
const deadlineMs = (idleTimeoutSeconds: number): number => Math.min(20_000, Math.max(2000, idleTimeoutSeconds * 250))

export const beat = async (
  client: Client,
  leaseID: string,
  body: { idleTimeoutSeconds?: number; expectedProvider?: string; state?: 'running' | 'ready' },
  options: CallOptions,
): Promise<LeaseView> =>
  (await client.call<{ lease: LeaseView }>('POST', `${leasePath(leaseID)}/heartbeat`, { ...options, body })).body.lease

export const heartbeatWarning = (error: unknown, last: LeaseView): string =>
  `heartbeat failed, retrying; lease ${last.id} may expire at ${last.expiresAt}: ${messageOf(error)}`

/** A refused claim may only be locked or about to be restored, so it does not mean that the lease has ended. */
const isFinal = ({ status, code }: ApiError): boolean => [403, 404, 409].includes(status) && code !== 'claim_refused'

/**
 * Sends heartbeats until stopped. They do not keep the process alive.
 * @param ended called once, when the coordinator reports that the lease has ended; every other failure is retried
 * @param failing called for the first of consecutive failures, with the lease as it was last renewed
 */
export const keepBeating = (
  client: Client,
  lease: LeaseView,
  ended: (why: string, error: ApiError) => void,
  failing: (error: unknown, last: LeaseView) => void,
  renewed?: (lease: LeaseView) => void,
  isBusy = (): boolean => true,
): { stop: () => void } => {
  const controller = new AbortController()
  const { signal } = controller
  const direct = client.url === directAddress
  const endOf = ({ createdAt, ttlSeconds }: LeaseView): number => hardEnd({ createdAt: Date.parse(createdAt), ttlSeconds })
  let end = endOf(lease)
  /** Without a coordinator, only a heartbeat ends a lease at its maximum lifetime, so one is sent at that moment. */
  const pauseMs = (seconds: number): number =>
    direct && Date.now() < end ? Math.min(seconds * 1000, end - Date.now() + 50) : seconds * 1000
  const loop = async (): Promise<void> => {
    let idle = lease.idleTimeoutSeconds
    let last: LeaseView | null = lease
    for (;;) {
      await sleep(pauseMs(last === null ? retrySeconds(idle) : beatSeconds(idle)), undefined, { signal, ref: false })
      try {
        last = await beat(client, lease.id, direct ? { state: isBusy() ? 'running' : 'ready' } : {}, {
          deadlineMs: deadlineMs(idle),
          signal,
        })
        idle = last.idleTimeoutSeconds
        end = endOf(last)
        renewed?.(last)
      } catch (error) {
        if (signal.aborted) return
        if (error instanceof ApiError && isFinal(error)) return ended(error.message, error)
        if (last !== null) failing(error, last)
        last = null
      }
    }
  }
  // The loop throws only when it is stopped.
  void loop().catch(() => {})
  return { stop: () => controller.abort() }
}
