import type { Migration } from './migration.ts'

/** An approver's own holds, the time that an orphan gets for its review, and the sweep that follows a quarantine. */
export const orphanDecisions: Migration = {
  number: 51,
  name: 'orphan-decisions',
  statements: [
    'alter table holds add column owner text',
    'alter table attempts add column review_until bigint',
    'alter table cleanups add column follow_up_at bigint',
  ],
}
