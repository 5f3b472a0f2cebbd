import type { Migration } from './migration.ts'

/** Machine choice, SSH access, placements, recorded companions, operation handles and dedicated hosts. */
export const clouds: Migration = {
  number: 24,
  name: 'clouds',
  statements: [
    'alter table leases add column ssh_key text',
    'alter table fleets add column machine text',
    'alter table instances add column machine text',
    'alter table attempts add column choice text',
    'alter table attempts add column rejection text',
    'alter table attempts add column repeats bigint not null default 0',
    'alter table attempts add column members text',
    'alter table attempts add column operation text',
    'alter table attempts add column access text',
    'create index attempts_rejected on attempts (scope, ended_at) where rejection is not null',
    'alter table removals add column operation text',
    'alter table instances add column host_zone text',
    'alter table instances add column idle_since bigint',
    'create index instances_hosts on instances (host_zone) where host_zone is not null',
    'alter table attempts add column host text',
    'create index attempts_on_hosts on attempts (host) where host is not null',
  ],
}
