import type { Migration } from './migration.ts'

/** A fleet box outlives its many leases, so the leases that returned it are compacted separately. */
export const returned: Migration = {
  number: 19,
  name: 'returned',
  statements: [
    `create table compacted_leases (lease_id text primary key, ref text not null, project text not null, instance_id text not null, slug text not null,
      owner text, provider text not null, backend text not null, lease_state text, created_at bigint not null, ended_at bigint not null,
      compacted_at bigint not null)`,
    'create index compacted_leases_slug on compacted_leases (slug, created_at)',
    'create index create_requests_lease on create_requests (lease_id)',
    'create index leases_returned on leases (ended_at) where fleet is not null and ended_at is not null',
  ],
}
