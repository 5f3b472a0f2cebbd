/** A monotonic clock that also counts the time that this machine sleeps. On Linux, `performance.now()` does not. */
import { uptimeSeconds } from './host.ts'

/** A smaller difference between two clocks is rounding. */
const noiseMs = 1000

const awakeMs = (): number => Number(process.hrtime.bigint() / 1_000_000n)

/** Null if the uptime could not be read, or the process was paused during the read. */
const measureSleep = (): number | null => {
  try {
    const before = awakeMs()
    const uptime = uptimeSeconds()
    if (uptime === null) return 0
    return awakeMs() - before < noiseMs / 4 ? Math.round(uptime * 1000) - before : null
  } catch {
    return null
  }
}

let slept = 0
let wallOffset = -Infinity

/** How long this machine has slept since it booted. A sleep also moves the wall clock, so the uptime is read only after that has moved. */
const sleptMs = (): number => {
  const offset = Date.now() - performance.now()
  const measured = Math.abs(offset - wallOffset) < noiseMs ? null : measureSleep()
  if (measured === null) return slept
  wallOffset = offset
  if (Math.abs(measured - slept) >= noiseMs) slept = measured
  return slept
}

const sleptBeforeStart = measureSleep() ?? measureSleep() ?? 0

/** In ms. Use it for the age of a lock, a cache or evidence. A limit on how long to wait for something uses `performance.now()`. */
export const steadyNow = (): number => {
  const sinceStart = sleptMs() - sleptBeforeStart
  return performance.now() + (sinceStart < noiseMs ? 0 : sinceStart)
}

/** The same clock, counted from this machine's boot, so that its processes agree. */
export const sinceBootMs = (): number => awakeMs() + sleptMs()
