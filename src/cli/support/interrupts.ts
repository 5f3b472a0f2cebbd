import { constants } from 'node:os'
import { passedSignals } from '../../lib/remote/transport.ts'

/** The signals that the caller ignores, as under `nohup`. Node resets them when it starts, so `bin/leasehold` passes their mask or names. */
const takeIgnored = (): NodeJS.Signals[] => {
  const mask = Number.parseInt(process.env['_lh_ignored']?.slice(-8) ?? '0', 16)
  const names = process.env['_lh_ignored_names']?.split('\n') ?? []
  delete process.env['_lh_ignored']
  delete process.env['_lh_ignored_names']
  const isIgnored = (signal: NodeJS.Signals): boolean => names.includes(signal) || ((mask >>> (constants.signals[signal] - 1)) & 1) === 1
  return [...passedSignals, 'SIGPIPE' as const].filter(isIgnored)
}

const ignored = takeIgnored()

/** True under `nohup`. Every command must then outlive its terminal. */
export const ignoresHangUp = ignored.includes('SIGHUP')

/** The user, or whoever started this program, wants it to end. */
export class Interrupted extends Error {
  readonly signal: NodeJS.Signals

  constructor(signal: NodeJS.Signals) {
    super(`interrupted by ${signal}`)
    this.signal = signal
  }
}

/** The exit status of what a signal ended: 128 + its number. */
export const signalStatus = (signal: NodeJS.Signals): number => 128 + (constants.signals[signal] ?? 0)

export interface Interrupts {
  ignored: NodeJS.Signals[]
  /** Listens for the signals that are no interrupts: SIGUSR1, SIGUSR2 and the ignored ones. @returns a function that stops it */
  onOthers(listener: (signal: NodeJS.Signals) => void): () => void
  /** Replaces what a signal does from here on. `count`: how many came since this was set, the first is 1. */
  handle(handler: (signal: NodeJS.Signals, count: number) => void): void
  /** An AbortSignal that the next signal ends, with `Interrupted` as its reason. */
  abortOnNext(): AbortSignal
  /** How many came in all: the phase that a signal is handed to need not be the one that it was sent in. */
  total(): number
  /** The first interrupt; null before there is one. */
  first(): NodeJS.Signals | null
  close(): void
}

/** A terminal and a process manager may both deliver the same interrupt within this time. */
const sameWishMs = 200

/** How to stop waiting after `signal` was sent once. */
export const onceMore = (signal: NodeJS.Signals): string =>
  signal === 'SIGINT' || signal === 'SIGQUIT' ? 'a second Ctrl-C' : 'a second signal'

/** Long enough for a command that exits at once, which then needs no message. */
const momentMs = 300

/** Calls `say` in a moment, unless the answered function was called before. */
export const inAMoment = (say: () => void): (() => void) => {
  const timer = setTimeout(say, momentMs)
  timer.unref()
  return () => clearTimeout(timer)
}

/** While this is open, SIGINT, SIGQUIT, SIGTERM and SIGHUP don't end the program; they are handed to the phase that it is in. */
export const catchInterrupts = (): Interrupts => {
  let handler: (signal: NodeJS.Signals, count: number) => void = () => {}
  let other: ((signal: NodeJS.Signals) => void) | null = null
  let count = 0
  let total = 0
  let first: NodeJS.Signals | null = null
  let last = Number.NEGATIVE_INFINITY
  const listeners = passedSignals.map((signal) => {
    const listener = (): void => {
      if (signal.startsWith('SIGUSR') || ignored.includes(signal)) return other?.(signal)
      const now = performance.now()
      if (now - last < sameWishMs) return
      last = now
      count += 1
      total += 1
      first ??= signal
      handler(signal, count)
    }
    process.on(signal, listener)
    return [signal, listener] as const
  })
  const handle: Interrupts['handle'] = (next) => {
    handler = next
    count = 0
  }
  return {
    ignored,
    onOthers: (listener) => {
      other = listener
      return () => void (other = null)
    },
    handle,
    abortOnNext: () => {
      const controller = new AbortController()
      handle((signal) => controller.abort(new Interrupted(signal)))
      return controller.signal
    },
    total: () => total,
    first: () => first,
    close: () => {
      for (const [signal, listener] of listeners) process.off(signal, listener)
    },
  }
}
