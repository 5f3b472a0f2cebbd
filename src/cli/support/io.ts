import { homedir } from 'node:os'
import { isatty } from 'node:tty'
import type { Transport } from '../../box/transport.ts'
import type { Surroundings } from '../../leasing/caller.ts'
import { terminalMode } from '../../lib/raw-terminal.ts'
import type { Stdio } from '../../lib/remote/transport.ts'
import type { Access } from '../../model/wire/index.ts'
import { CliError } from './errors.ts'

/** The outside of a command, so that a test can stand in for a terminal. Data goes to `out`, everything said to people to `err`. */
export interface Io extends Surroundings {
  out: (text: string | Buffer) => void
  /** Like `out`, but waits until the text is written, and rejects if that fails. */
  write?: (text: Buffer) => Promise<void>
  err: (text: string) => void
  /** Is stdout a terminal that takes colours? */
  colours: boolean
  /** The width of stdout, if it is a terminal. */
  columns?: number
  /** Is stderr a terminal, where a line may be written over? */
  terminal?: boolean
  /** Wall clock in milliseconds, for ages in tables only. */
  now: () => number
  /** Replaces the provider's way into a box. */
  door?: (access: Access) => Promise<Transport>
  /** The streams of a command in a box. Default: those of this process. */
  stdio?: Stdio
}

const ask = async (question: string): Promise<string> => {
  const { createInterface } = await import('node:readline')
  process.stderr.write(question)
  const lines = createInterface({ input: process.stdin })
  const first = await lines[Symbol.asyncIterator]().next()
  lines.close()
  return first.done === true ? '' : first.value
}

const ignore = (): void => {}

/** The listener keeps a failure from ending the program. It stays after one, because the event follows the callback. */
const write = (text: Buffer): Promise<void> =>
  new Promise((resolve, reject) => {
    process.stdout.on('error', ignore).write(text, (error) => {
      if (error) return reject(new CliError(`the output could not be written: ${error.message}`))
      process.stdout.off('error', ignore)
      resolve()
    })
  })

/** The process's own streams. A reader that went away (`… | head`) ends the program quietly. */
export const processIo = (): Io => {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // While a command in a box writes here, its relay handles the failure.
    if (process.stdout.listenerCount('error') > 1) return
    if (error.code === 'EPIPE') process.exit(0)
    throw error
  })
  process.stderr.on('error', () => {})
  const { NO_COLOR: noColour, TERM: terminal } = process.env
  return {
    out: (text) => void process.stdout.write(text),
    write,
    err: (text) => void process.stderr.write(terminalMode.current === 'raw' && isatty(2) ? text.replaceAll('\n', '\r\n') : text),
    environment: process.env,
    get folder() {
      try {
        return process.cwd()
      } catch {
        throw new CliError('the working directory no longer exists: change to another one')
      }
    },
    home: homedir(),
    colours: process.stdout.isTTY === true && (noColour === undefined || noColour === '') && terminal !== 'dumb',
    ...(process.stdout.isTTY && process.stdout.columns > 0 ? { columns: process.stdout.columns } : {}),
    terminal: process.stderr.isTTY === true && terminal !== 'dumb',
    ...(isatty(0) && isatty(2) ? { ask } : {}),
    now: Date.now,
  }
}
