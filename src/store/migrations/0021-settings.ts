import type { Migration } from './migration.ts'

/** The settings of each replica, so that differences are detected. */
export const settings: Migration = {
  number: 21,
  name: 'settings',
  statements: ['alter table replicas add column settings text'],
}
