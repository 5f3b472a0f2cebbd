/**
 * The states of a removal. `preparing`: reserved, identity not bound yet. `gone`: deletion verified.
 * `gave-up`: retries exhausted, and the resource is not gone. `closed`: ended by an operator, unverified.
 */
export const removalStates = ['preparing', 'removing', 'verifying', 'gone', 'gave-up', 'closed'] as const

export type RemovalState = (typeof removalStates)[number]

/** Each completes "the removal ...". */
export const removalStateTexts: Record<RemovalState, string> = {
  preparing: 'is being prepared',
  removing: 'is in progress',
  verifying: 'is waiting for verification',
  gone: 'is complete',
  'gave-up': 'has exhausted its retries',
  closed: 'is closed',
}

/** @param kind the recorded outcome of a delete call */
export const responseText = (kind: string): string => (kind === 'gone' ? 'Provider confirmed deletion' : `Provider response: ${kind}`)
