/** Worlds must be isolated from each other, or a seed could not reproduce a failure. */
import { expect, it } from 'vitest'
import { openUniverse, type Universe } from './universe.ts'

const inWorld = async <T>(play: (universe: Universe) => Promise<T>): Promise<T> => {
  const universe = openUniverse(1, 0, () => {})
  try {
    return await play(universe)
  } finally {
    universe.close()
  }
}

it('a timer is stopped by its own handle, never by one from an earlier world', async () => {
  const earlier = await inWorld(async () => setTimeout(() => {}, 10))
  const fired: string[] = []
  await inWorld(async (universe) => {
    setTimeout(() => fired.push('left alone'), 10)
    clearTimeout(setTimeout(() => fired.push('stopped'), 10))
    clearTimeout(earlier)
    await universe.leap(10)
  })
  expect(fired).toEqual(['left alone'])
})

it("a signal times out on its world's clock", async () => {
  const aborted = await inWorld(async (universe) => {
    const signals = [AbortSignal.timeout(60_000), AbortSignal.timeout(60_001)]
    await universe.leap(60_000)
    return signals.map((signal) => signal.aborted)
  })
  expect(aborted).toEqual([true, false])
})
