import type { Migration } from './migration.ts'

/** The digest that each chart version had at its first download. */
export const charts: Migration = {
  number: 38,
  name: 'charts',
  statements: [
    `create table chart_digests (
      repository text not null, name text not null, version text not null, digest text not null,
      primary key (repository, name, version))`,
  ],
}
