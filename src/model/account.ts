/** The message for a resource that is in a different account than its backend's credentials. */
export const otherAccount = (reached: string, scope: string): string =>
  scope.startsWith('docker:')
    ? `the responding Docker Engine is ${reached}, but the box belongs to ${scope}`
    : `the backend's credentials are for account ${reached}, but the resource is in account ${scope}`

export const restoreCredentialsText = (scope: string): string =>
  scope.startsWith('docker:')
    ? `start the Engine ${scope} again; if it was reset, run "leasehold backend update NAME --set host=HOST" with the same host`
    : `restore the backend's credentials for ${scope}`

/**
 * Whether an update may move a backend to another scope. Naming an Engine's host again accepts the Engine that is there now. Earlier boxes
 * keep their scope, so none counts as deleted.
 */
export const acceptsNewScope = (update: { isEngine: boolean; namesHost: boolean; hostBefore: unknown; hostAfter: unknown }): boolean =>
  update.isEngine && update.namesHost && update.hostAfter === update.hostBefore

export const forgetAdvice = 'If the Engine was reset, "leasehold cleanup --forget-reset" forgets its earlier boxes'
