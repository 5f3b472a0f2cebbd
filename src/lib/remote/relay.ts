/** Connects a command in a remote box to streams of this process. A provider supplies the function that runs the command. */
import { spawnSync } from 'node:child_process'
import { createWriteStream } from 'node:fs'
import type { Readable, Writable } from 'node:stream'
import { isatty } from 'node:tty'
import { withDeadline } from '../deadline.ts'
import { terminalMode } from '../raw-terminal.ts'
import {
  type CommandEnd,
  type CommandSpec,
  type CommandState,
  droppedOutput,
  failedStatus,
  killedStatus,
  mostUnreadBytes,
  type Output,
  type Channel,
  type StartedCommand,
  type Stdio,
} from './transport.ts'

/** @returns whether the command's process group has a process */
export type SendSignal = (name: NodeJS.Signals | 0, signal: AbortSignal) => Promise<boolean>

export interface Relay extends Omit<CommandSpec, 'stdio'> {
  /** The command gets this process's terminal. */
  tty: boolean
  /** Aborts when the command has ended or is abandoned. */
  done: AbortSignal
  /** Call this before the command is sent, in case the run throws. */
  mayBeRunning(): void
  /** Call this when the command has exited, before reading the output of its background jobs. */
  hasExited(): void
  /** Call this once the command runs. Signals that came earlier are passed first. */
  passSignals(send: SendSignal, group?: number): void
  /** Copies the input to `to`, and then calls `onEnd`. */
  sendInput(to: Writable, onEnd: () => void): void
  /** Pauses `from` while the reader is slow. Data for an output that has failed is dropped. */
  write(output: Output, data: Buffer, from: Readable): void
  /** Called whenever data is dropped because the reader of an output has left. */
  onReaderLeft(listener: (output: Output) => void): void
  /** For a service that keeps reading a command's output after its client has left, so that the command never sees a broken pipe. */
  signalBrokenPipe(): void
}

/** Connects this process's terminal to that of a channel, which keeps its size until it closes. */
export const useTerminal = (channel: Channel & { resize?(columns: number, rows: number): void }): void => {
  process.stdin.setRawMode(true)
  terminalMode.current = 'raw'
  // Node's raw mode still translates line ends, which the terminal in the box has already done.
  spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] })
  const resize = (): void => channel.resize?.(process.stdout.columns, process.stdout.rows)
  process.stdout.on('resize', resize)
  void channel.closed.then(() => process.stdout.off('resize', resize))
  resize()
}

export const usesTerminal = (stdio: CommandSpec['stdio']): boolean => stdio === 'inherit' && isatty(0) && isatty(1)

/** Node writes to a terminal synchronously, so a paused terminal would stop the heartbeats. */
const ownOutput = (fd: number, output: Output): Writable => (isatty(fd) ? createWriteStream('', { fd, autoClose: false }) : process[output])

const ownStdio = (): Stdio => ({ stdin: process.stdin, stdout: ownOutput(1, 'stdout'), stderr: ownOutput(2, 'stderr') })

const outputs = ['stdout', 'stderr'] as const

const writerTo = (stdio: Stdio) => {
  const failures = new Map<Output, NodeJS.ErrnoException>()
  const paused = new Set<Readable>()
  const listeners: ((output: Output) => void)[] = []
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
    write(output: Output, data: Buffer, from: Readable): void {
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

/** Lost output is never status 0. */
export const relayCommand = ({ stdio: given, ...spec }: CommandSpec, run: (relay: Relay) => Promise<CommandEnd>): StartedCommand => {
  const stdio = given === 'inherit' ? ownStdio() : given
  const tty = usesTerminal(given)
  const writer = writerTo(stdio)
  const [done, abandoned] = [new AbortController(), new AbortController()]
  const sender = Promise.withResolvers<SendSignal | null>()
  const exited = Promise.withResolvers<void>()
  const leader = Promise.withResolvers<number | null>()
  let state: CommandState = 'not-started'
  let wasKilled = false
  let isOver = false
  let received = 0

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
    mayBeRunning() {
      state = 'unknown'
    },
    hasExited: exited.resolve,
    passSignals(send, group) {
      sender.resolve(send)
      leader.resolve(group ?? null)
    },
    write(output, data, from) {
      // A background job may print until the connection is closed.
      if (isOver) return
      received += data.length
      writer.write(output, data, from)
    },
    onReaderLeft: (listener) => void writer.listeners.push(listener),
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
          void Promise.allSettled([signal('SIGPIPE')]).then(() => {
            brokenAt = performance.now()
          })
        } else if (!wasKilled && performance.now() - brokenAt > brokenPipeMs) {
          wasKilled = true
          signal('SIGKILL').catch(() => {})
        }
      })
    },
  }

  const finish = async (): Promise<CommandEnd> => {
    const end = await run(relay).catch((error: Error): CommandEnd => ({ state, status: failedStatus, problem: error.message }))
    state = end.state
    isOver = true
    const unwritten = await writer.flush()
    if (wasKilled && end.status === killedStatus) return { ...end, status: brokenPipeStatus, problem: unwritten }
    return {
      ...end,
      status: unwritten !== null && end.status === 0 ? 1 : end.status,
      problem: end.status === 0 ? (unwritten ?? end.problem) : (end.problem ?? unwritten),
    }
  }
  const left = new Promise<CommandEnd>((resolve) => {
    abandoned.signal.addEventListener('abort', () => resolve({ state: 'unknown', status: failedStatus, problem: null }))
  })
  const ended = Promise.race([finish(), left]).finally(() => {
    sender.resolve(null)
    done.abort()
    writer.close()
    if (!tty) return
    process.stdin.setRawMode(false)
    terminalMode.current = 'cooked'
  })
  return {
    ended,
    exited: exited.promise,
    leader: leader.promise,
    signal,
    unblock: () => writer.unblock(),
    receivedBytes: () => received,
    abandon: () => abandoned.abort(),
  }
}
