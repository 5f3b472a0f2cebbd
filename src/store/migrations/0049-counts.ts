import type { Migration } from './migration.ts'

/** With these indexes, `status` and the activity chart count without reading or sorting rows. */
export const counts: Migration = {
  number: 49,
  name: 'counts',
  statements: [
    // The condition is always true. It keeps SQLite from choosing these two for lists, which it would then have to sort.
    "create index leases_states on leases (state, project) where state <> ''",
    "create index instances_states on instances (state, project) where state <> ''",
    'create index leases_hours on leases ((created_at / 3600000), project, created_at)',
    'drop index removals_gone',
    'create index removals_hours on removals ((gone_at / 3600000), project, gone_at, opened_at) where gone_at is not null',
  ],
}
