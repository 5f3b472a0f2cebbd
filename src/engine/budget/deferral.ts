/** A step that its account's rate has no room for: it is put off, fails nothing and counts as no try. */
import { waitText } from '../../model/budget.ts'

export class WaitsForBudget extends Error {
  readonly code = 'waits_for_budget'
  /** The database's time in ms. */
  readonly until: number

  constructor(until: number) {
    super(waitText(until))
    this.until = until
  }
}

/** Where a provider's failure becomes an answer: what only waits is no failure. */
export const rethrowIfDeferred = (error: unknown): void => {
  if (error instanceof WaitsForBudget) throw error
}

/** For `catch`: a failed call has no result, and a call that waits for the budget is rethrown. */
export const undefinedUnlessDeferred = (error: unknown): undefined => {
  rethrowIfDeferred(error)
  return undefined
}
