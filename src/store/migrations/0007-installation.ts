import type { Migration } from './migration.ts'

/** The database's identity: its location, its epoch, the tag signing keys, and stops. */
export const installation: Migration = {
  number: 7,
  name: 'installation',
  statements: [
    // Incremented at each start and adoption.
    'alter table installation add column epoch bigint not null default 0',
    // JSON: the database's location; null before the first start.
    'alter table installation add column place text',
    // Incremented while running, and copied to the marker file. A restored database has a lower value than its marker.
    'alter table installation add column mark bigint not null default 0',
    'alter table installation add column adopted_at bigint',
    // After a fork: the former installation ids (JSON list), and the time from which records belong to this installation.
    "alter table installation add column former text not null default '[]'",
    'alter table installation add column held_since bigint not null default 0',
    'create table keys (id text primary key, secret text not null, created_at bigint not null, retired_at bigint)',
    // scope: `*` stops all scopes. evidence: JSON. epoch: the newest that was seen.
    `create table stops (scope text primary key, code text not null, why text not null, evidence text not null, epoch bigint,
      since_at bigint not null)`,
    // The key that signed the attempt's tag; null: no signed tag was written.
    'alter table attempts add column mac_key text',
  ],
}
