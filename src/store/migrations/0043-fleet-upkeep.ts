import type { Migration } from './migration.ts'

/** What a fleet needs to replace its boxes, and to retry after errors. */
export const fleetUpkeep: Migration = {
  number: 43,
  name: 'fleet-upkeep',
  statements: [
    'alter table instances add column made_from text',
    'alter table instances add column replace_cause text',
    'alter table fleets add column retried_at bigint',
  ],
}
