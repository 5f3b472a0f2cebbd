/** Runs a command under the wrapper of `marks.ts`, over any connection that carries its streams. */
import { randomBytes } from 'node:crypto'
import type { Readable, Writable } from 'node:stream'
import { exportLines, quote } from '../shell-variables.ts'
import { markReader, variablesName, wrapperScript } from './marks.ts'
import { breakPipe, type Output, type Relay } from './relay.ts'

/** One command in a box. */
export interface Channel {
  stdin: Writable | null
  stdout: Readable
  /** Null with a terminal, if the connection then has only one output. */
  stderr: Readable | null
  /** Resolves after both outputs have ended, with the exit status; null if the connection did not report one. */
  closed: Promise<number | null>
  /** Destroying `stdout` does not close the command's output, so it is sent SIGPIPE instead. */
  keepsOutputOpen?: true
  /** Drops the connection. */
  close(): void
}

/** Starts a command in a box, without a terminal. */
export type Open = (words: string[]) => Promise<Channel>

export interface Connection {
  /** For errors, such as "SSH session with HOST" and "over SSH on HOST". */
  name: string
  where: string
  folder: string
  /** Shell text to run before the wrapper. */
  prologue?: string
  /** `open` passes `env` to the command. */
  sendsEnvironment?: true
  open(words: string[], tty: boolean, env?: Record<string, string>): Promise<Channel>
}

/** Runs a short command to its end, or until `signal` aborts. */
export const collect = async (
  channel: Channel,
  input: string,
  signal?: AbortSignal,
): Promise<{ status: number | null; output: string; errors: string }> => {
  const said = { output: '', errors: '' }
  const close = (): void => channel.close()
  channel.stdin?.on('error', () => {}).end(input)
  channel.stdout.setEncoding('utf8').on('data', (text: string) => (said.output += text))
  channel.stderr?.setEncoding('utf8').on('data', (text: string) => (said.errors += text))
  signal?.addEventListener('abort', close)
  const status = await channel.closed
  signal?.removeEventListener('abort', close)
  return { status, ...said }
}

/** @returns the script's stdout. @throws with its stderr unless it exits with 0 */
const runScript = async (connection: Connection, script: string, input = ''): Promise<string> => {
  const { status, output, errors } = await collect(await connection.open(['/bin/sh', '-c', script], false), input)
  if (status !== 0) throw new Error(`cannot enter the box: ${errors.trim() || 'the connection was lost'}`)
  return output
}

const storeScript = (name: string): string => `umask 077
for folder in /dev/shm /tmp; do
  [ -w "$folder" ] && cat > "$folder/${name}" && printf %s "$folder" && exit
done
echo 'neither /dev/shm nor /tmp is writable' >&2
exit 1`

/** Well below the limits of an argument, of a variable and of a request's URL. */
const inlineBytes = 30_000

/** Variables never travel as arguments, which a service may log. They go in the environment, or in a file that the wrapper deletes. */
const startWrapper = async ({ command, variables, tty }: Relay<unknown>, connection: Connection, tag: string): Promise<Channel> => {
  const line = command.map(quote).join(' ')
  const isLong = Buffer.byteLength(line) > inlineBytes
  const setup = `${isLong ? `set -- ${line}` : ':'}\n${exportLines(variables)}`
  const open = (first: string, env?: Record<string, string>): Promise<Channel> => {
    const script = `${connection.prologue ?? ''}${first}${wrapperScript}`
    return connection.open(['/bin/sh', '-c', script, 'leasehold', tag, connection.folder, ...(isLong ? [] : command)], tty, env)
  }
  if (connection.sendsEnvironment && Buffer.byteLength(setup) <= inlineBytes) return open('', { [variablesName]: setup })
  const name = `.leasehold-${randomBytes(12).toString('hex')}`
  const file = `${(await runScript(connection, storeScript(name), setup)).endsWith('/tmp') ? '/tmp' : '/dev/shm'}/${name}`
  return open(`${variablesName}=$(cat ${file}); rm -f ${file}\n`)
}

/** How long output that looks like the start of a mark is held back. */
const holdMs = 2000

/** Connects once, so a command that may have started is never repeated. @returns the command's exit status */
export const runMarked = async (relay: Relay<unknown>, connection: Connection): Promise<number> => {
  const { tty, passSignals, write, onLost } = relay
  const tag = randomBytes(12).toString('hex')
  const channel = await startWrapper(relay, connection, tag)
  relay.mayBeRunning(true)
  const { stdin } = channel
  process.on('exit', () => channel.close())
  if (stdin) process.stdin.on('error', () => stdin.end()).pipe(stdin.on('error', () => {}))
  const state: { started: boolean; status: number | null } = { started: false, status: null }
  let wasKilled = (): boolean => false
  const open = new Set<Output>(['stdout', 'stderr'])
  const finished = (output: Output): void => {
    open.delete(output)
    if (open.size === 0 && state.status !== null && !tty) channel.close()
  }
  const onMark = (output: Output, value: number): void => {
    if (output === 'stderr' || state.started) {
      state.status = value
      return finished(output)
    }
    state.started = true
    const pass = (signal: NodeJS.Signals): Promise<unknown> => runScript(connection, `kill -${signal.slice(3)} -${value}`)
    passSignals(pass)
    if (channel.keepsOutputOpen) wasKilled = breakPipe({ onLost }, pass)
  }
  for (const output of open) {
    const from = channel[output]
    if (!from) continue
    // Output before the first mark comes from the login shell's startup files.
    const onData = (data: Buffer): void => (output === 'stderr' || state.started ? write(output, data, from) : undefined)
    const read = markReader(tag, onData, (value) => onMark(output, value))
    const timer = setTimeout(() => from.isPaused() || read(null), holdMs)
    from.on('data', (chunk: Buffer) => (read(chunk), timer.refresh())).on('end', () => read(null))
  }
  // The connection then closes the command's stdout in the box.
  onLost((output, readerLeft) => {
    if (output !== 'stdout' || !readerLeft) return
    channel.stdout.destroy()
    finished(output)
  })
  const code = await channel.closed
  if (wasKilled()) return 141
  if (state.status !== null) return state.status
  // The marks are lost once the reader of stdout has left.
  if (state.started && code !== null) return code
  // A lost connection may have taken the start mark with it.
  if (code === null)
    throw new Error(`lost the ${connection.name} before the command reported its exit status; it may still be running, and was not retried`)
  relay.mayBeRunning(false)
  throw new Error(`could not start the command ${connection.where}`)
}
