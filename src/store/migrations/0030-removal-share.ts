import type { Migration } from './migration.ts'

/** The calls that removals have saved up from their share of an account's rate, in thousandths. */
export const removalShare: Migration = {
  number: 30,
  name: 'removal-share',
  statements: ['alter table budgets add column removal_tokens bigint'],
}
