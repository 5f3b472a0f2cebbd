import type { Migration } from './migration.ts'

/** Makes heartbeats and bulk removals cheaper. */
export const speed: Migration = {
  number: 14,
  name: 'speed',
  statements: [
    // Every verified deletion looks for an earlier removal of the same attempt with exhausted retries, which is rare.
    "create index removals_gave_up on removals (attempt_id) where state = 'gave-up'",
  ],
  postgresql: [
    // A heartbeat or the end of an attempt changes no indexed column, so free space on the row's page avoids index writes. Applies to new
    // pages.
    'alter table leases set (fillfactor = 80)',
    'alter table attempts set (fillfactor = 90)',
  ],
}
