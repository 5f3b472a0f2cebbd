import type { Migration } from './migration.ts'

/** When a machine's backstop fires, and whether only a person can lift the failure of a removal. */
export const backstop: Migration = {
  number: 33,
  name: 'backstop',
  statements: [
    'alter table attempts add column backstop text',
    'alter table attempts add column backstop_at bigint',
    'alter table removals add column refusal text',
  ],
}
