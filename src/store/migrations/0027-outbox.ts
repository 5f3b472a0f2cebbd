import type { Migration } from './migration.ts'

/** How far each notification target has received the event feed. */
export const outbox: Migration = {
  number: 27,
  name: 'outbox',
  statements: [
    `create table outbox (name text primary key, after_seq bigint not null, failures bigint not null, error text, delivered_at bigint,
      busy_until bigint not null, sender text)`,
  ],
}
