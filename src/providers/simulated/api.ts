/** The cloud as a client sees it: calls may respond late, fail before or after taking effect, or return a wrong result. */
import { setTimeout as pause } from 'node:timers/promises'
import type { Rated } from '../contract.ts'
import type { Cloud } from './cloud.ts'
import { type Call, type Effect, strike } from './faults.ts'
import { permissionOf } from './words.ts'

/** Waits; rejects when the signal ends. */
export type Sleep = (milliseconds: number, signal: AbortSignal) => Promise<void>

export const realSleep: Sleep = async (milliseconds, signal) => {
  await pause(milliseconds, undefined, { signal })
}

/** `interrupted`: the caller aborted or timed out. */
export type Failure =
  | { kind: 'denied'; permission: string }
  | { kind: 'throttled'; retryAfterMs: number | null }
  | { kind: 'failed' }
  | { kind: 'interrupted' }

export class CloudError extends Error {
  readonly failure: Failure

  constructor(failure: Failure, message: string) {
    super(message)
    this.failure = failure
  }
}

/** The throttling information in an error, if any. */
export const ratedBy = (error: unknown): Rated =>
  error instanceof CloudError && error.failure.kind === 'throttled'
    ? { rate: { throttled: true, retryAfterMs: error.failure.retryAfterMs, limit: null, remaining: null, resetMs: null } }
    : {}

export const deniedBy = ({ failure }: CloudError): { denied?: string } => (failure.kind === 'denied' ? { denied: failure.permission } : {})

/** The faults that the operation itself must apply. */
export interface Deed {
  /** The operation takes effect after this delay, even if its caller has left. */
  delayMs: number
  lagMs: number
  lie: Effect | null
}

export interface Client {
  cloud: Cloud
  sleep: Sleep
  /** The client's timeout in ms. */
  patienceMs: number
}

const place = ({ operation, kind, location, page }: Call): string =>
  [operation, kind, location === null ? null : `in ${location}`, page === null ? null : `page ${page}`]
    .filter((one) => one !== null)
    .join(' ')

/** Sends one request. `slow` delays both effect and response, and `hang` gives neither. @throws CloudError */
export const request = async <T>(client: Client, call: Call, signal: AbortSignal, work: (deed: Deed) => T): Promise<T> => {
  const { cloud, sleep, patienceMs } = client
  const wait = async (milliseconds: number): Promise<void> => {
    try {
      await sleep(milliseconds, signal)
    } catch {
      throw new CloudError({ kind: 'interrupted' }, `${place(call)}: the call was aborted before the response arrived`)
    }
  }
  if (signal.aborted) throw new CloudError({ kind: 'interrupted' }, `${place(call)}: the call was aborted before it started`)
  const { hang, slowMs, lagMs, lie, retryAfterMs } = strike(cloud.database, call)
  if (hang !== null) {
    await wait(hang.lengthMs ?? patienceMs)
    throw new CloudError({ kind: 'interrupted' }, `${place(call)}: no response`)
  }
  // A slow read reads late. A slow change is accepted at once and applied late, even without a waiting caller.
  const reads = call.operation === 'list' || call.operation === 'get'
  if (slowMs > 0 && reads) await wait(slowMs)
  if (lie === 'denied') {
    const permission = permissionOf(call.operation, call.kind)
    throw new CloudError({ kind: 'denied', permission }, `${place(call)}: permission ${permission} is missing`)
  }
  if (lie === 'throttle') throw new CloudError({ kind: 'throttled', retryAfterMs }, `${place(call)}: too many requests`)
  // This not-found describes the location, so it proves nothing about the resource.
  if (lie === 'not-found')
    throw new CloudError({ kind: 'failed' }, `${place(call)}: location ${call.location ?? 'of the account'} was not found`)
  if (lie === 'error-before') throw new CloudError({ kind: 'failed' }, `${place(call)}: internal error`)
  const answer = work({ delayMs: reads ? 0 : slowMs, lagMs, lie })
  if (slowMs > 0 && !reads) await wait(slowMs)
  if (lie === 'error-after') throw new CloudError({ kind: 'failed' }, `${place(call)}: internal error`)
  return answer
}
