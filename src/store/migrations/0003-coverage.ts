import type { Migration } from './migration.ts'

/** State kept between sweeps: the coverage of each cell, circuit breakers, and operator overrides. */
export const coverage: Migration = {
  number: 3,
  name: 'coverage',
  statements: [
    // One row per location and kind of a backend's account: its watermark, and how many resources had readable tags.
    `create table cells (
      project text not null,
      backend text not null,
      scope text not null,
      location text not null,
      kind text not null,
      state text not null,
      why text,
      listed_at bigint not null,
      clean_at bigint,
      readable bigint,
      unreadable text not null default '[]',
      primary key (project, backend, scope, location, kind)
    )`,
    // One row for each account whose listings fail, shared by all backends in it.
    `create table circuits (
      provider text not null,
      scope text not null,
      failures bigint not null,
      failed_at bigint not null,
      open_until bigint,
      error text not null,
      primary key (provider, scope)
    )`,
    // JSON: who overrode the inventory sanity check for one sweep, and for which counts.
    'alter table cleanups add column let_pass text',
    // Kept after a later success, because a failure restarts the canaries for that kind of removal.
    'alter table removals add column first_failed_at bigint',
    // A removal with exhausted retries remains until absence is verified, and another removal may delete its leftovers.
    'drop index removals_open',
    "create unique index removals_open on removals (attempt_id) where state not in ('gone', 'gave-up')",
  ],
}
