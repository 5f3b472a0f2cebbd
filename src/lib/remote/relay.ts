/** Connects a command in a remote box to streams of this process. A provider supplies the function that runs the command. */
import { spawnSync } from 'node:child_process'
import { createWriteStream } from 'node:fs'
import type { Readable, Writable } from 'node:stream'
import { isatty } from 'node:tty'
import { withDeadline } from '../deadline.ts'
import {
  type CommandEnd,
  type CommandSpec,
  type CommandState,
  droppedOutput,
  failedStatus,
  mostUnreadBytes,
  type StartedCommand,
  type Stdio,
} from './transport.ts'

export type Output = 'stdout' | 'stderr'

/** @returns whether the command's process group has a process */
export type SendSignal = (name: NodeJS.Signals | 0, signal: AbortSignal) => Promise<boolean>

export interface Relay extends Omit<CommandSpec, 'stdio'> {
  /** The command gets this process's terminal. */
  tty: boolean
  /** Aborts when the command has ended or is abandoned. */
  done: AbortSignal
  /** Says whether the command may be running, in case the run throws. At first it is not. */
  mayBeRunning(may: boolean): void
  /** Call this once the command runs. Signals that came earlier are passed first. */
  passSignals(send: SendSignal): void
  /** Copies the input to `to`, and then calls `onEnd`. */
  sendInput(to: Writable, onEnd: () => void): void
  /** Pauses `from` while the reader is slow. Data for an output that has failed is dropped. */
  write(output: Output, data: Buffer, from: Readable): void
  /** Called whenever data is dropped because the reader of an output has left. */
  onReaderLeft(listener: (output: Output) => void): void
  /** For a service that keeps reading a command's output after its client has left, so that the command never sees a broken pipe. */
  signalBrokenPipe(): void
  report(problem: string, kind?: 'output-lost'): void
}

/** Node's raw mode still translates line ends, which the terminal in the box has already done. */
export const rawTerminal = (): void => {
  process.stdin.setRawMode(true)
  spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] })
}

/** Node writes to a terminal synchronously, so a paused terminal would stop the heartbeats. */
const ownOutput = (fd: number, output: Output): Writable => (isatty(fd) ? createWriteStream('', { fd, autoClose: false }) : process[output])

const ownStdio = (): Stdio => ({ stdin: process.stdin, stdout: ownOutput(1, 'stdout'), stderr: ownOutput(2, 'stderr') })

const outputs = ['stdout', 'stderr'] as const

/** The whole output of a command that `lookUpCommand` refused. */
const refusal = /^leasehold: .*: not (found|executable)\r?\n$/
const refusalBytes = 1000

const writerTo = (stdio: Stdio) => {
  const failures = new Map<Output, NodeJS.ErrnoException>()
  const paused = new Set<Readable>()
  const listeners: ((output: Output) => void)[] = []
  let head = ''
  let isUnblocked = false
  let isDropping = false
  const resume = (): void => {
    for (const from of paused) from.resume()
    paused.clear()
  }
  const dropped = (output: Output): void => {
    if (failures.get(output)?.code === 'EPIPE') for (const listener of listeners) listener(output)
  }
  const detach = outputs.map((output) => {
    const fail = (error: NodeJS.ErrnoException): void => {
      if (!failures.has(output)) failures.set(output, error)
      dropped(output)
      resume()
    }
    stdio[output].on('drain', resume).on('error', fail)
    return () => stdio[output].off('drain', resume).off('error', fail)
  })
  return {
    listeners,
    wasRefused: (): boolean => refusal.test(head),
    write(output: Output, data: Buffer, from: Readable): void {
      if (head.length < refusalBytes) head += data.toString('latin1', 0, refusalBytes)
      if (failures.has(output)) return dropped(output)
      isDropping ||= isUnblocked && stdio[output].writableLength > mostUnreadBytes
      if (isDropping || data.length === 0) return
      if (!stdio[output].write(data) && !isUnblocked) paused.add(from.pause())
    },
    unblock(): void {
      isUnblocked = true
      resume()
    },
    /** @returns why output was lost, unless its reader left */
    async flush(): Promise<string | null> {
      if (isDropping) return droppedOutput
      for (const output of isUnblocked ? [] : outputs)
        if (!failures.has(output) && stdio[output].writableLength > 0) await new Promise((resolve) => stdio[output].write('', resolve))
      await new Promise(setImmediate)
      const [output, error] = [...failures].find(([, { code }]) => code !== 'EPIPE') ?? []
      return error ? `cannot write the command's ${output}: ${error.message}` : null
    },
    close: (): void => detach.forEach((one) => one()),
  }
}

