/** The process of a rehearsal's coordinator: the ordinary `serve`, with a fault wrapped around its provider. */
import { once } from 'node:events'
import { loadNamedPackages } from '../../../leasing/settings/load.ts'
import { readRateSettings } from '../../../leasing/settings/rates.ts'
import { quarantineSeconds } from '../../../model/backend-test/rehearsal.ts'
import type { Settings } from '../../../model/settings/config.ts'
import { providerRegistry } from '../../../providers/registry.ts'
import { serve } from '../../serve/index.ts'
import { serveOptions } from '../../settings/start-serve.ts'
import { createCli, type Cli } from '../../support/cli.ts'
import { usageError } from '../../support/errors.ts'
import { die, withFault, type Fault } from './faults.ts'

export interface Orders {
  /** The rehearsal's own data folder. */
  folder: string
  /** The user's data folder, against which a backend's relative paths are resolved. */
  dataFolder: string
  providerPackages: Settings['providerPackages']
  sweeps: 'report' | 'delete'
  policyLabels: readonly string[]
  fault: Fault
}

export const serveAsChild = async ({ io }: Cli): Promise<void> => {
  if (!process.connected) throw usageError('--child is internal; use --full')
  process.once('disconnect', die)
  const [orders] = (await once(process, 'message')) as [Orders]
  await loadNamedPackages(orders.providerPackages)
  for (const descriptor of providerRegistry) {
    const load = descriptor.load.bind(descriptor)
    descriptor.load = async (options) => withFault(await load({ ...options, dataFolder: orders.dataFolder }), orders.fault)
  }
  // These are its only settings, so it cannot inherit a database, a pool, pruning or notifications. Providers read the real environment.
  const environment = {
    LEASEHOLD_CONFIG: '/dev/null',
    LEASEHOLD_DATA: orders.folder,
    LEASEHOLD_PORT: '0',
    LEASEHOLD_LOCAL_BACKEND: 'off',
    LEASEHOLD_SWEEPS: JSON.stringify({ policyLabels: orders.policyLabels }),
    LEASEHOLD_ORPHAN_CLEANUP_MODE: orders.sweeps,
    LEASEHOLD_ORPHAN_CLEANUP_GRACE_SECONDS: String(quarantineSeconds),
  }
  try {
    const options = await serveOptions(createCli({ ...io, environment }), {}, 'all')
    await serve({ ...options, rates: readRateSettings(io.environment) })
  } finally {
    process.off('disconnect', die)
  }
}
