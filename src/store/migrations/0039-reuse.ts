import type { Migration } from './migration.ts'

/** The name under which a lease is reused. Only the lease that has the name now has its key. */
export const reuse: Migration = {
  number: 39,
  name: 'reuse',
  statements: [
    'alter table leases add column reuse text',
    'alter table leases add column reuse_key text',
    'create unique index leases_reuse on leases (reuse_key) where reuse_key is not null',
  ],
}
