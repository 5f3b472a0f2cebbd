/** `exec` and `spawn`. */
import { PassThrough, Readable, Writable } from 'node:stream'
import type { CommandOptions } from '../box/command.ts'
import { keepTail } from '../box/tail.ts'
import { replacedWarning } from '../box/transfer/report.ts'
import { messageOf } from '../client/errors.ts'
import { start } from '../leasing/run/start.ts'
import { awaitCommand } from '../leasing/run/supervise.ts'
import { unlessAborted } from '../lib/deadline.ts'
import { droppedOutput, failedStatus, mostUnreadBytes, type Stdio } from '../lib/remote/transport.ts'
import { lookUpCommand } from '../lib/shell-lookup.ts'
import type { BoxProcess, ExecOptions, ExecResult, Exit, SpawnOptions } from './api.ts'
import { checkBytes, checkKeys, checkNumber, checkPath, checkVariables, checkWords } from './checks.ts'
import type { Use } from './use.ts'

const spawnKeys = ['cwd', 'env', 'timeoutMs', 'signal']

/** As with `timeout`. */
const timedOutStatus = 124

const enterScript = `cd -- "$1" || exit ${failedStatus}\nshift\n${lookUpCommand}exec "$@"`

type Checked = Pick<CommandOptions, 'words' | 'variables' | 'timeoutMs' | 'onTerminate'>

const checked = (command: readonly string[], { cwd, env, timeoutMs }: SpawnOptions): Checked => ({
  words: [...(cwd === undefined ? [] : ['/bin/sh', '-c', enterScript, 'leasehold', checkPath('cwd', cwd)]), ...checkWords(command)],
  variables: checkVariables(env),
  timeoutMs: timeoutMs === undefined ? undefined : checkNumber('timeoutMs', timeoutMs, 1),
})

interface Spawning {
  /** Terminates the command like `signal`, but leaves it a result. */
  kill: AbortSignal
  onStart: () => void
}

const run = async (use: Use, command: Checked, stdio: Stdio, signal: AbortSignal, spawning?: Spawning): Promise<Exit> => {
  const { handle, connection, subfolder, synced } = use
  const either = spawning ? AbortSignal.any([signal, spawning.kill]) : signal
  const variables = { ...use.variables, ...command.variables }
  const started = await start(handle, connection, { subfolder, variables }, { ...command, stdio, signal: either }, signal)
  spawning?.onStart()
  connection.prepareCommand()
  if (synced && !use.handle.isOwn && !signal.aborted) use.replacements.prepare()
  const { end } = await awaitCommand(handle, connection, started.command.result).finally(() => started.close())
  const { status, problem, failure, endedBy } = end
  if (failure) throw failure
  if (problem !== null) use.context.reporter.warn(problem)
  if (endedBy === 'abort') signal.throwIfAborted()
  const exit = { exitCode: endedBy === 'timeout' ? timedOutStatus : status, timedOut: endedBy === 'timeout' }
  if (!synced || use.handle.isOwn) return exit
  const warnUnknown = (error: unknown): void =>
    use.context.reporter.warn(`could not check whether another checkout replaced the box's files: ${messageOf(error)}`)
  if (!(await use.replacements.since(synced.record, signal).catch(warnUnknown))) return exit
  use.context.reporter.warn(replacedWarning)
  return { ...exit, filesReplaced: true }
}

export const exec = async (use: Use, words: readonly string[], options: ExecOptions = {}): Promise<ExecResult> => {
  checkKeys(options, [...spawnKeys, 'input', 'maxOutputBytes'])
  const command = checked(words, options)
  // A string cannot be much longer than the upper limit.
  const limit = checkNumber('maxOutputBytes', options.maxOutputBytes ?? 10e6, 0, 500e6)
  const stdin = options.input === undefined ? null : Readable.from([checkBytes('input', options.input)])
  const [out, err] = [keepTail(limit), keepTail(limit)]
  const stdio = { stdin, stdout: out.stream, stderr: err.stream }
  const exit = await use.call(options.signal, 'start_failed', (signal) => run(use, command, stdio, signal))
  return { ...exit, stdout: out.text(), stderr: err.text(), truncated: out.isCut() || err.isCut() }
}

/** Like a `PassThrough`, except that its writer is not blocked after its reader has left or `unblock` was called. */
const openOutput = (onDrop: () => void): { writer: Writable; reader: Readable; unblock: () => void } => {
  let waiting: (() => void) | null = null
  let isUnblocked = false
  let isDropping = false
  const resume = (): void => {
    const done = waiting
    waiting = null
    done?.()
  }
  const unblock = (): void => {
    isUnblocked = true
    resume()
  }
  const reader = new Readable({ read: resume }).on('close', unblock)
  const writer = new Writable({
    write(chunk: Buffer, _encoding, done) {
      if (!isDropping && reader.readableLength > mostUnreadBytes) {
        isDropping = true
        onDrop()
      }
      if (isDropping || reader.destroyed || chunk.length === 0 || reader.push(chunk) || isUnblocked) done()
      else waiting = done
    },
    final(done) {
      reader.push(null)
      done()
    },
  })
  // An abandoned command may write after the end, which must not crash the caller.
  writer.on('error', () => {})
  return { writer, reader, unblock }
}

export const spawn = async (use: Use, words: readonly string[], options: SpawnOptions = {}): Promise<BoxProcess> => {
  checkKeys(options, spawnKeys)
  const command = checked(words, options)
  const onDrop = (): void => use.context.reporter.warn(droppedOutput)
  const [stdin, out, err] = [new PassThrough(), openOutput(onDrop), openOutput(onDrop)]
  const onTerminate = (): void => [out, err].forEach(({ unblock }) => unblock())
  const killing = new AbortController()
  const started = Promise.withResolvers<void>()
  const running = use.call(options.signal, 'start_failed', (signal) => {
    const stdio = { stdin, stdout: out.writer, stderr: err.writer }
    return run(use, { ...command, onTerminate }, stdio, signal, { kill: killing.signal, onStart: started.resolve })
  })
  const exited = running.finally(() => {
    // Input that arrives later is discarded, so that its writer finishes.
    stdin.unpipe().resume()
    out.writer.end()
    err.writer.end()
  })
  await Promise.race([started.promise, exited])
  return {
    stdin,
    stdout: out.reader,
    stderr: err.reader,
    exited,
    async kill(how = {}) {
      checkKeys(how, ['signal'])
      killing.abort()
      return unlessAborted(exited, how.signal)
    },
  }
}
