import type { Migration } from './migration.ts'

/** The releases of a controller on each Swarm, so that a Swarm that is removed from the settings is not forgotten. */
export const owned: Migration = {
  number: 20,
  name: 'owned',
  statements: [
    `create table owned_releases (
      controller_id text not null, cluster_id text not null, swarm_name text not null, releases text not null,
      primary key (controller_id, cluster_id))`,
  ],
}
