import type { Migration } from './migration.ts'

/** On which nodes releases keep data, and which of these nodes a removal has covered. */
export const volumes: Migration = {
  number: 18,
  name: 'volumes',
  statements: [
    `create table volume_places (
      cluster_id text not null, uid text not null, node_id text not null, volume text not null, hostname text, seen_at bigint not null,
      primary key (cluster_id, uid, node_id, volume))`,
    'create table volume_coverage (removal_id text primary key, body text not null)',
  ],
}
