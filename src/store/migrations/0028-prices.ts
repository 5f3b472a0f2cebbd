import type { Migration } from './migration.ts'

/** The price of each attempt's machine, and monthly caps. Money is in millionths of its currency. */
export const prices: Migration = {
  number: 28,
  name: 'prices',
  statements: [
    'alter table attempts add column price_micros bigint',
    'alter table attempts add column price_currency text',
    'alter table attempts add column price_source text',
    'alter table attempts add column price_due_at bigint default 0',
    'create index attempts_price_due on attempts (price_due_at) where price_due_at is not null',
    'alter table findings add column has_machine bigint not null default 0',
    'alter table projects add column cap_micros bigint',
    'alter table projects add column cap_currency text',
    'alter table projects add column spent_micros bigint',
    'alter table projects add column spent_at bigint',
    'create index compacted_ended on compacted (ended_at)',
  ],
}
