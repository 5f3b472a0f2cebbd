import type { Migration } from './migration.ts'

/** Removals on Swarms, and operator overrides of the prune gate. Prune shares the findings, plans and audit tables with sweeps. */
export const prune: Migration = {
  number: 17,
  name: 'prune',
  statements: [
    `create table prune_removals (
      id text primary key, controller_id text not null, cluster_id text not null, release_name text not null, application text not null,
      state text not null, body text not null, opened_at bigint not null, ended_at bigint)`,
    'create index prune_removals_opened on prune_removals (controller_id, cluster_id, opened_at)',
    'create index prune_removals_open on prune_removals (controller_id, cluster_id) where ended_at is null',
    'create index prune_removals_release on prune_removals (release_name)',
    `create table prune_overrides (
      controller_id text not null, application text not null, body text not null, until_at bigint not null,
      primary key (controller_id, application))`,
  ],
}
