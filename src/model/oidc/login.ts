export const sessionPrefix = 'lhs_'

/** The code that `leasehold login` and the dashboard both show, so that a person approves only their own request. */
export const loginCode = (request: string): string => `${request.slice(0, 4)}-${request.slice(4, 8)}`.toUpperCase()
