import type { ChildProcess } from 'node:child_process'
import { homedir } from 'node:os'
import { isatty } from 'node:tty'
import type { Open } from '../../lib/remote/marked.ts'
import type { DoorOptions, LoginProblem } from '../../lib/remote/spawn.ts'
import type { Access } from '../../model/wire/index.ts'
import { providerRegistry } from '../../providers/registry.ts'
import { CliError, exitCodes } from './errors.ts'

export interface EnterOptions extends DoorOptions {
  /** The caller's folder. Only a process box runs the command there. */
  cwd?: string
}

/** How commands enter one kind of box: the exports of its `enter.ts`. */
export interface BoxDoor {
  /** Opens the connection that later calls share. Null means that it worked, and `reused` that an earlier one is open but untested. */
  login?: (access: Access, options: EnterOptions, signal: AbortSignal) => Promise<LoginProblem | 'reused' | null>
  /** Starts helper scripts from this process. Without it, they go through `spawnInBox`. */
  connect?: (access: Access, options: EnterOptions) => Promise<Open>
  spawnInBox: (access: Access, command: string[], options: EnterOptions) => ChildProcess
  /** `sentTo` is `group` if the caller's whole process group has received the signal. */
  signalInBox: (access: Access, child: ChildProcess, signal: NodeJS.Signals, sentTo: 'run' | 'group') => boolean
}

/** The outside of a command, so that a test can stand in for a terminal. Data goes to `out`, everything said to people to `err`. */
export interface Io {
  out: (text: string) => void
  err: (text: string) => void
  environment: Readonly<Record<string, string | undefined>>
  /** The working folder. */
  folder: string
  home: string
  /** Is stdout a terminal that takes colours? */
  colours: boolean
  /** The width of stdout, if it is a terminal. */
  columns?: number
  /** Is stderr a terminal, where a line may be written over? */
  terminal?: boolean
  /** Asks a question and answers the line that was typed. Missing: there is no terminal to ask on. */
  ask?: (question: string) => Promise<string>
  /** Wall clock in milliseconds, for ages in tables only. */
  now: () => number
  door: (access: Access) => Promise<BoxDoor>
}

const ask = async (question: string): Promise<string> => {
  const { createInterface } = await import('node:readline')
  process.stderr.write(question)
  const lines = createInterface({ input: process.stdin })
  const first = await lines[Symbol.asyncIterator]().next()
  lines.close()
  return first.done === true ? '' : first.value
}

const doorOf = async (access: Access): Promise<BoxDoor> => {
  if (access.kind === 'ssh') return import('../../providers/ssh/enter.ts')
  if (access.kind === 'docker') return import('../../providers/docker/enter.ts')
  if (access.kind !== 'exec') return import('../../providers/process/enter.ts')
  const door = await providerRegistry.find(({ name }) => name === access.provider)?.door?.()
  if (door) return door
  throw new CliError(`this version cannot run commands on provider ${access.provider}; upgrade Leasehold`, exitCodes.runFailed)
}

/** The process's own streams. A reader that went away (`… | head`) ends the program quietly. */
export const processIo = (): Io => {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(0)
    throw error
  })
  process.stderr.on('error', () => {})
  const { NO_COLOR: noColour, TERM: terminal } = process.env
  return {
    out: (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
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
    door: doorOf,
  }
}
