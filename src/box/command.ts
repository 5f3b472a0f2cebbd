/** Runs the user's command in a box, with the environment of its login profile. */
import { Readable, Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../client/errors.ts'
import { type CommandEnd, failedStatus, killedStatus, type Stdio } from '../lib/remote/transport.ts'
import { type CommandFacts, judgeCommand } from '../model/lease/command-end.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { Connection } from './connection.ts'
import { BoxError } from './errors.ts'
import type { Started } from './link.ts'

export interface CommandOptions {
  /** A program and its arguments. No shell reads them. */
  words: string[]
  variables?: Record<string, string>
  /** Below the working folder. */
  subfolder?: string
  /** `inherit`: the streams of this process, and its terminal if it has one. */
  stdio: Stdio | 'inherit'
  /** The command starts with these ignored, as under `nohup`. */
  ignoredSignals?: readonly NodeJS.Signals[]
  /** From the run's sync, whose session then follows the command. */
  processFile?: string | undefined
  /** Terminates the command after this time. */
  timeoutMs?: number | undefined
  /** Terminates the command. */
  signal?: AbortSignal
  /** Called before the command is terminated. */
  onTerminate?: () => void
}

/** A failure for which the box has been checked already. */
export class CommandError extends BoxError {}

export interface CommandResult extends CommandEnd {
  /** What cut the command short. After `timeout`, `ttl` and `abort`, the state `ended` means that its process group is verified gone. */
  endedBy: 'timeout' | 'ttl' | 'abort' | 'interrupt' | null
  /** Why `status` is not the command's own. It is then never 0. */
  failure: BoxError | null
  /** As last read. */
  lease: LeaseView
}

export interface Command extends Pick<Started, 'signal' | 'signalAfterGroup' | 'abandon' | 'leader'> {
  /** Never rejects. */
  result: Promise<CommandResult>
  /** Terminates the command like a timeout, unless it has exited. Its status is then 125. */
  endForTtl(): void
}

/** Between SIGTERM and SIGKILL. */
export const graceMs = 10_000
/** For killed processes to exit, and for their last output to arrive. */
const settleMs = 5000
/** A process that left the group could write forever. */
const mostDrainMs = 60_000
const pollMs = 100
/** The longest delay of a timer. */
const mostMs = 2 ** 31 - 1

/** A pod's volume belongs to root, and git refuses a repository in another user's folder. */
export const gitVariables = ({ access }: Connection, hasGit: boolean): Record<string, string> =>
  hasGit && access.kind === 'exec' ? { GIT_CONFIG_COUNT: '1', GIT_CONFIG_KEY_0: 'safe.directory', GIT_CONFIG_VALUE_0: '*' } : {}

/** @throws unless the command's process group is verified gone */
const endGroup = async (command: Started): Promise<void> => {
  const isGoneWithin = async (ms: number): Promise<boolean> => {
    const deadline = performance.now() + ms
    while (await command.signal(0)) {
      if (performance.now() > deadline) return false
      await sleep(pollMs)
    }
    return true
  }
  await command.signal('SIGTERM')
  if (await isGoneWithin(graceMs)) return
  await command.signal('SIGKILL')
  if (!(await isGoneWithin(settleMs))) throw new Error('a process is still running after SIGKILL')
}

/** The exit status follows the output that is buffered on the way, so this waits for as long as that keeps arriving. */
const drain = async (command: Started): Promise<CommandEnd> => {
  let before = command.receivedBytes?.()
  const idle = setInterval(() => {
    const received = command.receivedBytes?.()
    if (received === before) command.abandon()
    before = received
  }, settleMs)
  const limit = setTimeout(() => command.abandon(), mostDrainMs)
  const end = await command.ended
  clearInterval(idle)
  clearTimeout(limit)
  return end
}

const terminate = async (command: Started): Promise<CommandEnd> => {
  command.unblock?.()
  try {
    await endGroup(command)
  } catch (error) {
    command.abandon()
    return {
      state: 'unknown',
      status: failedStatus,
      problem: `failed to terminate the command: ${messageOf(error)}; it may still be running`,
    }
  }
  const end = await drain(command)
  // SIGKILL can also end the wrapper that reports the status.
  return end.state === 'unknown' || end.evidence === 'lost'
    ? { ...end, state: 'ended', evidence: 'signalled', status: killedStatus, problem: null }
    : end
}

const judge = async (connection: Connection, end: CommandEnd, caller: CommandFacts['caller']): Promise<Omit<CommandResult, 'endedBy'>> => {
  const facts = { ...end, caller }
  const check = judgeCommand(facts, null) === 'check-box' ? await connection.checkBox(end) : null
  const verdict = judgeCommand(facts, check?.condition ?? 'unknown')
  const lease = check?.lease ?? connection.lease
  if (verdict === 'own-status' || verdict === 'check-box') return { ...end, failure: null, lease }
  const consequence = end.state === 'not-started' ? 'the command was not run' : 'the command was terminated'
  const unknown = "the connection was lost, so the command's result is unknown; it was not retried"
  const problem = check?.why ? `${check.why}; ${consequence}` : (end.problem ?? unknown)
  return { ...end, status: end.status || failedStatus, problem, failure: new CommandError(verdict, problem), lease }
}

/** A command is never repeated. @throws BoxError login_failed, or the reason of an aborted `signal` */
export const startCommand = (connection: Connection, options: CommandOptions): Command => {
  const { words, variables = {}, subfolder = '', stdio, ignoredSignals = [], timeoutMs, signal } = options
  signal?.throwIfAborted()
  const ownGroup = timeoutMs !== undefined || stdio !== 'inherit'
  const command = connection.start({ words, ignoredSignals, variables, subfolder, stdio, ownGroup, processFile: options.processFile })
  const cut = Promise.withResolvers<'timeout' | 'ttl' | 'abort'>()
  const abort = (): void => cut.resolve('abort')
  const timer = timeoutMs === undefined ? undefined : setTimeout(() => cut.resolve('timeout'), Math.min(timeoutMs, mostMs))
  let hasExited = false
  void command.exited?.then(() => {
    hasExited = true
    clearTimeout(timer)
  })
  signal?.addEventListener('abort', abort)
  let caller: CommandFacts['caller'] = 'waited'
  const wait = async (): Promise<CommandResult> => {
    const first = await Promise.race([command.ended, cut.promise])
    clearTimeout(timer)
    signal?.removeEventListener('abort', abort)
    if (typeof first !== 'string') return { ...(await judge(connection, first, caller)), endedBy: null }
    options.onTerminate?.()
    const end = await judge(connection, await terminate(command), 'terminated')
    return { ...end, ...(first === 'ttl' && { status: failedStatus }), endedBy: first }
  }
  return {
    ...command,
    result: wait(),
    endForTtl() {
      if (!hasExited) cut.resolve('ttl')
    },
    signal(name) {
      caller = 'signalled'
      return command.signal(name)
    },
    abandon() {
      caller = 'left'
      command.abandon()
    },
  }
}

/** Runs a short command to its end, and collects its output. */
export const runCommand = async (
  connection: Connection,
  { input = '', ...options }: Omit<CommandOptions, 'stdio'> & { input?: string },
): Promise<CommandResult & { stdout: string; stderr: string }> => {
  const [stdout, stderr]: [Buffer[], Buffer[]] = [[], []]
  const collector = (chunks: Buffer[]): Writable =>
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        chunks.push(chunk)
        done()
      },
    })
  const stdio = { stdin: Readable.from([Buffer.from(input)]), stdout: collector(stdout), stderr: collector(stderr) }
  const result = await startCommand(connection, { ...options, stdio }).result
  return { ...result, stdout: Buffer.concat(stdout).toString(), stderr: Buffer.concat(stderr).toString() }
}
