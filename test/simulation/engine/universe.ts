/**
 * Virtual time and randomness for a generated world. While installed, timers fire only when the world advances, ids come from the seed, and
 * the wall clock is deliberately wrong (I4). Microtasks and immediates run normally: `drain` waits until none is left, and then nothing
 * happens until time advances.
 */
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import timersPromises from 'node:timers/promises'
import { hex } from '../../../src/lib/ids.ts'
import { chanceOf } from './random.ts'

interface Timer {
  due: number
  every: number | null
  run: () => void
}

const realImmediate = globalThis.setImmediate
/** The wall clock's error. */
const wallIsAheadMs = 500 * 86_400_000

/** Ids use pre-drawn random bytes. Discards them, so none crosses a world's boundary. */
const useUpDrawnBytes = (): void => void hex(4096)

export interface Universe {
  /** ms since the world began. */
  now(): number
  /** Waits until nothing can progress without advancing time. */
  drain(): Promise<void>
  /** Advances time, then fires due timers until nothing more can happen at that time. */
  leap(ms: number): Promise<void>
  /** Restores the globals. Pending timers never fire. */
  close(): void
}

/** @param moved called with each new time before timers fire @param monotonic `stands` freezes the process clock */
export const openUniverse = (
  seed: number,
  startAt: number,
  moved: (now: number) => void,
  monotonic: 'runs' | 'stands' = 'runs',
): Universe => {
  const ids = chanceOf(seed ^ 0x1d5)
  const timers = new Map<unknown, Timer>()
  let now = 0
  let immediates = 0
  let open = true

  const start = (run: () => void, ms: number, every: boolean): object => {
    const wait = Math.max(1, Math.floor(ms) || 1)
    const handle = { unref: () => handle, ref: () => handle }
    if (open) timers.set(handle, { due: now + wait, every: every ? wait : null, run })
    return handle
  }
  /** Keyed by the handle object: by number, a handle from an earlier world could stop a timer of this one. */
  const stop = (handle: unknown): void => void timers.delete(handle)
  const immediate = (run: (...args: unknown[]) => void, ...args: unknown[]): NodeJS.Immediate => {
    immediates++
    return realImmediate(() => {
      immediates--
      run(...args)
    })
  }

  const before = {
    setTimeout: globalThis.setTimeout,
    clearTimeout: globalThis.clearTimeout,
    setInterval: globalThis.setInterval,
    clearInterval: globalThis.clearInterval,
    setImmediate: globalThis.setImmediate,
  }
  const dateNow = Date.now
  const performanceNow = Reflect.get(performance, 'now') as () => number
  const mathRandom = Math.random
  const signalTimeout = Reflect.get(AbortSignal, 'timeout')
  const { randomBytes, randomFillSync, randomInt } = crypto
  const promised = timersPromises.setImmediate

  useUpDrawnBytes()
  Object.assign(globalThis, {
    setTimeout: (run: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => start(() => run(...args), ms, false),
    setInterval: (run: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => start(() => run(...args), ms, true),
    clearTimeout: stop,
    clearInterval: stop,
    setImmediate: immediate,
  })
  Date.now = () => startAt + now + wallIsAheadMs
  performance.now = () => 1_000 + (monotonic === 'runs' ? now : 0)
  Math.random = ids.next
  AbortSignal.timeout = (ms) => {
    const end = new AbortController()
    start(() => end.abort(new DOMException('timed out', 'TimeoutError')), ms, false)
    return end.signal
  }
  Object.assign(crypto, {
    randomBytes: (size: number) => Buffer.from(Array.from({ length: size }, () => ids.pick(256))),
    randomFillSync: (bytes: Buffer) => bytes.set(bytes.map(() => ids.pick(256))),
    randomInt: (options: number) => ids.pick(options),
  })
  Object.assign(timersPromises, { setImmediate: (value?: unknown) => new Promise((resolve) => immediate(() => resolve(value))) })
  syncBuiltinESMExports()

  const drain = async (): Promise<void> => {
    do await new Promise((resolve) => realImmediate(resolve))
    while (immediates > 0)
  }
  const fireDue = (): boolean => {
    const due = [...timers].filter(([, timer]) => timer.due <= now)
    if (due.length === 0) return false
    due.sort(([, one], [, two]) => one.due - two.due)
    for (const [id, timer] of due) {
      // Cleared by an earlier timer.
      if (!timers.has(id)) continue
      if (timer.every === null) timers.delete(id)
      else timer.due = now + timer.every
      timer.run()
    }
    return true
  }
  return {
    now: () => now,
    drain,
    async leap(ms) {
      now += ms
      moved(now)
      while (fireDue()) await drain()
    },
    close() {
      open = false
      timers.clear()
      Object.assign(globalThis, before)
      Date.now = dateNow
      performance.now = performanceNow
      Math.random = mathRandom
      AbortSignal.timeout = signalTimeout
      useUpDrawnBytes()
      Object.assign(crypto, { randomBytes, randomFillSync, randomInt })
      Object.assign(timersPromises, { setImmediate: promised })
      syncBuiltinESMExports()
    },
  }
}
