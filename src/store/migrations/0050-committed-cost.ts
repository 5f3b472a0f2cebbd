import type { Migration } from './migration.ts'

/** A monthly cap also counts what live leases can still cost. */
export const committedCost: Migration = {
  number: 50,
  name: 'committed-cost',
  statements: [
    'alter table projects add column committed_micros bigint',
    'alter table projects add column cap_refused_for text',
    'alter table leases add column quote_micros bigint',
    'alter table leases add column quote_currency text',
  ],
}
