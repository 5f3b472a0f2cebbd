import type { Migration } from './migration.ts'

/** With these indexes, `explain`, `receipt`, filtered events and direct commands read no more as the history grows. */
export const dailyReads: Migration = {
  number: 48,
  name: 'daily-reads',
  statements: [
    // With "is not null", SQLite would read this whole index for the list of running machines.
    "create index attempts_native on attempts (native_id) where native_id <> ''",
    'create index instances_created on instances (created_at)',
    // With the project, SQLite prefers this index to `audit_project`.
    'create index audit_ref on audit (ref, project) where ref is not null',
    'create index events_code on events (code, seq)',
    'create index replicas_running on replicas (started_at) where stopped_at is null',
  ],
}
