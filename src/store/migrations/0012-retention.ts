import type { Migration } from './migration.ts'

/** Compaction: old instances and leases leave the working tables, and a permanent summary row replaces them. */
export const retention: Migration = {
  number: 12,
  name: 'retention',
  statements: [
    `create table compacted (ref text primary key, project text not null, instance_id text not null, lease_id text, slug text not null, owner text,
      provider text not null, backend text not null, lease_state text, created_at bigint not null, ended_at bigint not null, compacted_at bigint not null)`,
    'create unique index compacted_lease on compacted (lease_id)',
    'create index compacted_slug on compacted (slug, created_at)',
    'create index instances_terminated on instances (terminated_at) where terminated_at is not null',
    "create index findings_resolved on findings (resolved_at) where state = 'resolved'",
    'create index sweeps_started on sweeps (started_at)',
    // Finds the sweeps that started or resumed a removal.
    'create index removals_begun on removals (scope, begun_at) where begun_at is not null',
    // The expiry time that the holder was last warned of.
    'alter table leases add column idle_warned_for bigint',
  ],
}
