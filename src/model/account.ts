/** The message for a resource that is in a different account than its backend's credentials. */
export const otherAccount = (reached: string, scope: string): string =>
  `the backend's credentials are for account ${reached}, but the resource is in account ${scope}`

export const restoreCredentialsText = (scope: string): string => `restore the backend's credentials for ${scope}`
