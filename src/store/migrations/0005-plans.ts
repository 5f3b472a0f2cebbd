import type { Migration } from './migration.ts'

/** Deletion plans that an operator reviews and approves. */
export const plans: Migration = {
  number: 5,
  name: 'plans',
  statements: [
    // All JSON. entries: the groups to delete, with their evidence; pending: targets neither started nor dropped; dropped: targets.
    `create table plans (id text primary key, project text not null, backend text not null, provider text not null, scope text not null,
      entries text not null, pending text not null, dropped text not null, ours bigint not null, why text, state text not null, made_by text not null,
      made_at bigint not null, seen_at bigint not null, approved_by text, approved_at bigint, approval_reason text, settled_at bigint)`,
    'create index plans_of_backend on plans (project, backend, state)',
  ],
}
