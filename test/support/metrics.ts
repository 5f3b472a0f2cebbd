const none = { count: 0, unknown: 0, perHour: [] }

/** What a scrape reads besides the status, when there is nothing to report. */
export const quietCleanup = {
  cleanup: { oldestOrphanSeconds: 0, oldestRemovalSeconds: 0, coverage: [] },
  costs: { leases: none, orphans: none, running: { ...none, byKind: [], byOwner: [] } },
  notifications: [],
}
