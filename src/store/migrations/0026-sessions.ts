import type { Migration } from './migration.ts'

/** Browser sign-in, and the dashboard's chart of deletions. */
export const sessions: Migration = {
  number: 26,
  name: 'sessions',
  statements: [
    `create table sessions (hash text primary key, kind text not null, token_id text not null references tokens (id), role text not null,
      expires_at bigint not null)`,
    'create index removals_gone on removals (gone_at) where gone_at is not null',
  ],
}
