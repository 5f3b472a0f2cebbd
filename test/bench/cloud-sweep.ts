/** A large sweep of one cloud's fake. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createToken } from '../../src/engine/admin/index.ts'
import { sweepsOff } from '../../src/model/settings/sweep.ts'
import type { Provider } from '../../src/providers/contract.ts'
import { freePort, request, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'
import { admin, leaseMany, openCloudEngine, type BenchBackend } from './cloud-world.ts'
import type { BenchDatabase } from './shared.ts'

/** Sweeps in a real coordinator, whose peak memory includes its API server and the SDK. */
export const sweepInCoordinator = async (
  { name, target }: Omit<BenchDatabase, 'drop'>,
  token: string,
  cloudEnv: Record<string, string>,
) => {
  const data = name === 'sqlite' ? dirname(target) : mkdtempSync(join(tmpdir(), 'leasehold-bench-'))
  const env = { ...cloudEnv, LEASEHOLD_LEASE_CHECK_SECONDS: '3600' }
  const coordinator = await startCoordinator({ data, port: await freePort(), env, ...(name === 'sqlite' ? {} : { databaseUrl: target }) })
  try {
    const latest = async () => {
      await sleep(1000)
      return (await request(coordinator, token, 'GET', '/v1/sweeps?limit=20')).body.sweeps.find(
        (one) => one.backend === 'cloud' && one.outcome,
      )
    }
    const sweep = await until(latest, 'the first scheduled sweep ends', 300_000)
    if (sweep.outcome !== 'clean') throw new Error(`the sweep was not clean: ${JSON.stringify(sweep)}`)
    const status = readFileSync(`/proc/${coordinator.process.pid}/status`, 'utf8')
    return {
      listed: sweep.counts.listed,
      pages: sweep.cells.reduce((total, cell) => total + cell.pages, 0),
      peakMegabytes: Math.round(Number(/VmHWM:\s+(\d+) kB/.exec(status)[1]) / 1024),
    }
  } finally {
    await coordinator.stop()
    if (name !== 'sqlite') rmSync(data, { recursive: true })
  }
}

/** Leases `count` machines through `provider`, in this process. @returns an admin token */
export const leaseForSweep = async (database: BenchDatabase, provider: Provider, count: number, backend: BenchBackend): Promise<string> => {
  const engine = await openCloudEngine(database.target, provider, { leaseCheckMs: 86_400_000, sweepSettings: () => sweepsOff('bench') })
  await engine.start()
  await leaseMany(engine, count, backend, 7200)
  const { secret } = await createToken(engine.context, admin, { name: 'bench', role: 'admin' })
  await engine.stop()
  await engine.context.store.close()
  return secret
}
