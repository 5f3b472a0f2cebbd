/** Starts, reads and kills a command that runs in a box without a client. A lease has one at a time. */
import { posix } from 'node:path'
import { messageOf } from '../../client/errors.ts'
import { outputFolder } from '../../lib/docker/output-folder.ts'
import { formatDuration } from '../../lib/duration.ts'
import { hex } from '../../lib/ids.ts'
import type { Purpose } from '../../model/repo/producing.ts'
import { graceMs, runCommand } from '../command.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { BoxError, hasCode } from '../errors.ts'
import { programName, recordRun } from '../lease/record-run.ts'
import { firstLines, runScript, startScript as startInBox } from '../script.ts'
import { isProcessBox } from '../transport.ts'
import { noteRead } from './record.ts'
import { busyStatus, killScript, onceScript, readScript, startScript, unwritableStatus } from './scripts.ts'

export interface DetachedCommand {
  words: string[]
  variables?: Record<string, string>
  /** Below the working folder. */
  subfolder?: string
  /** Text for its stdin. Like the variables, it is in no argument list and stays in no file, so it may be a secret. */
  input?: string
  /** Its name in `.leasehold.yml`. */
  job?: string | undefined
  /** Default: a job without downloads. Its paths are below `subfolder`. */
  purpose?: Purpose | undefined
  /** A sync has just left no edit in the box, so the previous job's files need no more protection. */
  isSynced?: boolean
  /** The id of the only ended command whose output the start may delete, or `none`. Default: `any`. */
  replaces?: string
  signal: AbortSignal
}

/** Where the command's folder outlasts a reboot, which may empty /tmp. Empty if the box has no such place. */
const lastingPlaceOf = ({ access, lease }: Pick<Connection, 'access' | 'lease'>): string => {
  if (access.kind === 'docker') return `${outputFolder}/${lease.id}`
  return access.kind === 'ssh' ? `/var/tmp/.leasehold-${lease.id}` : ''
}

/**
 * The arguments of `locate.sh`. All are outside the working folder, which the command may clean. A process box shares /tmp with the host,
 * so it uses its own folder.
 */
export const placesOf = ({ access, lease }: Pick<Connection, 'access' | 'lease'>): string[] => {
  const own = isProcessBox(access) ? `${access.folder}/home` : null
  const places = [own ?? '/tmp', own ?? '/dev/shm'].map((folder) => `${folder}/.leasehold-${lease.id}`)
  return [...places, lastingPlaceOf({ access, lease })]
}

export const throwIfNoProgram = (status: number, why: string): void => {
  if (status === 126 || status === 127) throw new BoxError(status === 126 ? 'command_not_executable' : 'command_not_found', why)
}

/** @param stderr of `startScript`, which names the running command and its age in seconds */
const busyError = ({ lease }: Connection, stderr: string): BoxError => {
  const [, name, seconds] = /^running (\S+) (\d+)$/m.exec(stderr) ?? []
  const which = name === undefined ? '' : ` (${name}, started ${formatDuration(Number(seconds) * 1000)} ago)`
  const why = `lease ${lease.id} is still running a detached command${which}, and can have only one`
  const advice = `To run yours beside it, omit --detach. To end it, add --replace or run "leasehold kill ${lease.slug}"`
  return new BoxError('detached_running', `${why}. ${advice}`, { why })
}

/**
 * Returns once the command runs. It gets the same environment and folder as that of `run`. The caller keeps the lease alive.
 * @throws BoxError detached_running, command_not_found, command_not_executable, start_failed; connection_lost if it may be running
 */
export const startDetached = async (connection: Connection, command: DetachedCommand, commandID = hex(6)): Promise<void> => {
  const { words, job = '', signal } = command
  const { variables = {}, subfolder = '', input = '' } = command
  const { role = 'job', downloads = [] } = command.purpose ?? {}
  const purpose: Purpose = { role, downloads: downloads.map((path) => posix.join(subfolder, path)), subfolder }
  // A session box finds its processes by their sessions, so one that left its session would outlive the box.
  const settings = [
    `${commandID} ${programName(words)} ${job}`,
    JSON.stringify(purpose),
    connection.access.kind === 'session' ? 'stay' : 'setsid',
    command.isSynced ? 'synced' : 'unsynced',
    command.replaces ?? 'any',
  ]
  const line = ['/bin/sh', '-c', startScript, 'leasehold', ...placesOf(connection), ...settings, ...words]
  const { state, status, stderr, problem, failure } = await runCommand(connection, { words: line, variables, subfolder, input, signal })
  signal.throwIfAborted()
  if (status === 0) return
  if (hasCode(failure, 'lease_ended', 'box_dead')) throw failure
  const why = firstLines(`${stderr}${problem ?? ''}`) || `exit status ${status}`
  throwIfNoProgram(status, why)
  if (status === busyStatus) throw busyError(connection, stderr)
  if (status === unwritableStatus || state === 'not-started') throw new BoxError('start_failed', `the command was not started: ${why}`)
  throw new BoxError('connection_lost', `the start of the command was not confirmed: ${why}`)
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
  /** `lost`: it no longer runs but left no status. */
  state: 'running' | 'ended' | 'lost'
  /** Whether the job is running. Unlike `state`, this counts the processes that the command has left in its session. */
  isRunning: boolean
  /** The box has booted again since the command started. */
  wasRestarted: boolean
  /** Null unless it has ended. */
  ended: { exitStatus: number; durationMs: number } | null
  /** Stdout and stderr together, up to 5 MB at a time. */
  output: Buffer
  /** Output before this part has been deleted to bound its size. */
  hasGap: boolean
  /** Some output could not be written in the box, as on a full disk. */
  hasDropped: boolean
  /** A sync of another checkout or branch has replaced files while the command ran. */
  filesReplaced: boolean
  isServer: boolean
  /** A client has seen its end. */
  wasReported: boolean
  hasMore: boolean
  next: Position
}

