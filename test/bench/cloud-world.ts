/** A real engine with one cloud provider, and many leases on that cloud's fake. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { addBackend, firstStart } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine, type Engine, type EngineOptions } from '../../src/engine/engine.ts'
import { createLease } from '../../src/engine/leases/index.ts'
import { sshKeyPair } from '../../src/lib/ssh-key.ts'
import type { Provider } from '../../src/providers/contract.ts'
import { openStore } from '../../src/store/open.ts'

export const admin = { name: 'root', role: 'admin', project: null, onlyLease: null } as const

export const openCloudEngine = async (target: string, provider: Provider, options: Partial<EngineOptions> = {}): Promise<Engine> => {
  const providers = [provider]
  const store = await openStore(target)
  const engine = await createEngine({ store, providers, log: silentLog, version: 'bench', watchClocks: false, ...options })
  await firstStart(engine.context)
  return engine
}

export const countOf = async ({ context }: Engine, table: 'leases' | 'instances', state: string): Promise<number> => {
  const rows = await context.store.read(({ db }) =>
    db.selectFrom(table).select(db.fn.countAll().as('n')).where('state', '=', state).execute(),
  )
  return Number(rows[0].n)
}

export interface BenchBackend {
  provider: string
  config: Record<string, unknown>
  /** The leases are spread over these. */
  regions: string[]
}

/** Adds the backend and returns once all leases are active. The engine must be running. */
export const leaseMany = async (engine: Engine, count: number, { provider, config, regions }: BenchBackend, seconds: number) => {
  await addBackend(engine.context, admin, { name: 'cloud', provider, config })
  const common = { backend: 'cloud', ttlSeconds: seconds, idleTimeoutSeconds: seconds, sshPublicKey: sshKeyPair(randomBytes(32)).publicKey }
  for (let made = 0; made < count; made += 100) {
    const numbers = Array.from({ length: Math.min(100, count - made) }, (_, index) => made + index)
    await Promise.all(
      numbers.map((n) =>
        createLease(engine.context, admin, { ...common, slug: `box-${n}`, machine: { region: regions[n % regions.length] } }),
      ),
    )
  }
  while ((await countOf(engine, 'leases', 'provisioning')) > 0) await sleep(1000)
  const active = await countOf(engine, 'leases', 'active')
  if (active !== count) throw new Error(`only ${active} of ${count} leases became active`)
}
