/** Runs commands in this process and in virtual time, which saves a start of Node.js and every wait for a step that is not due yet. */
import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'
import { onTestFinished, vi } from 'vitest'
import { runHere } from '../support/run-here.ts'

/** Until the test ends, direct mode moves the clocks forward instead of waiting for its next step. @param also a further file whose waits are skipped */
export const skipDirectWaits = (also?: string): void => {
  let skippedMs = 0
  const [sleep, wall, monotonic] = [timers.setTimeout, Date.now, performance.now.bind(performance)]
  const skip = (ms, value, options) => {
    const { stack } = new Error('caller')
    if (!stack.includes('engine/direct/run-steps.ts') && !(also && stack.includes(also))) return sleep(ms, value, options)
    skippedMs += Math.ceil(ms)
    return sleep(1, value, options)
  }
  const replaced = [
    vi.spyOn(timers, 'setTimeout').mockImplementation(skip),
    vi.spyOn(Date, 'now').mockImplementation(() => wall() + skippedMs),
    vi.spyOn(performance, 'now').mockImplementation(() => monotonic() + skippedMs),
  ]
  syncBuiltinESMExports()
  onTestFinished(() => {
    for (const one of replaced) one.mockRestore()
    syncBuiltinESMExports()
  })
}

/** @param env the variables that a cloud's client reads, until the test ends */
export const cliInProcess = (data: string, env: Record<string, string>) => {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
  return (words: string | string[]) => runHere(data, data, typeof words === 'string' ? words.split(' ') : words)
}
