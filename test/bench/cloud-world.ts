/** A real engine with the `aws` provider, and leases on the in-memory EC2. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { addBackend, firstStart } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine, type Engine, type EngineOptions } from '../../src/engine/engine.ts'
import { createLease } from '../../src/engine/leases/index.ts'
import { sshKeyPair } from '../../src/lib/ssh-key.ts'
import type { Transport } from '../../src/providers/aws/client.ts'
import { createAwsProvider } from '../../src/providers/aws/index.ts'
import { openStore } from '../../src/store/open.ts'
import { isolated } from '../support/aws/moto.ts'

Object.assign(process.env, isolated)

export const admin = { name: 'root', role: 'admin', project: null, onlyLease: null } as const

export const openAwsEngine = async (target: string, transport?: Transport, options: Partial<EngineOptions> = {}): Promise<Engine> => {
  const providers = [createAwsProvider({ installation: 'bench', transport })]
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

/** Adds the backend and returns once all leases are active. The engine must be running. */
export const leaseMany = async (
  engine: Engine,
  count: number,
  config: { regions: string[] } & Record<string, unknown>,
  seconds: number,
) => {
  const { regions } = config
  const securityGroups = regions.map((region) => `${region}/sg-00000001`)
  await addBackend(engine.context, admin, { name: 'ec2', provider: 'aws', config: { ...config, securityGroups } })
  const common = { backend: 'ec2', ttlSeconds: seconds, idleTimeoutSeconds: seconds, sshPublicKey: sshKeyPair(randomBytes(32)).publicKey }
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
