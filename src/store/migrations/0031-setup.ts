import type { Migration } from './migration.ts'

/** The setup script of a fleet, and the one that an instance was created with. */
export const setup: Migration = {
  number: 31,
  name: 'setup',
  statements: ['alter table fleets add column setup text', 'alter table instances add column setup text'],
}
