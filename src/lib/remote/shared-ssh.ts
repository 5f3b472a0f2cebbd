/**
 * One OpenSSH connection for all the sessions with a box. Its control socket is in the lease's private folder, which only this user can
 * enter. ssh runs in that folder, because it expands `%` and `$` in a path and limits a socket's length.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { hex } from '../ids.ts'
import { type Channel, passedSignals, type TransportOptions } from './transport.ts'

export interface SshCall {
  folder: string
  /** From `socketName`. */
  socket: string
  /** The options and the destination. */
  args: string[]
  /** The shell text that a login runs. Default: `true`. If it fails, so does the login. */
  loginScript?: string
  env?: TransportOptions['env']
}

/** How long an unused connection stays open. */
const sharedSeconds = 120

/** A jump host's client stays in this process group. It leaves ignored signals ignored, so Ctrl-C does not drop the connection. */
const shielded = `trap '' ${passedSignals.map((signal) => signal.slice(3)).join(' ')}; exec ssh "$@"`

/** @param identity everything that a login verifies, so that a connection is never reused for another address or host key */
export const socketName = (...identity: unknown[]): string =>
  `control-${createHash('sha256').update(JSON.stringify(identity)).digest('hex').slice(0, 12)}`

const control = (socket: string, request: string): string[] => ['-F', '/dev/null', '-S', socket, '-O', request, 'box']

/**
 * What ssh logs when it cannot hand a session to the shared connection, which starts nothing before it has the request and all three
 * descriptors. On macOS, a request that nearly fills the socket's buffer leaves no room for them.
 */
const notHandedOver = 'mux_client_request_session: (send fds failed|write packet)'

/**
 * `$0`: a file for the messages of ssh, which are shown only if it fails. When sshd allows the shared connection no more sessions, ssh logs
 * in by itself, and sshd drops or delays some of many simultaneous logins. Such a login has read no input and started nothing, so it is
 * repeated: briefly in any case, and for longer while the shared connection's refusal shows that the box is alive.
 * A session that never reached the shared connection is repeated on a connection of its own.
 * Descriptor 3 closes when this program is done with the session or is killed, which ends the whole process group.
 */
const sessionScript = `{ read -r _ <&3; rm -f "$0"; kill -TERM 0; } > /dev/null 2>&1 &
exec 3<&-
logged() { grep -Eqs "$1" "$0"; }
for pause in 0 0 1 1 2 3 5 10 20 20 none; do
  ssh -E "$0" "$@"
  status=$?
  [ $status = 255 ] && [ $pause != none ] || break
  if logged '^${notHandedOver}'; then
    set -- -oControlPath=none "$@"
  elif logged 'session request failed'; then
    logged 'kex_exchange_identification|during banner exchange' || break
  else
    [ $pause -lt 5 ] && logged kex_exchange_identification || break
  fi
  : > "$0"
  sleep "$pause.$(($$ % 10))"
done
[ $status != 255 ] || cat "$0" >&2
exit $status`

/**
 * Runs shell text on the shared connection, or on its own if there is none. The client leaves this process group, because the client of a
 * shared connection exits on SIGINT, SIGTERM and SIGHUP even if they were ignored.
 */
export const sshSession = ({ folder, socket, args, env }: SshCall, script: string, tty = false): Channel & { child: ChildProcess } => {
  // Setting the terminal's mode stops a background job until it is in the foreground, which the client can no longer do.
  if (tty) process.stdin.setRawMode(true).setRawMode(false)
  const words = ['-oControlMaster=no', `-oControlPath=${socket}`, tty ? '-tt' : '-T', ...args, script]
  const child = spawn('/bin/sh', ['-c', sessionScript, `session-${hex(6)}.log`, ...words], {
    cwd: folder,
    env,
    stdio: [tty ? 'inherit' : 'pipe', 'pipe', 'pipe', 'pipe'],
    detached: true,
  })
  const { stdin, stdout, stderr, pid } = child
  const resize = (): void => void (pid && process.kill(-pid, 'SIGWINCH'))
  const end = (): void => {
    process.off('SIGWINCH', resize)
    child.stdio[3]?.destroy()
  }
  if (tty) process.on('SIGWINCH', resize)
  child.on('exit', end)
  return {
    child,
    stdin,
    stdout: stdout as Readable,
    stderr,
    closed: once(child, 'close').then(
      ([code]) => (code === 255 ? null : (code as number | null)),
      () => null,
    ),
    close: () => {
      end()
      // The shared connection holds the other ends until the remote processes have exited.
      for (const stream of [stdin, stdout, stderr]) stream?.destroy()
    },
  }
}

const attempt = async (
  { folder, args, env, loginScript = 'true' }: SshCall,
  options: string[],
  signal: AbortSignal,
): Promise<string | null> => {
  const child = spawn('/bin/sh', ['-c', shielded, 'ssh', ...options, '-T', ...args, loginScript], {
    cwd: folder,
    env,
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  let errors = ''
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (errors += text))
  try {
    const [code] = (await once(child, 'exit', { signal })) as [number | null]
    if (code === 0) return null
    if (child.stderr?.readable) await once(child.stderr, 'end', { signal })
    return errors.replaceAll('\r', '').trim()
  } finally {
    child.kill('SIGKILL')
    child.stderr.destroy()
  }
}

/** Whether a connection from an earlier login is open. Only a session shows that it still works. */
export const isShared = async ({ folder, socket, env }: SshCall): Promise<boolean> =>
  existsSync(join(folder, socket)) &&
  once(spawn('ssh', control(socket, 'check'), { cwd: folder, env, stdio: 'ignore' }), 'exit').then(
    ([code]) => code === 0,
    () => false,
  )

/** Logs in and leaves the connection open. @returns null, or the messages of ssh */
export const sshLogin = async (call: SshCall, signal: AbortSignal, idleSeconds = sharedSeconds): Promise<string | null> => {
  const share = ['-oControlMaster=auto', `-oControlPath=${call.socket}`, `-oControlPersist=${idleSeconds}`]
  const errors = await attempt(call, share, signal)
  if (errors === null) return null
  // A shared connection discards a jump host's messages, and needs a file system that supports sockets.
  const hasNoSocket = /mux listener|unix_listener/.test(errors)
  const mayWorkAlone = new RegExp(`^$|UNKNOWN port|kex_exchange_identification|${notHandedOver}`).test(errors)
  if (!hasNoSocket && !mayWorkAlone) return errors
  const alone = await attempt(call, ['-oControlPath=none'], signal)
  if (alone === null && !hasNoSocket) await attempt(call, share, signal)
  return alone
}

/** Ends the connections of a lease. `stop` lets their sessions finish first, and `exit` does not. */
export const closeShared = (folder: string, how: 'exit' | 'stop'): void => {
  const sockets = (existsSync(folder) ? readdirSync(folder) : []).filter((name) => /^control-\w+$/.test(name))
  for (const name of sockets) {
    spawnSync('ssh', control(name, how), { cwd: folder, stdio: 'ignore', timeout: 5000 })
    // A killed ssh leaves its socket behind.
    rmSync(join(folder, name), { force: true })
  }
}
