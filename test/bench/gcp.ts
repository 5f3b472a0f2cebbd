/** The requests and memory of a large sweep of the fake Compute Engine. */
import { createGcpProvider } from '../../src/providers/gcp/index.ts'
import { startGcp } from '../support/gcp/server.ts'
import { leaseForSweep, sweepInCoordinator } from './cloud-sweep.ts'
import type { BenchDatabase, Row } from './shared.ts'

export const gcpSweep = async (database: BenchDatabase): Promise<Row[]> => {
  const count = Number(process.env['LEASEHOLD_BENCH_GCP'] ?? 5000)
  const gcp = await startGcp()
  try {
    Object.assign(process.env, gcp.env)
    const config = { ...gcp.settings, networkTags: 'ssh' }
    const secret = await leaseForSweep(database, createGcpProvider(), count, { provider: 'gcp', config, regions: ['us-central1'] })
    gcp.calls.length = 0
    const swept = await sweepInCoordinator(database, secret, gcp.env)
    const projectChecks = gcp.calls.filter(({ path }) => path.endsWith('/zones')).length
    const figures = { ...swept, requests: gcp.calls.length - projectChecks, projectChecks }
    return [
      { bench: 'gcp sweep', database: database.name, what: `${count} instances with boot disks`, target: 'one request a page', figures },
    ]
  } finally {
    await gcp.stop()
  }
}
