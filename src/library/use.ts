/** A box while it is open: its heartbeats, its connection, and the calls that are under way. */
import type { Connection } from '../box/connection.ts'
import type { BoxContext } from '../box/context.ts'
import { BoxError, type BoxErrorCode, hasCode } from '../box/errors.ts'
import { keepRenewing } from '../leasing/renew.ts'
import { ApiError } from '../client/errors.ts'
import type { Client } from '../client/index.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { publicError } from './errors.ts'
import type { Holder } from './holder.ts'

export interface Use {
  context: BoxContext
  connection: Connection
  /** Where commands and relative paths start. `sync` changes it. */
  subfolder: string
  /** Set for every command. */
  variables: Record<string, string>
  /**
   * Runs one call on a checked connection, and never repeats it.
   * @param code for a failure that has none
   * @param work its signal also aborts when the box is closed or its lease ends
   */
  call<T>(signal: AbortSignal | undefined, code: BoxErrorCode, work: (signal: AbortSignal) => Promise<T>): Promise<T>
  /** Aborts the calls with this reason, waits for them, and stops the heartbeats. */
  end(reason: BoxError): Promise<void>
}

/** Stops waiting when the signal aborts. The work continues. */
export const unlessAborted = <T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> =>
  new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason as Error)
    if (signal?.aborted) abort()
    signal?.addEventListener('abort', abort)
    void work.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort))
  })

/** After this time without a call, a shared SSH connection may have closed, or an access token expired. */
const staleMs = 100_000
/** How long the session that was opened ahead for the next command is kept. It keeps the process alive. */
const spareMs = 5000

export const startUse = async (holder: Holder, lease: LeaseView, connect: (ended: AbortSignal) => Promise<Connection>): Promise<Use> => {
  const { context, session } = holder
  const ended = new AbortController()
  const calls = new Set<Promise<unknown>>()
  // A direct box that is marked as running gets a 12-hour grace period, so an idle one is marked as ready.
  const marking: Client = {
    ...context.client,
    call: (method, path, options) =>
      context.client.call(method, path, { ...options, body: { state: calls.size > 0 ? 'running' : 'ready' } }),
  }
  const onEnd = (why: string): void => ended.abort(new BoxError('lease_ended', `lease ${lease.id} has ended: ${why}`))
  const heartbeats = keepRenewing(session.direct ? { ...context, client: marking } : context, lease, onEnd)
  const connection = await connect(ended.signal).catch((error: unknown) => {
    heartbeats.stop()
    throw error
  })

  const goesStale = connection.access.kind === 'ssh' || connection.access.kind === 'exec'
  let answeredAt = Date.now()
  let reconnecting: Promise<void> | null = null
  const reconnect = async (): Promise<void> => {
    try {
      await connection.reconnect(ended.signal)
      answeredAt = Date.now()
    } catch (error) {
      // The coordinator has no address for an ended lease.
      if (error instanceof ApiError && error.code === 'lease_not_ready') onEnd(error.answer.message)
      throw error
    } finally {
      reconnecting = null
    }
  }
  const spare = setTimeout(() => connection.close(), spareMs).unref()

  const run: Use['call'] = async (given, code, work) => {
    const signal = AbortSignal.any(given ? [given, ended.signal] : [ended.signal])
    try {
      signal.throwIfAborted()
      if (goesStale && Date.now() - answeredAt > staleMs) reconnecting ??= reconnect()
      if (reconnecting) await unlessAborted(reconnecting, signal)
      const result = await work(signal)
      answeredAt = Date.now()
      return result
    } catch (error) {
      if (hasCode(error, 'connection_lost', 'box_unreachable', 'kill_failed', 'sync_failed')) answeredAt = 0
      // An abort promises that the command is gone, so it must not hide this failure.
      if (!hasCode(error, 'kill_failed')) signal.throwIfAborted()
      throw publicError(error, code)
    } finally {
      spare.refresh()
    }
  }

  return {
    context,
    connection,
    subfolder: '',
    variables: {},
    call(signal, code, work) {
      const call = run(signal, code, work)
      calls.add(call)
      return call.finally(() => calls.delete(call))
    },
    async end(reason) {
      ended.abort(reason)
      await Promise.allSettled(calls)
      heartbeats.stop()
      clearTimeout(spare)
      connection.close()
    },
  }
}
