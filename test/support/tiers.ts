/** `CI=true npm test` runs everything. Plain `npm test` skips the suites that need a service or take long. */
export const isFullRun = (ci: string | undefined): boolean => ci !== undefined && !['', '0', 'false'].includes(ci)

export const fullRun = isFullRun(process.env.CI)
