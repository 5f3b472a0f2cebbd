import type { Migration } from './migration.ts'

/** Older versions would delete boxes that later ones keep. */
export const minimumVersion: Migration = {
  number: 47,
  name: 'minimum-version',
  oldest: { version: '0.9.0', schema: 46 },
  statements: [],
}
