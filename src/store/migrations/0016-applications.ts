import type { Migration } from './migration.ts'

/** The status of deployed applications. The active controller writes it, and all replicas read it. */
export const applications: Migration = {
  number: 16,
  name: 'applications',
  statements: [
    // One row per controller id: the active process, and its status of the app set and the Swarms.
    `create table app_sets (
      controller_id text primary key, body text, updated_at bigint, lock_fence bigint not null default 0, lock_owner text, lock_until bigint)`,
    // An application is on one Swarm at a time. `cluster_id` is that Swarm's id; null: it has never responded.
    `create table applications (
      controller_id text not null, application text not null, cluster_id text, spec text not null, spec_hash text not null,
      state text not null, commit_id text, sync text not null, health text not null, drift text not null, body text not null, plan text,
      plan_hash text, declared text, declared_from text, failures bigint not null default 0, due_at bigint, planned_at bigint, synced_at bigint,
      request text, ended text, updated_at bigint not null, primary key (controller_id, application))`,
  ],
}
