/** The ways in which a local connection reaches a port of a box. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Dialer } from '../../lib/remote/transport.ts'
import type { Connection } from '../connection.ts'
import type { Reporter } from '../context.ts'
import { BoxError, hasCode } from '../errors.ts'
import { isProcessBox } from '../transport.ts'
import { findRelay, nothingListens, type StartedRelay, startRelay } from './forward.ts'

/** Resolves when the connection has ended. */
export type Carry = (port: number, socket: Socket) => Promise<void>

/** Each direction ends separately. @throws if the far side fails */
const bridge = async (socket: Socket, far: Duplex): Promise<void> => {
  const closed = once(far, 'close')
  const leave = (): void => void ((socket.readableEnded && socket.writableFinished) || far.destroy())
  socket.on('close', leave).pipe(far).pipe(socket)
  if (socket.destroyed) leave()
  await closed
  socket.destroySoon()
}

const carryLocally: Carry = async (port, socket) => {
  const server = connect({ host: 'localhost', port, allowHalfOpen: true, noDelay: true })
  await once(server, 'connect')
  await bridge(socket, server)
}

/** Shares one result among its callers, until it fails or is dropped. */
const shared = <T>(load: () => Promise<T>) => {
  let current: Promise<T> | null = null
  const drop = (stale: Promise<T>): void => void (current === stale && (current = null))
  const get = (): Promise<T> => {
    const loading = current ?? load()
    current = loading
    loading.catch(() => drop(loading))
    return loading
  }
  return { get, drop }
}

const replacing = 'the connection to the box was lost or stopped answering; reconnecting'

/** An unused shared connection closes and an access token expires, so the login is checked again after this time. */
const loginMs = 60_000
/** More scripts that start at once would slow each other until they look unanswered. */
const startingAtOnce = 8
const startMs = 5000

/** The connection of a spare relay may have died in silence while it waited. */
const spareAnswerMs = 1000

/** Keeps one relay started, so that a new connection need not wait for a script. @param otherwise carries those that it cannot take */
export const withSpareRelay = (start: () => StartedRelay, otherwise: Carry): Carry => {
  let spare: StartedRelay | undefined = start()
  return async (port, socket) => {
    if (spare?.state === 'ended') spare = start()
    if (spare?.state !== 'running') return otherwise(port, socket)
    const relay = spare
    spare = undefined
    const timer = setTimeout(() => relay.cancel(), spareAnswerMs)
    let isAccepted = false
    try {
      await relay.carry(port, socket, () => {
        clearTimeout(timer)
        isAccepted = true
        spare = start()
      })
    } catch (error) {
      if (isAccepted) throw error
      clearTimeout(timer)
      spare = start()
      await otherwise(port, socket)
    }
  }
}

const carryByScript = async (connection: Connection, reporter: Reporter, signal: AbortSignal): Promise<Carry> => {
  const relay = await findRelay(connection.shell(signal))
  if (relay === null)
    throw new BoxError(
      'tunnel_failed',
      `cannot forward ports of this ${connection.lease.provider} box: it needs perl, or else tee, wc and cat with bash or BusyBox nc. Use an image that has them`,
    )
  let checkedAt = performance.now()
  const login = shared(() => connection.reconnect(signal).then(() => void (checkedAt = performance.now())))
  const checkLogin = async (): Promise<void> => {
    const checking = login.get()
    await checking
    login.drop(checking)
  }
  const lanes = Array.from({ length: startingAtOnce }, () => Promise.resolve())
  const start = (limitMs?: number): StartedRelay => startRelay({ ...connection.shell(signal), startMs: limitMs }, relay)
  const carryByNewRelay: Carry = async (port, socket) => {
    const started = Promise.withResolvers<void>()
    const turn = lanes.shift()
    lanes.push(started.promise)
    const attempt = (limitMs?: number): Promise<void> => start(limitMs).carry(port, socket, started.resolve)
    try {
      await turn
      if (performance.now() - checkedAt > loginMs) await checkLogin()
      const before = checkedAt
      await attempt(startMs).catch(async (error: unknown) => {
        if (!hasCode(error, 'box_unreachable')) throw error
        if (checkedAt === before) {
          reporter.warn(replacing)
          checkedAt = -Infinity
        }
        if (checkedAt === -Infinity) await checkLogin()
        await attempt()
      })
    } finally {
      started.resolve()
    }
  }
  return withSpareRelay(() => start(startMs), carryByNewRelay)
}

/** Uses the transport's own forwarding where the box allows it. */
export const openCarrier = async (connection: Connection, reporter: Reporter, signal: AbortSignal): Promise<Carry> => {
  if (isProcessBox(connection.access)) return carryLocally
  const byScript = shared(() => carryByScript(connection, reporter, signal))
  const byDialer = shared(async (): Promise<Dialer | null> => {
    // The box may have a new address.
    const dialer = await connection.dialer(signal).catch(() => connection.reconnect(signal).then(() => connection.dialer(signal)))
    if (dialer === null) return null
    const [opened, close] = [byDialer.get(), (): void => dialer.close()]
    signal.addEventListener('abort', close)
    if (signal.aborted) close()
    void dialer.closed.then(() => {
      signal.removeEventListener('abort', close)
      byDialer.drop(opened)
      if (signal.aborted) return
      reporter.warn(replacing)
      void byDialer.get()
    })
    return dialer
  })
  if ((await byDialer.get()) === null) return byScript.get()
  return async (port, socket) => {
    let far = await (await byDialer.get())?.dial(port)
    // Nothing was sent yet, so the client need not notice.
    if (far === 'closed') far = await (await byDialer.get())?.dial(port)
    if (far === undefined || far === 'prohibited') return (await byScript.get())(port, socket)
    if (far === 'refused') throw nothingListens()
    if (far === 'closed') throw new BoxError('connection_lost', 'the connection to the box was lost')
    await bridge(socket, far)
  }
}
