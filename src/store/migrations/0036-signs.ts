import type { Migration } from './migration.ts'

/** What the coordinator last saw of a machine's signs, who may mean a slug, and when a replica's clock jumped. */
export const signs: Migration = {
  number: 36,
  name: 'signs',
  statements: [
    'alter table attempts add column kept_since bigint',
    'alter table attempts add column kept_ids text',
    'alter table attempts add column listed_signs text',
    'alter table replicas add column jumped_at bigint',
    'alter table leases add column asked_slug text',
    'create index leases_asked_slug on leases (asked_slug) where asked_slug is not null',
    'alter table leases add column slug_ceded_at bigint not null default 0',
    'drop index leases_slug',
    "create unique index leases_slug on leases (project, slug, slug_ceded_at) where state in ('provisioning', 'active')",
  ],
}
