/** A command that a child of this process runs, as in a process box. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import type { Socket } from 'node:net'
import { constants } from 'node:os'
import type { Readable } from 'node:stream'
import { messageOf } from '../client/errors.ts'
import { processStat } from '../lib/host.ts'
import { linger } from '../lib/remote/linger.ts'
import { type Channel, type CommandEnd, failedStatus, type StartedCommand, type Stdio } from '../lib/remote/transport.ts'
import { awaitLateWriters } from './late-writers.ts'
import type { LocalCommand } from './transport.ts'

export const channelOf = (child: ChildProcess): Channel => ({
  stdin: child.stdin,
  stdout: child.stdout as Readable,
  stderr: child.stderr,
  closed: once(child, 'close').then(
    ([code]) => code as number | null,
    () => null,
  ),
  close: () => {
    child.kill('SIGKILL')
    for (const stream of [child.stdin, child.stdout, child.stderr]) stream?.destroy()
  },
})

/** Signals the group of a child that leads a session. @returns whether the session has a process other than a zombie */
export const signalSession = ({ pid }: ChildProcess, signal: NodeJS.Signals | 0): boolean => {
  try {
    if (pid === undefined || !process.kill(-pid, signal)) return false
  } catch {
    return false
  }
  const stats = readdirSync('/proc').map((name) => (/^\d+$/.test(name) ? processStat(Number(name)) : null))
  return stats.some((stat) => stat?.session === pid && stat.alive)
}

/** Discards a background job's further output, also after this process has exited. A closed pipe would kill the job. */
const discardRest = (output: Readable | null): void => {
  if (output === null || output.destroyed) return
  spawn('cat', { stdio: [output, 'ignore', 'ignore'], cwd: '/', env: { PATH: process.env['PATH'] }, detached: true })
    .on('error', () => {})
    .unref()
  output.destroy()
}

/** @returns a function to call after the exit, which reads the rest of the output and may return a warning */
const connectStreams = (child: ChildProcess, { stdin, stdout, stderr }: Stdio): (() => Promise<string | null>) => {
  const closed = once(child, 'close').catch(() => {})
  child.stdin?.on('error', () => {})
  if (stdin && child.stdin) stdin.pipe(child.stdin)
  else child.stdin?.end()
  child.stdout?.pipe(stdout, { end: false })
  child.stderr?.pipe(stderr, { end: false })
  return async () => {
    const outputs = [child.stdout, child.stderr] as (Socket | null)[]
    const warning = await linger({
      closed,
      receivedBytes: () => outputs.reduce((sum, output) => sum + (output?.bytesRead ?? 0), 0),
      isPaused: () => stdout.writableNeedDrain || stderr.writableNeedDrain,
    })
    outputs.forEach(discardRest)
    await closed
    return warning
  }
}

/** A provider's helper process reports the command's state in a message. Any other child is the command itself. */
export const followChild = ({ child, evidence }: LocalCommand, stdio: Stdio | 'inherit'): Omit<StartedCommand, 'signal'> => {
  const abandoned = new AbortController()
  const exited = Promise.withResolvers<void>()
  const drain = stdio === 'inherit' ? null : connectStreams(child, stdio)
  const report: Omit<CommandEnd, 'status' | 'problem'> = { state: child.connected ? 'unknown' : 'ended' }
  child.on('message', (sent: object) => Object.assign(report, sent))
  const wait = async (): Promise<CommandEnd> => {
    const [code, signal] = (await once(child, 'exit', { signal: abandoned.signal })) as [number | null, NodeJS.Signals | null]
    exited.resolve()
    if (evidence) report.evidence = await evidence()
    // The message can arrive after the exit.
    child.channel?.ref()
    if (child.connected) await once(child, 'disconnect')
    if (drain === null) await awaitLateWriters(child.pid ?? 0)
    const problem = (await drain?.()) ?? null
    if (report.evidence === 'start-failed')
      return { ...report, state: 'not-started', status: failedStatus, problem: 'the box could not start the command' }
    return { ...report, status: signal === null ? (code ?? failedStatus) : 128 + constants.signals[signal], problem }
  }
  const ended = wait().catch((error: unknown): CommandEnd => {
    if (!abandoned.signal.aborted)
      return { state: 'not-started', status: failedStatus, problem: `failed to start the command: ${messageOf(error)}` }
    child.unref()
    for (const stream of child.stdio) stream?.destroy()
    return { state: 'unknown', status: failedStatus, problem: null }
  })
  return { ended, exited: exited.promise, abandon: () => abandoned.abort() }
}
