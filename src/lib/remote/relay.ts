/** What the door programs of remote boxes share: arguments, signals, output and the exit status. `spawn.ts` starts them. */
import { spawnSync } from 'node:child_process'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { stagedPrefix } from '../shell-variables.ts'
import { type Fate, passedSignals } from './spawn.ts'

export type Output = 'stdout' | 'stderr'

export interface Relay<Target> {
  target: Target
  command: string[]
  variables: Record<string, string>
  /** The command needs a terminal. */
  tty: boolean
  /** Says whether the command may be running, in case `enter` throws. At first it is not. */
  mayBeRunning: (may: boolean) => void
  /** Call this once the command runs. Signals that came earlier are passed first. */
  passSignals: (pass: (signal: NodeJS.Signals) => Promise<unknown>) => void
  /** Pauses `from` while the reader is slow. Data for an output that has failed is dropped, and `onLost` is called instead. */
  write: (output: Output, data: Buffer, from: Readable) => void
  onLost: (listener: (output: Output, readerLeft: boolean) => void) => void
}

export const failedStatus = 125
const lastSignalMs = 10_000

export const say = (text: string): void => void process.stderr.write(`leasehold: ${text}\n`)

/** Node's raw mode still translates line ends, which the terminal in the box has already done. */
export const rawTerminal = (): void => {
  process.stdin.setRawMode(true)
  spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] })
}

/** How long a command may keep writing after SIGPIPE before it is killed. */
const brokenPipeMs = 2000

/**
 * For a service that keeps reading a command's output after its client has left, so that the command never sees a broken pipe by itself.
 * @returns whether the command had to be killed
 */
export const breakPipe = (
  { onLost }: Pick<Relay<unknown>, 'onLost'>,
  pass: (signal: NodeJS.Signals) => Promise<unknown>,
): (() => boolean) => {
  let brokenAt: number | null = null
  let killed = false
  const send = (signal: NodeJS.Signals): Promise<unknown> => pass(signal).catch(() => {})
  onLost((_output, readerLeft) => {
    if (!readerLeft || killed) return
    if (brokenAt === null) {
      brokenAt = Infinity
      void send('SIGPIPE').then(() => (brokenAt = performance.now()))
    } else if (performance.now() - brokenAt > brokenPipeMs) {
      killed = true
      void send('SIGKILL')
    }
  })
  return () => killed
}

const flushed = (output: Output): Promise<unknown> => new Promise((resolve) => process[output].write('', () => setImmediate(resolve)))

const takeVariables = (): Record<string, string> => {
  const staged = Object.entries(process.env).filter(([name]) => name.startsWith(stagedPrefix))
  for (const [name] of staged) delete process.env[name]
  return Object.fromEntries(staged.map(([name, value = '']) => [name.slice(stagedPrefix.length), value]))
}

/** The whole output of a command that `lookUpCommand` refused. */
const refusal = /^leasehold: .*: not (found|executable)\r?\n$/
const refusalBytes = 1000

/**
 * Exits with the status that `enter` returns, or with 125 and the message of its error. Lost output is never status 0. A command can exit
 * with 125 too, so its fate is reported in a message.
 */
export const runDoor = async <Target>(enter: (relay: Relay<Target>) => Promise<number>): Promise<never> => {
  const [target = '', ...command] = process.argv.slice(2)
  const { TERM: terminal } = process.env
  let fate: Fate = 'not-started'
  let firstOutput = ''

  const started = Promise.withResolvers<(signal: NodeJS.Signals) => Promise<unknown>>()
  let passing: Promise<unknown> = started.promise
  const receive = (signal: NodeJS.Signals): void => {
    passing = passing.then(async () => (await started.promise)(signal)).catch(() => {})
  }
  // `run` reports each signal once, whether it was sent to `run` or to the whole group.
  const released = Promise.withResolvers<void>()
  process.on('message', (message: NodeJS.Signals | 'start') => (message === 'start' ? released.resolve() : receive(message)))
  for (const signal of passedSignals) process.on(signal, () => {})
  // Once `run` has exited, this process must not keep its terminal or pipes.
  process.once(
    'disconnect',
    () => void Promise.race([passing, sleep(fate === 'not-started' ? 0 : lastSignalMs)]).then(() => process.exit(failedStatus)),
  )

  const failures = new Map<Output, NodeJS.ErrnoException>()
  const paused = new Set<Readable>()
  let lost = (_output: Output, _readerLeft: boolean): void => {}
  const resume = (): void => paused.forEach((from) => paused.delete(from) && from.resume())
  for (const output of ['stdout', 'stderr'] as const) {
    process[output].on('drain', resume).on('error', (error: NodeJS.ErrnoException) => {
      if (failures.has(output)) return
      failures.set(output, error)
      lost(output, error.code === 'EPIPE')
      resume()
    })
  }
  const write: Relay<Target>['write'] = (output, data, from) => {
    if (firstOutput.length < refusalBytes) firstOutput += data.toString('latin1', 0, refusalBytes)
    const failure = failures.get(output)
    if (failure) lost(output, failure.code === 'EPIPE')
    else if (data.length > 0 && !process[output].write(data)) paused.add(from.pause())
  }

  if (process.env['_lh_held']) await released.promise
  const status = await enter({
    target: JSON.parse(target) as Target,
    command,
    variables: { ...(terminal ? { TERM: terminal } : {}), ...takeVariables() },
    tty: process.stdin.isTTY === true && process.stdout.isTTY === true,
    mayBeRunning: (may) => (fate = may ? 'unknown' : 'not-started'),
    passSignals: started.resolve,
    write,
    onLost: (listener) => (lost = listener),
  }).then(
    (code) => {
      fate = (code === 126 || code === 127) && refusal.test(firstOutput) ? 'not-started' : 'ended'
      return code
    },
    (error: unknown) => {
      say(error instanceof Error ? error.message : String(error))
      return failedStatus
    },
  )
  if (process.connected) await new Promise((resolve) => process.send?.(fate, resolve))
  if (process.stdout.writableLength > 0) await flushed('stdout')
  await new Promise(setImmediate)
  const unwritten = [...failures].find(([, error]) => error.code !== 'EPIPE')
  if (unwritten) say(`cannot write the command's ${unwritten[0]}: ${unwritten[1].message}`)
  if (process.stderr.writableLength > 0) await flushed('stderr')
  // Input that the command never read must not keep this process alive.
  process.exit(unwritten && status === 0 ? 1 : status)
}
