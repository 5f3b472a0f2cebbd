/** What is said of a resource of another account than the one that its backend reaches (orphans U16, R100). */
export const otherAccount = (reached: string, scope: string): string =>
  `the backend reaches account ${reached}, this is of account ${scope}`

export const credentialsAgain = (scope: string): string => `give the backend credentials that reach ${scope} again`