export interface ReadOptions {
  signal: AbortSignal
  /** Where to read the output. Without it, only the state is read. */
  from?: Position
  /** How long to wait in the box for the end or for more output. */
  waitSeconds?: number
}

const factsLine = /^(running|ended|lost) (\d+) (-?\d+) (\d+) (\d+) (\S+) (\w+) (\S+) ?(\S*)\n/

/** How long the box may send nothing, beyond the wait, before the connection counts as lost. */
const silenceMs = 15_000

/** @returns null if no command was detached in this lease. @throws BoxError if the box cannot be read */
export const readDetached = async (connection: Connection, { signal, from, waitSeconds = 0 }: ReadOptions): Promise<Detached | null> => {
  const words = [...placesOf(connection), ...[from?.segment ?? 0, from?.offset ?? 'none', waitSeconds * 10].map(String)]
  const shell = { ...connection.shell(signal), folder: null, silenceMs: waitSeconds * 1000 + silenceMs }
  const { output: all } = await startInBox(shell, readScript, words).finish()
  if (all.length === 0) return null
  const [line, state, status, seconds, at, newest, notes = '', id = '', program = '', job] =
    factsLine.exec(all.toString('latin1', 0, 400)) ?? []
  if (line === undefined) throw new BoxError('script_failed', 'the record of the detached command is damaged')
  const [output, segment] = [all.subarray(line.length), Number(at)]
  const hasGap = from !== undefined && segment > from.segment
  const hasMore = segment < Number(newest)
  return {
    id,
    program,
    job: job || undefined,
    state: state as Detached['state'],
    isRunning: notes.includes('running'),
    wasRestarted: notes.includes('restarted'),
    ended: state === 'ended' ? { exitStatus: Number(status), durationMs: Math.max(0, Number(seconds)) * 1000 } : null,
    output,
    hasGap,
    hasDropped: notes.includes('dropped'),
    filesReplaced: notes.includes('replaced'),
    isServer: notes.includes('server'),
    wasReported: notes.includes('reported'),
    hasMore,
    next: hasMore ? { segment: segment + 1, offset: 0 } : { segment, offset: (hasGap ? 0 : (from?.offset ?? 0)) + output.length },
  }
}

/** Records the end of a command as an event, unless another caller has. After a failure, the next caller tries again. */
export const recordEnd = async (
  context: BoxContext,
  connection: Connection,
  detached: Detached | null,
  signal: AbortSignal,
): Promise<void> => {
  if (!detached?.ended) return
  const { id, program, job, ended } = detached
  const shell = { ...connection.shell(signal), folder: null, silenceMs }
  const mark = (how: 'take' | 'undo'): Promise<string> => runScript(shell, onceScript, [...placesOf(connection), id, how]).catch(() => '')
  if ((await mark('take')) === 'first' && !(await recordRun(context, connection.lease.id, { program, job, ended }))) await mark('undo')
}

/**
 * Sends SIGTERM to the command's process group and the rest of its session, and SIGKILL after the grace period.
 * @returns whether anything was running. @throws BoxError kill_failed unless they are verified gone
 */
export const killDetached = async (connection: Connection, purpose: 'replace' | 'stop', signal: AbortSignal): Promise<boolean> => {
  const shell = { ...connection.shell(signal), folder: null, silenceMs: 2 * graceMs + silenceMs }
  try {
    return (await runScript(shell, killScript, [...placesOf(connection), String(graceMs / 1000), purpose])) === 'killed'
  } catch (error) {
    signal.throwIfAborted()
    throw new BoxError('kill_failed', `failed to stop the detached command: ${messageOf(error)}`)
  }
}

/** `killDetached` at the user's request. Its output is then no longer awaited. */
export const stopDetached = async (
  context: BoxContext,
  connection: Connection,
  signal: AbortSignal,
): Promise<{ killed: boolean; detached: Detached | null }> => {
  const killed = await killDetached(connection, 'stop', signal)
  const detached = await readDetached(connection, { signal })
  if (killed && detached) noteRead(context, connection.lease, detached)
  return { killed, detached }
}
