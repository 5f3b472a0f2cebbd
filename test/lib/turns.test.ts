import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { giveWay, inHaste } from '../../src/lib/turns.ts'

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
  it('lets an answer that needs several turns go first, and goes on at once where nobody waits', async () => {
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

  it('goes on all the same beside one who never stops asking', async () => {
    const end = Promise.withResolvers<void>()
    const asked = inHaste(() => end.promise)
    expect(await turnsOf(giveWay())).toBeLessThanOrEqual(12)
    end.resolve()
    await asked
  })

  it('does not wait for one whose asking failed', async () => {
    await expect(inHaste(() => Promise.reject(new Error('no')))).rejects.toThrow('no')
    expect(await turnsOf(giveWay())).toBeLessThanOrEqual(2)
  })
})
