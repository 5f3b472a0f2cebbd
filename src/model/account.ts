/** What is said of a resource of another account than the one that its backend reaches (orphans U16, R100). */
export const otherAccount = (reached: string, scope: string): string =>
  `the backend's credentials are for account ${reached}, but the resource is in account ${scope}`

export const credentialsAgain = (scope: string): string => `restore the backend's credentials for ${scope}`
