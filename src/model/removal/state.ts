/** The states of a removal. */

/**
 * `preparing`: reserved, identity not bound yet; `gone`: absence verified; `gave-up`: no longer tried, and not gone (orphans R91); `closed`: a person said that
 * nothing more is to be done, and proved nothing.
 */
export const removalStates = ['preparing', 'removing', 'verifying', 'gone', 'gave-up', 'closed'] as const

export type RemovalState = (typeof removalStates)[number]
