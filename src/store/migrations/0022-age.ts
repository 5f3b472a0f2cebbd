import type { Migration } from './migration.ts'

/** Attempts and removals stay for ever: what a sweep or a status asks of them reads only the few that it is about. */
export const age: Migration = {
  number: 22,
  name: 'age',
  mark: 'expand',
  statements: [
    // Not the project first: SQLite would take that for a short way to any attempt of a project.
    'create index attempts_places on attempts (backend, project, location)',
    "create index removals_closed on removals (attempt_id) where state = 'closed'",
    "create index removals_found on removals (scope, (coalesce(continued_at, begun_at, opened_at)), id) where substr(cause, 1, 7) = 'orphan.'",
    'create table removal_tally (id bigint primary key, through text not null, counts text not null)',
  ],
}
