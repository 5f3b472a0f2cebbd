import type { Migration } from './migration.ts'

/** What a provisioning lease waits for, such as an image pull. Schema 24 kept that text in `access_warning`. */
export const progress: Migration = {
  number: 25,
  name: 'progress',
  statements: ['alter table leases add column progress text', "update leases set access_warning = null where state = 'provisioning'"],
}
