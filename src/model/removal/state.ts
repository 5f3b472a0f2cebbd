/**
 * The states of a removal. `preparing`: reserved, identity not bound yet. `gone`: deletion verified.
 * `gave-up`: retries exhausted, and the resource is not gone. `closed`: ended by an operator, unverified.
 */
export const removalStates = ['preparing', 'removing', 'verifying', 'gone', 'gave-up', 'closed'] as const

export type RemovalState = (typeof removalStates)[number]
