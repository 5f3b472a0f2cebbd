import type { Migration } from './migration.ts'

/** The rate budget of each account, shared by all replicas, and the rows that wait for it. */
export const budgets: Migration = {
  number: 11,
  name: 'budgets',
  statements: [
    // class: create, read, delete, or all for the account as a whole. Calls are in thousandths, rates in thousandths a second.
    `create table budgets (provider text not null, scope text not null, class text not null, rate bigint, tokens bigint not null, at bigint not null,
      blocked_until bigint, throttled_at bigint, throttles bigint not null, peak bigint, primary key (provider, scope, class))`,
    // The row waits for the rate limit as long as `due_at` equals this time.
    'alter table instances add column waits_until bigint',
    'alter table removals add column waits_until bigint',
    'alter table cleanups add column waits_until bigint',
  ],
}
