import type { Migration } from './migration.ts'

/** What each replica decides by, so that two which differ are noticed. */
export const settings: Migration = {
  number: 21,
  name: 'settings',
  mark: 'expand',
  statements: ['alter table replicas add column settings text'],
}
