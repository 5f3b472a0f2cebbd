import type { Migration } from './migration.ts'

/** Attempts and removals are kept forever. These indexes let sweeps and `status` read only the rows that they need. */
export const age: Migration = {
  number: 22,
  name: 'age',
  statements: [
    // The project is not the first column, or SQLite would prefer this index for every query by project.
    'create index attempts_places on attempts (backend, project, location)',
    "create index removals_closed on removals (attempt_id) where state = 'closed'",
    "create index removals_found on removals (scope, (coalesce(continued_at, begun_at, opened_at)), id) where substr(cause, 1, 7) = 'orphan.'",
    'create table removal_tally (id bigint primary key, through text not null, counts text not null)',
  ],
}
