import type { Migration } from './migration.ts'

/** Columns and indexes for the sweep schedule and the quarantine of findings. */
export const sweeps: Migration = {
  number: 2,
  name: 'sweeps',
  statements: [
    'alter table cleanups add column id text',
    "update cleanups set id = project || '/' || backend",
    'create unique index cleanups_id on cleanups (id)',
    // The start of the last listing, and its outcome.
    'alter table cleanups add column listed_at bigint',
    'alter table cleanups add column outcome text',
    // When an operator requested a sweep, which then lists regardless of the gate.
    'alter table cleanups add column requested_at bigint',
    // Quarantine: since when the fingerprint is unchanged, and in how many complete inventories it was seen.
    'alter table findings add column backend text',
    'alter table findings add column ref text',
    'alter table findings add column attempt_id text',
    'alter table findings add column standing_since bigint',
    'alter table findings add column complete_sightings bigint not null default 0',
    'alter table findings add column last_complete_at bigint',
    'alter table findings add column sweep_id text',
    'create index findings_ref on findings (ref)',
    'create index findings_backend on findings (project, backend, state)',
    'create index ledger_project on ledger (project, owner_closed_at)',
    // Covering indexes: a sweep scans all boxes in ref order, and must not fetch a row for each.
    'create index instances_bound on instances (project, backend, ref, state, changed_at, attempt_id, location)',
    'create index instances_look on instances (ref, project, attempt_id, id, state)',
    'create index attempts_look on attempts (ref, id, token, immutable_id, native_id, location, kind, scope)',
    'create index instances_changed on instances (project, changed_at)',
    'create index removals_attempt on removals (attempt_id)',
    'create index removals_opened on removals (scope, opened_at)',
  ],
}
