import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { periodic } from '../../src/engine/pipeline/periodic.ts'

beforeEach(() => void vi.useFakeTimers({ now: 0 }))
afterEach(() => void vi.useRealTimers())

it.each([
  ['allow', [10, 20, 30, 40], 40],
  ['skip', [10, 40], 65],
  ['queue', [10, 35, 60, 85], 110],
] as const)('with overlap %s, runs of 25 ms that are due every 10 ms start at %j, and stop ends at %i', async (overlap, starts, end) => {
  const started = []
  const work = () => new Promise((resolve) => started.push(Date.now()) && setTimeout(resolve, 25))
  const task = periodic({ everyMs: 10, overlap, work, onError: () => {} })
  task.start()
  await vi.advanceTimersByTimeAsync(40)
  const stopped = task.stop().then(() => Date.now())
  await vi.advanceTimersByTimeAsync(200)
  expect([started, await stopped]).toEqual([starts, end])
})

it('doubles the pause after each failure up to the limit, and resets it after a success', async () => {
  const [started, onError] = [[], vi.fn<() => void>()]
  const work = async () => {
    if (started.push(Date.now()) <= 3) throw new Error('failed')
  }
  const task = periodic({ everyMs: 10, overlap: 'skip', backoffUpToMs: 50, work, onError })
  task.start()
  await vi.advanceTimersByTimeAsync(130)
  await task.stop()
  expect([started, onError.mock.calls.length, vi.getTimerCount()]).toEqual([[10, 30, 70, 120, 130], 3, 0])
})

it('runDue runs once per interval, throws the error of the work, and does nothing after stop', async () => {
  const work = vi.fn<() => Promise<void>>(async () => {})
  const task = periodic({ everyMs: 10, work, onError: () => {} })
  expect([await task.runDue(0), await task.runDue(9), await task.runDue(10)]).toEqual([true, false, true])
  work.mockRejectedValueOnce(new Error('failed'))
  await expect(task.runDue(20)).rejects.toThrow('failed')
  await task.stop()
  expect([await task.runDue(30), work.mock.calls.length]).toEqual([false, 3])
})
