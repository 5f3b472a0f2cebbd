import type { Migration } from './migration.ts'

/** Where each service last wrote to a volume. Swarm forgets that when the service is deleted or scaled to zero. */
export const volumeWriters: Migration = {
  number: 44,
  name: 'volume-writers',
  statements: [
    `create table volume_writers (
      cluster_id text not null, volume text not null, service text not null, body text not null,
      primary key (cluster_id, volume, service))`,
  ],
}
