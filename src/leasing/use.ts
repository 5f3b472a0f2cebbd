/** A box while it is in use: its lock, its heartbeats, its connection, and the calls that are under way. */
import { CommandError } from '../box/command.ts'
import { type Connection, connectUnchecked } from '../box/connection.ts'
import { BoxError, hasCode } from '../box/errors.ts'
import type { ConnectOptions } from '../box/login.ts'
import { ApiError } from '../client/errors.ts'
import { beat, keepBeating } from '../client/heartbeat.ts'
import { patiently } from '../client/index.ts'
import { hasEnded } from '../client/leases.ts'
import { unlessAborted } from '../lib/deadline.ts'
import type { RenewedLease } from './direct/types.ts'
import { type Holder, markInUse } from './holder.ts'
import { startIfStopped } from './stopped.ts'

export interface UseOptions extends Omit<ConnectOptions, 'isNew'> {
  /**
   * `command`: the box is busy throughout. `session`: it is busy only during calls, because a busy direct box gets a long grace period.
   * `reader`: the lease is not renewed, and the box does not count as in use.
   */
  as: 'command' | 'session' | 'reader'
  /** Claims an existing lease for the caller's repository. */
  claim?: 'use' | 'reclaim'
  /** Sent with the first renewal of an existing lease. */
  renewal?: { idleTimeoutSeconds?: number; expectedProvider?: string }
  /** Called once the lease is the caller's to use, before the login. */
  onTaken?: (lease: RenewedLease) => void
}

/** The part of a handle that a use keeps current. */
export interface LeaseState {
  /** As last read or renewed. */
  lease: RenewedLease
  /** `reused`: found by its reuse name, and renewed. `attached`: found by its id or slug, and not yet changed. */
  readonly origin: 'created' | 'reused' | 'attached'
  /** The last heartbeat or read failed, so the lease may have expired. */
  isUnrenewed: boolean
  /** A heartbeat found that the coordinator has no record of the lease, as after a restore. */
  isUnknown?: true
}

