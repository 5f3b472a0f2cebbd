/** Moves the database clock and the monotonic clock together, for tests that depend on the engine's caches expiring. */
import { onTestFinished, vi } from 'vitest'
import type { Engine } from '../../src/engine/engine.ts'
import type { Store } from '../../src/store/store.ts'
import { drain } from './drain.ts'
import { advance } from './stores.ts'

const maxSteps = 200
const monotonic = performance.now.bind(performance)
let elapsedMs = 0

/** How far `elapse` has moved the clocks in this test, in ms. */
export const elapsed = (): number => elapsedMs

/** Use it with a manual engine: a live worker would lose its lock. The monotonic clock is restored after the test. */
export const elapse = (store: Store, ms: number): Promise<number> => {
  elapsedMs += ms
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => monotonic() + elapsedMs)
  onTestFinished(() => {
    clock.mockRestore()
    elapsedMs = 0
  })
  return advance(store, ms)
}

/** Lets time pass in steps and drains after each, until `holds` is true. */
export const elapseUntil = async (engine: Engine, stepMs: number, what: string, holds: () => Promise<boolean>): Promise<void> => {
  await drain(engine)
  for (let step = 0; !(await holds()); step++) {
    if (step === maxSteps) throw new Error(`not within ${maxSteps} steps of ${stepMs} ms: ${what}`)
    await elapse(engine.context.store, stepMs)
    await drain(engine)
  }
}
