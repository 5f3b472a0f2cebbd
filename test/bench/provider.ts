/** A provider package for a real `leasehold serve` on seeded leases: it lists them from the database, and refreshes access at no cost. */
import { installationOf } from '../../src/engine/installation/index.ts'
import { openStore } from '../../src/store/open.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { seededPages } from './listing.ts'

export default {
  contractVersion: 1,
  name: 'seeded',
  async load() {
    const store = await openStore(process.env['BENCH_DATABASE'])
    const context = { store, installation: await installationOf(store) }
    return {
      ...scriptedProvider('seeded'),
      list: () => seededPages({ context }),
      locationsOf: () => ['local'],
      refreshAccess: async () => ({ warning: null }),
    }
  },
}
