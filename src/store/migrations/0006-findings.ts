import type { Migration } from './migration.ts'

/** Makes open findings unique per project and account: two accounts can use the same id, and two projects can share an account. */
export const findings: Migration = {
  number: 6,
  name: 'findings',
  statements: [
    'drop index findings_open',
    `create unique index findings_open on findings (code, target_type, target_id, (coalesce(project, '')),
      (case when target_type = 'resource' then coalesce(scope, '') else '' end)) where state = 'open'`,
  ],
}
