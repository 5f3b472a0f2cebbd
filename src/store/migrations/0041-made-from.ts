import type { Migration } from './migration.ts'

/** The backend's settings when a named box was created, so that a reuse notices changes. */
export const madeFrom: Migration = {
  number: 41,
  name: 'made-from',
  statements: ['alter table leases add column made_from text'],
}
