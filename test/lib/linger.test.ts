import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { discardedOutput, linger } from '../../src/lib/remote/linger.ts'

beforeEach(() => void vi.useFakeTimers({ now: 0 }))
afterEach(() => void vi.useRealTimers())

it.each([
  ['closed outputs', { closed: Promise.resolve() }, 0, null],
  ['a silent job', {}, 2000, null],
  ['a job that only greets', { receivedBytes: () => Math.min(Date.now(), 300) }, 2000, null],
  ['a job that prints each second', { receivedBytes: () => Math.floor((Date.now() + 950) / 1000) }, 2000, discardedOutput],
  ['a slow reader', { isPaused: () => Date.now() <= 5000 }, 7000, null],
  ['a slow reader of an endless job', { isPaused: () => true, receivedBytes: () => Date.now() * 1000 }, 2900, discardedOutput],
])('reads on for %s', async (_, output, ms, warning) => {
  const idle = { closed: new Promise(() => {}), receivedBytes: () => 0, isPaused: () => false }
  const result = linger({ ...idle, ...output }).then((said) => [Date.now(), said])
  await vi.advanceTimersByTimeAsync(10_000)
  expect(await result).toEqual([ms, warning])
})
