/** Thrown when a step exceeds its account's rate budget. The step is deferred, which counts as neither a failure nor a try. */
import { waitText, type RateReport } from '../../model/budget.ts'

export class WaitsForBudget extends Error {
  readonly code = 'waits_for_budget'
  /** The database's time in ms. */
  readonly until: number

  constructor(until: number) {
    super(waitText(until))
    this.until = until
  }
}

/** For `catch` blocks that turn a provider's error into a result: a deferral is not a failure. */
export const rethrowIfDeferred = (error: unknown): void => {
  if (error instanceof WaitsForBudget) throw error
}

/** The rate report of a call that the budget deferred. */
export const throttled: RateReport = { throttled: true, retryAfterMs: null, limit: null, remaining: null, resetMs: null }
