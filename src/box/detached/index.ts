/** Starts and reads a command that runs in a box without a client. A lease has one at a time. */
import { collect } from '../../lib/remote/marked.ts'
import { hex } from '../../lib/ids.ts'
import type { Access } from '../../model/wire/index.ts'
import { CliError, exitCodes } from '../../cli/support/errors.ts'
import { firstLines, inBox, startScript as startInBox } from '../script.ts'
import { busyStatus, onceScript, readScript, startScript } from './scripts.ts'
import { channelOf, type Entrance } from '../connect.ts'
import { programName } from '../lease/record-run.ts'

/** The result of `enterBox`, with its lease. */
export interface Entered {
  entrance: Entrance
  leaseID: string
  signal: AbortSignal
}

export interface DetachedCommand {
  words: string[]
  variables?: Record<string, string>
  /** Text for its stdin. Like the variables, it is in no argument list and stays in no file, so it may be a secret. */
  input?: string
  /** Its name in `.leasehold.yml`. */
  job?: string | undefined
}

/** The program was not found or is not executable. The exit code is the shell's. */
export class NotRunnable extends CliError {}

/** The command may be running. */
export class Unconfirmed extends CliError {}

/** Outside the working folder, which the command may clean. A process box shares /tmp with the host, so it uses its own folder. */
const placesOf = (access: Access, leaseID: string): string[] => {
  const own = access.kind === 'namespace' || access.kind === 'session' ? `${access.folder}/home` : null
  return [own ?? '/tmp', own ?? '/dev/shm'].map((folder) => `${folder}/.leasehold-${leaseID}`)
}

/**
 * Returns once the command runs. It gets the same environment and folder as that of `run`. The caller keeps the lease alive.
 * @throws NotRunnable; Unconfirmed; CliError if another detached command is running
 */
export const startDetached = async ({ entrance, leaseID, signal }: Entered, command: DetachedCommand): Promise<void> => {
  const { words, variables = {}, input = '', job = '' } = command
  const { access } = entrance
  // A session box finds its processes by their sessions, so one that left its session would outlive the box.
  const settings = [`${hex(6)} ${programName(words)} ${job}`, access.kind === 'session' ? 'stay' : 'setsid']
  const line = ['/bin/sh', '-c', startScript, 'leasehold', ...placesOf(access, leaseID), ...settings, ...words]
  const { status, errors } = await collect(channelOf(entrance.spawn(line, { stdio: 'pipe', variables })), input, signal)
  signal.throwIfAborted()
  if (status === 0) return
  if (status === 126 || status === 127) throw new NotRunnable(firstLines(errors), status)
  if (status === busyStatus)
    throw new CliError(
      `lease ${leaseID} is still running a detached command, and can have only one; wait with "leasehold logs ${leaseID} --follow"`,
      exitCodes.usage,
    )
  throw new Unconfirmed(`the start of the command was not confirmed: ${firstLines(errors) || `exit status ${status}`}`, exitCodes.runFailed)
}

export interface Position {
  segment: number
  offset: number
}
export const outputStart: Position = { segment: 0, offset: 0 }

export interface Detached {
  /** Differs for each command that is started. */
  id: string
  program: string
  job: string | undefined
  /** `lost`: it no longer runs but left no status, as after a reboot. */
  state: 'running' | 'ended' | 'lost'
  /** Null unless it has ended. */
  ended: { exitStatus: number; durationMs: number } | null
  /** Stdout and stderr together, up to 5 MB at a time. */
  output: Buffer
  /** Output before this part has been deleted to bound its size. */
  hasGap: boolean
  hasMore: boolean
  next: Position
}

const factsLine = /^(running|ended|lost) (\d+) (-?\d+) (\d+) (\d+) (\w+) (\S+) ?(\S*)\n/

/**
 * @param from where to read the output; without it, only the state is read
 * @param waitSeconds how long to wait in the box for the end or for more output
 * @returns null if no command was detached in this lease. @throws if the box cannot be read
 */
export const readDetached = async (entered: Entered, from?: Position, waitSeconds = 0): Promise<Detached | null> => {
  const { entrance, leaseID, signal } = entered
  const words = [...placesOf(entrance.access, leaseID), ...[from?.segment ?? 0, from?.offset ?? 'none', waitSeconds * 10].map(String)]
  const { output: all } = await startInBox(entrance.box(signal), readScript, words).finish()
  if (all.length === 0) return null
  const [line, state, status, seconds, at, newest, id = '', program = '', job] = factsLine.exec(all.toString('latin1', 0, 400)) ?? []
  if (line === undefined) throw new Error('the record of the detached command is damaged')
  const [output, segment] = [all.subarray(line.length), Number(at)]
  const hasGap = from !== undefined && segment > from.segment
  const hasMore = segment < Number(newest)
  return {
    id,
    program,
    job: job || undefined,
    state: state as Detached['state'],
    ended: state === 'ended' ? { exitStatus: Number(status), durationMs: Math.max(0, Number(seconds)) * 1000 } : null,
    output,
    hasGap,
    hasMore,
    next: hasMore ? { segment: segment + 1, offset: 0 } : { segment, offset: (hasGap ? 0 : (from?.offset ?? 0)) + output.length },
  }
}

/** True for only one caller, which then records the end of the command. */
export const isFirstToReport = async ({ entrance, leaseID, signal }: Entered): Promise<boolean> =>
  (await inBox(entrance.box(signal), onceScript, placesOf(entrance.access, leaseID))) === 'first'