const signalMs = 20_000
/** How long a command may keep writing after SIGPIPE before it is killed. */
const brokenPipeMs = 2000
const brokenPipeStatus = 141

/** Lost output is never status 0. @param run returns the command's exit status, or throws why there is none */
export const relayCommand = ({ stdio: given, ...spec }: CommandSpec, run: (relay: Relay) => Promise<number>): StartedCommand => {
  const stdio = given === 'inherit' ? ownStdio() : given
  const tty = given === 'inherit' && isatty(0) && isatty(1)
  const writer = writerTo(stdio)
  const [done, abandoned] = [new AbortController(), new AbortController()]
  const sender = Promise.withResolvers<SendSignal | null>()
  let state: CommandState = 'not-started'
  let problem: string | null = null
  let wasKilled = false
  let outputLost = false

  let passing: Promise<unknown> = Promise.resolve()
  const signal: StartedCommand['signal'] = (name) => {
    const earlier = passing
    const sending = withDeadline('signalling the command', signalMs, abandoned.signal, async (limit) => {
      await earlier
      const send = await sender.promise
      if (send === null && state === 'unknown') throw new Error('the connection was lost')
      return send !== null && send(name, limit)
    })
    passing = sending.catch(() => {})
    return sending
  }

  const relay: Relay = {
    ...spec,
    tty,
    done: done.signal,
    mayBeRunning: (may) => void (state = may ? 'unknown' : 'not-started'),
    passSignals: sender.resolve,
    write: (output, data, from) => writer.write(output, data, from),
    onReaderLeft: (listener) => void writer.listeners.push(listener),
    report(text, kind) {
      problem = text
      outputLost ||= kind === 'output-lost'
    },
    sendInput(to, onEnd) {
      const { stdin } = stdio
      if (stdin === null || stdin.readableEnded) return onEnd()
      stdin.on('error', onEnd).on('end', onEnd).pipe(to, { end: false })
      // Input that the command never read must not keep this process alive.
      done.signal.addEventListener('abort', () => stdin.off('end', onEnd).unpipe(to).pause())
    },
    signalBrokenPipe() {
      let brokenAt: number | null = null
      relay.onReaderLeft(() => {
        if (brokenAt === null) {
          brokenAt = Infinity
          void Promise.allSettled([signal('SIGPIPE')]).then(() => void (brokenAt = performance.now()))
        } else if (!wasKilled && performance.now() - brokenAt > brokenPipeMs) {
          wasKilled = true
          signal('SIGKILL').catch(() => {})
        }
      })
    },
  }

  const finish = async (): Promise<CommandEnd> => {
    let status = failedStatus
    try {
      status = await run(relay)
      state = (status === 126 || status === 127) && writer.wasRefused() ? 'not-started' : 'ended'
    } catch (error) {
      problem = error instanceof Error ? error.message : String(error)
    }
    const unwritten = await writer.flush()
    if (wasKilled) return { state: 'ended', status: brokenPipeStatus, problem: unwritten }
    return {
      state,
      status: unwritten !== null && status === 0 ? 1 : status,
      problem: problem ?? unwritten,
      ...(outputLost && { outputLost }),
    }
  }
  const left = new Promise<CommandEnd>((resolve) => {
    abandoned.signal.addEventListener('abort', () => resolve({ state: 'unknown', status: failedStatus, problem: null }))
  })
  const ended = Promise.race([finish(), left]).finally(() => {
    sender.resolve(null)
    done.abort()
    writer.close()
    if (tty) process.stdin.setRawMode(false)
  })
  return { ended, signal, unblock: () => writer.unblock(), abandon: () => abandoned.abort() }
}