export interface BoxUse {
  /** It may be left from an earlier command, so the first step goes through its `check` or `retrying`. */
  connection: Connection
  /** Aborts with `lease_ended` when a heartbeat finds that, or with the reason of `end`. */
  ended: AbortSignal
  /**
   * Runs one call, and never repeats it. If the box does not answer, the error says whether it is dead or its lease has ended.
   * @param work its signal also aborts with `ended`
   */
  call<T>(signal: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T>
  /** Aborts the calls, waits for them, and stops the heartbeats. */
  end(reason?: BoxError): Promise<void>
}

/** An attached lease could not be claimed, started or renewed, so the caller must leave it as it is. */
export interface Refused {
  kind: 'refused'
  error: unknown
}

export type Acquired = { kind: 'acquired'; use: BoxUse } | Refused

/** After this time without a call, a shared SSH connection may have closed, or an access token expired. */
const staleMs = 100_000
/** How long the session that was opened ahead for the next command is kept. It keeps the process alive. */
const spareMs = 5000

/** In direct mode, one write of the box's labels also claims it and marks it as busy, because clouds limit such writes. */
const renew = async ({ client, direct }: Holder, lease: RenewedLease, options: UseOptions): Promise<RenewedLease> => {
  const { claim, renewal = {}, signal } = options
  if (direct) return direct.touch(lease.id, { ...renewal, isEntering: true, ...(claim && { intent: claim, state: 'running' }) })
  return beat(client, lease.id, renewal, { ...patiently, signal })
}

const explained = async (connection: Connection, error: unknown): Promise<unknown> => {
  if (!hasCode(error, 'connection_lost', 'box_unreachable', 'login_failed', 'sync_failed') || error instanceof CommandError) return error
  const { condition, why } = await connection.checkBox()
  return why === null ? error : new BoxError(condition === 'dead' ? 'box_dead' : 'lease_ended', why)
}

const callsOn = (connection: Connection, ended: AbortSignal, onEnd: (why: string) => void): BoxUse['call'] => {
  const goesStale = connection.access.kind === 'ssh' || connection.access.kind === 'exec'
  let answeredAt = Date.now()
  let reconnecting: Promise<void> | null = null
  const reconnect = async (): Promise<void> => {
    try {
      await connection.reconnect(ended)
      answeredAt = Date.now()
    } catch (error) {
      // The coordinator has no address for an ended lease.
      if (error instanceof ApiError && error.code === 'lease_not_ready') onEnd(error.answer.message)
      throw error
    } finally {
      reconnecting = null
    }
  }
  return async (given, work) => {
    const signal = AbortSignal.any(given ? [given, ended] : [ended])
    try {
      signal.throwIfAborted()
      if (goesStale && Date.now() - answeredAt > staleMs) reconnecting ??= reconnect()
      if (reconnecting) await unlessAborted(reconnecting, signal)
      const result = await work(signal)
      answeredAt = Date.now()
      return result
    } catch (error) {
      if (hasCode(error, 'connection_lost', 'box_unreachable', 'box_dead', 'kill_failed', 'sync_failed')) answeredAt = 0
      // An abort promises that the command is gone, so it must not hide this failure.
      if (hasCode(error, 'kill_failed')) throw error
      signal.throwIfAborted()
      throw await unlessAborted(explained(connection, error), signal)
    }
  }
}

/** @throws if the lease is the caller's, but its box cannot be entered */
export const startUse = async (holder: Holder, state: LeaseState, options: UseOptions): Promise<Acquired> => {
  const { id, slug } = state.lease
  const isAttached = state.origin === 'attached'
  const ended = new AbortController()
  const calls = new Set<Promise<unknown>>()
  const cleanups: (() => void)[] = []
  const end: BoxUse['end'] = async (reason) => {
    if (reason) ended.abort(reason)
    await Promise.allSettled(calls)
    for (const cleanup of cleanups.splice(0)) cleanup()
  }
  const onEnd = (why: string): void => ended.abort(new BoxError('lease_ended', `lease ${id} (${slug}) has ended: ${why}`, { why }))
  const onRefusal = (why: string, { code }: ApiError): void => {
    if (code === 'not_found' && !holder.direct) state.isUnknown = true
    onEnd(why)
  }
  const onFailure = (error: unknown, lease: RenewedLease): void => {
    state.isUnrenewed = true
    holder.notify({ code: 'heartbeat_failed', lease, error })
  }
  const onRenewal = (lease: RenewedLease): void => {
    state.isUnrenewed = false
    // The answer may have been under way during an extension.
    if (lease.ttlSeconds >= state.lease.ttlSeconds) state.lease = lease
  }
  try {
    // A retained box has no lease left to renew.
    const renews = options.as !== 'reader' && !hasEnded(state.lease)
    if (renews && options.claim && isAttached && !holder.direct) await holder.keeper.use(state.lease, options.claim)
    if (options.as !== 'reader') cleanups.push(await markInUse(holder, id, options.as === 'command' ? 'run' : 'session'))
    if (isAttached) await startIfStopped(holder, state.lease, options)
    if (renews) {
      if (isAttached) state.lease = await renew(holder, state.lease, options)
      const isBusy = (): boolean => options.as === 'command' || calls.size > 0
      cleanups.push(keepBeating(holder.client, state.lease, onRefusal, onFailure, onRenewal, isBusy).stop)
    }
  } catch (error) {
    await end()
    if (isAttached) return { kind: 'refused', error }
    throw error
  }
  try {
    options.onTaken?.(state.lease)
    const signal = AbortSignal.any([options.signal, ended.signal])
    const connecting = connectUnchecked(holder, () => state.lease, { ...options, isNew: !isAttached, signal })
    const connection = await holder.reporter.during('connect', connecting)
    const spare = setTimeout(() => calls.size > 0 || connection.close(), spareMs).unref()
    cleanups.push(() => {
      clearTimeout(spare)
      connection.close()
    })
    const run = callsOn(connection, ended.signal, onEnd)
    const call: BoxUse['call'] = (given, work) => {
      const running = run(given, work)
      calls.add(running)
      return running.finally(() => {
        calls.delete(running)
        spare.refresh()
      })
    }
    return { kind: 'acquired', use: { connection, ended: ended.signal, call, end } }
  } catch (error) {
    await end()
    throw error
  }
}
