import { describe, expect, it } from 'vitest'
import { createSlots } from '../../src/lib/slots.ts'

const never = new AbortController().signal
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

describe('slots', () => {
  it('limit concurrency, and start waiting work in arrival order', async () => {
    const slots = createSlots(2)
    const ends: (() => void)[] = []
    const begun: number[] = []
    const works = [0, 1, 2, 3].map((one) =>
      slots.run(never, () => {
        begun.push(one)
        return new Promise<void>((resolve) => void (ends[one] = resolve))
      }),
    )
    await turn()
    expect(begun).toEqual([0, 1])
    ends[1]?.()
    await turn()
    expect(begun).toEqual([0, 1, 2])
    ends[0]?.()
    await turn()
    expect(begun).toEqual([0, 1, 2, 3])
    ends[2]?.()
    ends[3]?.()
    await Promise.all(works)
  })

  it('are freed after a failure, and an aborted waiter uses none', async () => {
    const slots = createSlots(1)
    await expect(slots.run(never, () => Promise.reject(new Error('broke')))).rejects.toThrow('broke')
    let end = (): void => {}
    const first = slots.run(never, () => new Promise<void>((resolve) => void (end = resolve)))
    const leaver = new AbortController()
    const left = slots.run(leaver.signal, () => Promise.resolve('ran'))
    const stays = slots.run(never, () => Promise.resolve('ran'))
    leaver.abort(new Error('left'))
    await expect(left).rejects.toThrow('left')
    end()
    await first
    expect(await stays).toBe('ran')
  })
})
