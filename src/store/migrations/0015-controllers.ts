import type { Migration } from './migration.ts'

/** The controller's identity on Swarms: the keys that sign its records, and its leases. */
export const controllers: Migration = {
  number: 15,
  name: 'controllers',
  statements: [
    // This installation's keys, and the public keys of installations that it took over, whose signatures stay valid.
    `create table controller_keys (
      public_key text primary key, controller_id text not null, instance_uid text not null, private_key text, created_at bigint not null,
      pinned_by text)`,
    'create index controller_keys_controller on controller_keys (controller_id, created_at)',
    // One row per Swarm and controller id: the active replica, and its last write to the Swarm, recorded here first.
    `create table controller_leases (
      cluster_id text not null, controller_id text not null, nonce text, beat bigint not null default 0,
      lock_fence bigint not null default 0, lock_owner text, lock_until bigint, primary key (cluster_id, controller_id))`,
  ],
}
