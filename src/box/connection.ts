/** The connection to a lease's box that commands, transfers and tunnels share. */
import type { CommandEnd } from '../lib/remote/transport.ts'
import type { Access, LeaseView } from '../model/wire/index.ts'
import { type BoxCheck, checkBox } from './check.ts'
import type { BoxContext } from './context.ts'
import { hasCode } from './errors.ts'
import type { Link } from './link.ts'
import { type ConnectOptions, dropSharedConnection, logIn } from './login.ts'
import { runScript, type Shell } from './script.ts'

export interface Connection extends Pick<Link, 'shell' | 'start' | 'prepareCommand' | 'dialer' | 'close'> {
  readonly lease: LeaseView
  readonly access: Access
  /**
   * Runs a step that is safe to repeat. If the connection is left from an earlier command and does not answer, it is replaced and the step
   * runs again.
   */
  retrying<T>(signal: AbortSignal, step: (shell: Shell) => Promise<T>): Promise<T>
  /** Replaces a connection that is left from an earlier command, unless it answers. */
  check(signal: AbortSignal): Promise<void>
  /** Reads the box's address and token again, logs in if necessary, and checks the connection. */
  reconnect(signal: AbortSignal): Promise<void>
  /** Asks the box, its provider and the lease whether the box is alive. Never rejects. */
  checkBox(end?: CommandEnd): Promise<BoxCheck>
}

/** How long an earlier connection may take to answer before a new one replaces it. */
const reusedMs = 5000

/** Like `connect`, but saves the check: the caller's first step goes through `retrying`. @param latest the lease as last renewed */
export const connectUnchecked = async (context: BoxContext, latest: () => LeaseView, options: ConnectOptions): Promise<Connection> => {
  const lease = latest()
  let link = await logIn(context, lease, options)
  const logInAgain = async (signal: AbortSignal): Promise<void> => {
    link.close()
    link = await logIn(context, lease, { ...options, signal, isNew: false })
  }
  const connection: Connection = {
    get lease() {
      return latest()
    },
    get access() {
      return link.access
    },
    shell: (signal, subfolder) => link.shell(signal, subfolder),
    start: (command) => link.start(command),
    prepareCommand: (need) => link.prepareCommand(need),
    dialer: (signal) => link.dialer(signal),
    close: () => link.close(),
    checkBox: (end) => checkBox(context, link, connection.lease, end),
    async retrying(signal, step) {
      while (link.isUntested) {
        try {
          const result = await step({ ...link.shell(signal), startMs: reusedMs })
          link.isUntested = false
          return result
        } catch (error) {
          if (!hasCode(error, 'box_unreachable')) throw error
          dropSharedConnection(context, lease)
          await logInAgain(signal)
        }
      }
      return step(link.shell(signal))
    },
    check: (signal) =>
      connection.retrying(signal, async (shell) => {
        if (link.isUntested) await runScript({ ...shell, folder: null }, ':')
      }),
    async reconnect(signal) {
      await logInAgain(signal)
      await connection.check(signal)
    },
  }
  return connection
}

/** It keeps no process alive. @throws BoxError box_dead, login_failed, setup_failed */
export const connect = async (context: BoxContext, lease: LeaseView, options: ConnectOptions): Promise<Connection> => {
  const connection = await connectUnchecked(context, () => lease, options)
  await connection.check(options.signal)
  return connection
}
