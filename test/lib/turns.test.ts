import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { giveWay, inHaste, yieldToBursts } from '../../src/lib/turns.ts'

/** Turns of the loop that pass while `work` is under way. */
const turnsOf = async (work: Promise<unknown>): Promise<number> => {
  let over = false
  void work.finally(() => (over = true))
  for (let turns = 0; ; turns++) {
    if (over) return turns
    await nextTurn()
  }
}

describe('long work that gives way', () => {
  it('lets a request that needs several turns go first, and continues at once if none is pending', async () => {
    const answered: string[] = []
    const answer = async (): Promise<void> => {
      for (let turn = 0; turn < 4; turn++) await nextTurn()
      answered.push('answer')
    }
    const asked = inHaste(answer)
    await giveWay()
    answered.push('stretch')
    await asked
    expect(answered).toEqual(['answer', 'stretch'])
    expect(await turnsOf(giveWay())).toBeLessThanOrEqual(2)
  })

  it('still progresses beside endless requests', async () => {
    const end = Promise.withResolvers<void>()
    const asked = inHaste(() => end.promise)
    expect(await turnsOf(giveWay())).toBeLessThanOrEqual(12)
    end.resolve()
    await asked
  })

  it('pauses under heavy load, however many turns pass, and then continues', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const end = Promise.withResolvers<void>()
    const asked = Array.from({ length: 64 }, () => inHaste(() => end.promise))
    let wentOn = false
    void giveWay().then(() => (wentOn = true))
    for (let turn = 0; turn < 20; turn++) await nextTurn()
    expect(wentOn).toBe(false)
    await vi.advanceTimersByTimeAsync(25)
    expect(wentOn).toBe(true)
    end.resolve()
    await Promise.all(asked)
    expect(await turnsOf(giveWay())).toBeLessThanOrEqual(2)
  })

  it('pauses under heavy load until its allowance is used or the load ends', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const end = Promise.withResolvers<void>()
    const requests = Array.from({ length: 64 }, () => inHaste(() => end.promise))
    const resumed = []
    const [short, long] = [yieldToBursts(1000), yieldToBursts(60_000)]
    void short()
      .then(() => resumed.push('short'))
      .then(short)
      .then(() => resumed.push('short again'))
    void long().then(() => resumed.push('long'))
    await vi.advanceTimersByTimeAsync(975)
    expect(resumed).toEqual([])
    await vi.advanceTimersByTimeAsync(50)
    expect(resumed).toEqual(['short', 'short again'])
    end.resolve()
    await Promise.all(requests)
    await vi.advanceTimersByTimeAsync(25)
    expect(resumed).toEqual(['short', 'short again', 'long'])
  })

  it('does not wait for a request that failed', async () => {
    await expect(inHaste(() => Promise.reject(new Error('no')))).rejects.toThrow('no')
    expect(await turnsOf(giveWay())).toBeLessThanOrEqual(2)
  })
})
