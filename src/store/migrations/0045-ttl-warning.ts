import type { Migration } from './migration.ts'

/** The TTL deadline for which `lease.ending` was last recorded. */
export const ttlWarning: Migration = {
  number: 45,
  name: 'ttl-warning',
  statements: ['alter table leases add column ttl_warned_for bigint'],
}
