import type { Migration } from './migration.ts'

/** What the keep rule and the backstop's loop need to know about an attempt, and since when a removal is kept from finishing. */
export const keeping: Migration = {
  number: 35,
  name: 'keeping',
  statements: [
    'alter table attempts add column requested text',
    'alter table attempts add column power text',
    'alter table attempts add column discard text',
    'alter table attempts add column orphan text',
    'alter table attempts add column watch_at bigint',
    'create index attempts_watched on attempts (watch_at) where watch_at is not null',
    'alter table removals add column kept_since bigint',
  ],
}
