/** The engine's provider calls: each has a deadline, and states what the rate limit means for it. Listings have their own deadlines. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import type { CallContext, Provider, InspectRequest, ResourceIdentity } from '../../providers/contract.ts'
import { WaitsForBudget } from '../budget/deferral.ts'
import { type AttemptRow, recordedKindsOf } from '../../store/attempts.ts'

/** What a failed call returns. */
export interface Fallback<F> {
  /** `defer`: a call that waits for the rate budget throws, so that its step runs again later. `fail`: it counts as failed. */
  ifThrottled: 'defer' | 'fail'
  failed: (why: string, error: unknown) => F
}

interface Limits {
  signal?: AbortSignal | undefined
  /** Default: the backend's `callDeadlineSeconds`. */
  deadlineSeconds?: number | undefined
}

/** `throw`: the caller handles every failure, including a call that waits for the rate budget. */
export type CallOptions<F> = Limits & (Fallback<F> | { ifThrottled: 'throw' })

export const unknownOutcome = (error: string): { kind: 'unknown'; error: string } => ({ kind: 'unknown', error })
export const incompleteOutcome = (why: string): { kind: 'incomplete'; why: string } => ({ kind: 'incomplete', why })
export const noOutcome = (): undefined => undefined

export const callProvider = async <T, F = never>(
  provider: Pick<Provider, 'callDeadlineSeconds'>,
  what: string,
  options: CallOptions<F>,
  send: (context: CallContext) => Promise<T>,
): Promise<T | F> => {
  const { signal = new AbortController().signal, deadlineSeconds = provider.callDeadlineSeconds } = options
  try {
    return await withDeadline(what, deadlineSeconds * 1000, signal, (inner) => send({ signal: inner }))
  } catch (error) {
    if (options.ifThrottled === 'throw' || (options.ifThrottled === 'defer' && error instanceof WaitsForBudget)) throw error
    return options.failed(errorText(error), error)
  }
}

export const inspectRequestOf = (attempt: AttemptRow, known: readonly ResourceIdentity[]): InspectRequest => {
  const { ref, location, token: attemptToken } = attempt
  return { ref, location, attemptToken, known, recordedKinds: recordedKindsOf(attempt) }
}
