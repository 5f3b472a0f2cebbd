import type { Migration } from './migration.ts'

/** What is failing on a backend, as JSON. */
export const backendHealth: Migration = {
  number: 46,
  name: 'backend-health',
  statements: ['alter table backends add column health text'],
}
