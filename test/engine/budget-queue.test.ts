import { expect, it } from 'vitest'
import { createBudgets } from '../../src/engine/budget/budgets.ts'
import { eachStore } from '../support/stores.ts'

const account = { provider: 'cloud', scope: 'cloud:1' }

eachStore('steps that wait for a rate budget', (open) => {
  /** For each of `count` deletes: null if it was admitted, otherwise the time to retry. */
  const admitMany = (budgets, count: number): Promise<(number | null)[]> =>
    Promise.all(
      Array.from({ length: count }, () =>
        budgets.admit(account, 'delete').then(
          () => null,
          ({ until }) => until,
        ),
      ),
    )

  it('come back spaced at that rate', async () => {
    const waits = (
      await admitMany(
        createBudgets(await open(), () => 10),
        115,
      )
    ).filter((until) => until !== null)
    expect(waits.length).toBeGreaterThan(50)
    expect(waits.slice(1).filter((until, index) => until - waits[index] < 99)).toEqual([])
  })

  it('do not find the budget reserved by one occasional read', async () => {
    const budgets = createBudgets(await open(), () => 10)
    await budgets.pace(account, 'read')
    expect((await admitMany(budgets, 14)).filter((until) => until !== null)).toEqual([])
  })
})
