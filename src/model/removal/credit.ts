/** Which of a removal's recorded calls a receipt may credit with a deletion. */
import type { ReceiptCallView } from '../wire/audit.ts'

/**
 * Leaves out the calls that found their resource already gone or being deleted. Such a call still counts after an earlier one for the same
 * resource whose response was lost, because it shows the effect of that request.
 */
export const ownCalls = (calls: readonly ReceiptCallView[]): ReceiptCallView[] =>
  calls.filter(({ answer, resource }, at) => {
    if (answer?.request === undefined) return true
    const earlier = calls.slice(0, at).filter((one) => one.resource.immutableID === resource.immutableID)
    return earlier.some((one) => one.answer?.kind === 'unknown')
  })
