import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'
import { onTestFinished, vi } from 'vitest'

/** Cuts every `timers/promises` pause of exactly `pauseMs` short until the test ends. Returns a counter of these pauses. */
export const skipPauses = (pauseMs: number): (() => number) => {
  let count = 0
  const sleep = timers.setTimeout
  const replaced = vi.spyOn(timers, 'setTimeout').mockImplementation((ms, value, options) => {
    if (ms === pauseMs) count += 1
    return sleep(ms === pauseMs ? 50 : ms, value, options)
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    replaced.mockRestore()
    syncBuiltinESMExports()
  })
  return () => count
}
