import type { Migration } from './migration.ts'

/** A project's limits on its leases, and the CI job that created a lease. */
export const limits: Migration = {
  number: 32,
  name: 'limits',
  statements: [
    'alter table projects add column max_ttl_seconds bigint',
    'alter table projects add column allow_retain bigint not null default 1',
    'alter table leases add column job text',
  ],
}
