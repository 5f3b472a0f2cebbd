import type { Migration } from './migration.ts'

/** The names of people who sign in with OIDC, whose owner is an opaque subject. */
export const ownerNames: Migration = {
  number: 37,
  name: 'owner-names',
  statements: [
    'create table owner_names (owner text primary key, name text not null, shown text not null)',
    'alter table leases add column owner_name text',
  ],
}
