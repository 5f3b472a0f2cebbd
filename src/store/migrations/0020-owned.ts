import type { Migration } from './migration.ts'

/** Which releases a controller has on each Swarm, so that one which leaves the settings is not forgotten (prune 7.2). */
export const owned: Migration = {
  number: 20,
  name: 'owned',
  mark: 'expand',
  statements: [
    `create table owned_releases (
      controller_id text not null, cluster_id text not null, swarm_name text not null, releases text not null,
      primary key (controller_id, cluster_id))`,
  ],
}
