import type { Migration } from './migration.ts'

/** When each machine ended, the charges of orphans, the alerts of monthly caps, and notifications that were set aside. */
export const charges: Migration = {
  number: 34,
  name: 'charges',
  statements: [
    'alter table attempts add column machine_ended_at bigint',
    "create index attempts_running on attempts (instance_id) where outcome = 'bound'",
    `create table orphan_charges (scope text not null, immutable_id text not null, project text not null, attempt_id text not null,
      location text not null, native_id text not null, target text not null, name text not null, owner text, started_at bigint not null,
      ended_at bigint, primary key (scope, immutable_id))`,
    'create index orphan_charges_ended on orphan_charges (ended_at)',
    'alter table projects add column cap_alert_for text',
    'alter table projects add column cap_alert_percent bigint',
    'alter table outbox add column set_aside bigint not null default 0',
    'alter table outbox add column set_aside_at bigint',
    'alter table outbox add column set_aside_error text',
  ],
}
