import { setTimeout as sleep } from 'node:timers/promises'
import { beginStep } from './step.ts'

/**
 * How much longer than on a quiet machine a test waits before it says that something did not come. A deadline is no claim about
 * speed: it only decides when a test that hangs is called a failure, and a busy machine of two cores needs the longer one.
 */
export const patience = Number(process.env.LEASEHOLD_TEST_PATIENCE ?? '1')

/** A costly probe pauses for longer, so that it leaves the cores to the work that it awaits. */
const pauseAfter = (probeMs: number): number => Math.min(Math.max(20, 2 * probeMs), 200)

/** Polls until `probe` returns anything but undefined, null or false. Throws with `what` after `deadlineMs` times `patience`. */
export const until = async <T>(probe: () => T | Promise<T>, what: string, deadlineMs = 25_000): Promise<NonNullable<T>> => {
  beginStep(`waiting until ${what}`)
  const waitMs = deadlineMs * patience
  const end = performance.now() + waitMs
  for (;;) {
    const start = performance.now()
    const value = await probe()
    if (value !== undefined && value !== null && value !== false) return value
    if (performance.now() > end) throw new Error(`not within ${waitMs} ms: ${what}`)
    await sleep(pauseAfter(performance.now() - start))
  }
}

/** Polls until `holds`, or for `ms` of the wall clock: for what may well not come. */
export const briefly = async (holds: () => Promise<boolean>, ms: number): Promise<void> => {
  const end = performance.now() + ms
  while (!(await holds()) && performance.now() <= end) await sleep(20)
}
