import type { Migration } from './migration.ts'

/** Records when a removal was last resumed, separately from when a sweep first started it. */
export const continued: Migration = {
  number: 10,
  name: 'continued',
  statements: [
    // When it last resumed after a drop or exhausted retries; null: never. The daily limit and its evidence use this time.
    'alter table removals add column continued_at bigint',
  ],
}
