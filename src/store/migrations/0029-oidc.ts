import type { Migration } from './migration.ts'

/** Browser sessions of people who signed in with OIDC. They have no API token behind them. */
export const oidc: Migration = {
  number: 29,
  name: 'oidc',
  statements: [
    'create table oidc_sessions (hash text primary key, issuer text not null, claims text not null, expires_at bigint not null)',
  ],
}
