/** Runs a command under the wrapper of `marks.ts`, over any connection that carries its streams. */
import { randomBytes } from 'node:crypto'
import type { Readable, Writable } from 'node:stream'
import { markReader, wrapperScript } from './marks.ts'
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

export interface Connection {
  /** For errors, such as "SSH session with HOST" and "over SSH on HOST". */
  name: string
  where: string
  folder: string
  /** Shell text to run before the wrapper. */
  prologue?: string
  open(words: string[]): Promise<Channel>
  /** Runs a second command in the box, without input or output. */
  run(words: string[]): Promise<unknown>
}

/** How long output that looks like the start of a mark is held back. */
const holdMs = 2000

/** Connects once, so a command that may have started is never repeated. @returns the command's exit status */
export const runMarked = async ({ command, tty, passSignals, write, onLost }: Relay<unknown>, connection: Connection): Promise<number> => {
  const tag = randomBytes(12).toString('hex')
  const script = `${connection.prologue ?? ''}${wrapperScript}`
  const channel = await connection.open(['/bin/sh', '-c', script, 'leasehold', tag, connection.folder, ...command])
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
    const pass = (signal: NodeJS.Signals): Promise<unknown> => connection.run(['/bin/sh', '-c', `kill -${signal.slice(3)} -${value}`])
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
  throw new Error(
    state.started
      ? `lost the ${connection.name} before the command reported its exit status; it may still be running, and was not retried`
      : `could not start the command ${connection.where}`,
  )
}
