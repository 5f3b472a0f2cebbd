import type { Migration } from './migration.ts'

/** The audit log's hash chain, and the evidence of each removal. */
export const seal: Migration = {
  number: 4,
  name: 'seal',
  statements: [
    // One row with the chain's head, so that truncation of the log is detected.
    `create table chain (id text primary key, seq bigint not null, hash text not null, sealed_at bigint, lock_fence bigint not null default 0,
      lock_owner text, lock_until bigint)`,
    `insert into chain (id, seq, hash) values ('audit', 0, '${'0'.repeat(64)}')`,
    'create unique index audit_seq on audit (seq) where seq is not null',
    'create index audit_unsealed on audit (at, id) where seq is null',
    'create index audit_project on audit (project, id)',
    // JSON, written when the removal opens: who ordered it and, for an orphan, the finding, sweep, plan and ownership proofs.
    'alter table removals add column evidence text',
  ],
}
