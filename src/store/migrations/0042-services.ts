import type { Migration } from './migration.ts'

/** A box's services, apart from `machine`, which views show. */
export const services: Migration = {
  number: 42,
  name: 'services',
  statements: ['alter table instances add column services text'],
}
