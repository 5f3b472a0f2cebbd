import type { Migration } from './migration.ts'

/** Periodic checks of leased machines, findings that an operator resolved or dismissed, and the count of push webhooks. */
export const review: Migration = {
  number: 23,
  name: 'review',
  statements: [
    'alter table backends add column check_due_at bigint',
    'alter table instances add column not_found_since bigint',
    "create index instances_busy on instances (project, backend, ref) where state = 'busy'",
    'alter table findings add column dismissed_at bigint',
    'alter table findings add column reviewed_by text',
    'alter table findings add column review_reason text',
    'alter table app_sets add column pushes bigint not null default 0',
  ],
}
