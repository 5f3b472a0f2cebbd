/** The `azure` provider and its real client against the fake: the requests and memory of a large sweep. */
import { createAzureProvider } from '../../src/providers/azure/index.ts'
import { subscription } from '../support/azure/fake.ts'
import { dummyToken, startAzure } from '../support/azure/server.ts'
import { leaseForSweep, sweepInCoordinator } from './cloud-sweep.ts'
import type { BenchDatabase, Row } from './shared.ts'

export const azureSweep = async (database: BenchDatabase): Promise<Row[]> => {
  const count = Number(process.env['LEASEHOLD_BENCH_AZURE'] ?? 5000)
  const azure = await startAzure({ tls: true })
  try {
    azure.fake.lag = 0
    const backend = { provider: 'azure', config: { ...azure.settings, subscription, visibilitySeconds: 60 }, regions: ['eastus'] }
    const secret = await leaseForSweep(database, createAzureProvider(dummyToken), count, backend)
    azure.calls.length = 0
    const figures = await sweepInCoordinator(database, secret, azure.env)
    const requests = azure.calls.filter(({ path }) => path.includes('/resourceGroups/')).length
    const what = `${count} groups of a VM, a NIC, a public IP and a disk`
    return [{ bench: 'azure sweep', database: database.name, what, target: 'one request a page', figures: { ...figures, requests } }]
  } finally {
    await azure.stop()
  }
}
