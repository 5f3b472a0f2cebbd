/** Runs the user's command in a box, with the environment of its login profile. */
import { Readable, Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../client/errors.ts'
import { type CommandEnd, failedStatus, type Stdio } from '../lib/remote/transport.ts'
import { lookUpCommand } from '../lib/shell-lookup.ts'
import type { Connection } from './connection.ts'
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
  /** Terminates the command after this time. */
  timeoutMs?: number | undefined
  /** Terminates the command. */
  signal?: AbortSignal
  /** Called before the command is terminated. */
  onTerminate?: () => void
}

export interface CommandResult extends CommandEnd {
  /** What cut the command short. After `timeout` and `abort`, the state `ended` means that its process group is verified gone. */
  endedBy: 'timeout' | 'abort' | 'interrupt' | null
}

export interface Command extends Pick<Started, 'signal' | 'signalAfterGroup' | 'abandon'> {
  /** Never rejects. */
  result: Promise<CommandResult>
}

/** Between SIGTERM and SIGKILL. */
export const graceMs = 10_000
/** For killed processes to exit, and for their last output to arrive. */
const settleMs = 5000
const pollMs = 100
const killedStatus = 137
/** The longest delay of a timer. */
const mostMs = 2 ** 31 - 1

/** A box that dies ends its command with a signal, or with a lost connection. */
export const statusesOfDeadBox = [129, 137, 143, failedStatus]

/** A pod's volume belongs to root, and git refuses a repository in another user's folder. */
export const gitVariables = ({ access }: Connection, hasGit: boolean): Record<string, string> =>
  hasGit && access.kind === 'exec' ? { GIT_CONFIG_COUNT: '1', GIT_CONFIG_KEY_0: 'safe.directory', GIT_CONFIG_VALUE_0: '*' } : {}

const ignoring = (signals: readonly NodeJS.Signals[], words: string[]): string[] => {
  const trap = `trap '' ${signals.map((signal) => signal.slice(3)).join(' ')}`
  return signals.length === 0 ? words : ['/bin/sh', '-c', `${trap}\n${lookUpCommand}exec "$@"`, 'leasehold', ...words]
}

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

const terminate = async (command: Started): Promise<CommandEnd> => {
  command.unblock?.()
  try {
    await endGroup(command)
  } catch (error) {
    command.abandon()
    return { state: 'unknown', status: failedStatus, problem: `failed to terminate the command: ${messageOf(error)}` }
  }
  const timer = setTimeout(() => command.abandon(), settleMs)
  const end = await command.ended
  clearTimeout(timer)
  // SIGKILL also ends the wrapper that reports the status.
  return end.state === 'unknown' ? { state: 'ended', status: killedStatus, problem: null } : end
}

/** A command is never repeated. @throws BoxError login_failed, or the reason of an aborted `signal` */
export const startCommand = (connection: Connection, options: CommandOptions): Command => {
  const { words, variables = {}, subfolder = '', stdio, ignoredSignals = [], timeoutMs, signal } = options
  signal?.throwIfAborted()
  const ownGroup = timeoutMs !== undefined || stdio !== 'inherit'
  const command = connection.start({ words: ignoring(ignoredSignals, words), variables, subfolder, stdio, ownGroup })
  const cut = Promise.withResolvers<'timeout' | 'abort'>()
  const abort = (): void => cut.resolve('abort')
  const timer = timeoutMs === undefined ? undefined : setTimeout(() => cut.resolve('timeout'), Math.min(timeoutMs, mostMs))
  signal?.addEventListener('abort', abort)
  const wait = async (): Promise<CommandResult> => {
    const first = await Promise.race([command.ended, cut.promise])
    clearTimeout(timer)
    signal?.removeEventListener('abort', abort)
    if (typeof first !== 'string') return { ...first, endedBy: null }
    options.onTerminate?.()
    return { ...(await terminate(command)), endedBy: first }
  }
  return { ...command, result: wait() }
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
