/** An engine on a store with a project, a backend and an actor, for suites that drive it. */
import type { Actor } from '../../src/engine/actor.ts'
import { createEngine, type Engine } from '../../src/engine/engine.ts'
import { silentLog, type Log } from '../../src/engine/context.ts'
import type { Provider } from '../../src/providers/contract.ts'
import { insertBackend } from '../../src/store/backends.ts'
import { insertProject } from '../../src/store/projects.ts'
import type { SweepSettings } from '../../src/model/settings/sweep.ts'
import type { Store } from '../../src/store/store.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { createLease, getLease, type CreateInput } from '../../src/engine/leases/index.ts'
import { eventually, startEngine } from './drain.ts'

export const ann: Actor = { name: 'ann', role: 'user', project: 'default', onlyLease: null }
export const root: Actor = { name: 'root', role: 'admin', project: null, onlyLease: null }

let slugs = 0
/** Random slugs repeat, and then a slug names another lease than the test means. */
export const newSlug = (): string => `test-box${++slugs}`

/** Not started yet. The clock is watched only where a suite asks for it: most move it themselves. */
export const makeEngine = async (
  store: Store,
  provider: Provider,
  options: { watchClocks?: boolean; log?: Log; sweeps?: (provider: string) => SweepSettings } = {},
): Promise<Engine> => {
  const engine = await createEngine({
    store,
    providers: [provider],
    log: options.log ?? silentLog,
    version: 'test',
    newSlug,
    watchClocks: options.watchClocks ?? false,
    ...(options.sweeps ? { sweepSettings: options.sweeps } : {}),
  })
  await store.write(async (tx) => {
    await insertProject(tx, 'default')
    await insertBackend(tx, { project: 'default', name: 'local', provider: provider.name, config: '{}', scope: null, is_default: 1 })
  })
  return engine
}

/** An engine that works only inside `drain`. It needs no cleanup. */
export const manualEngine = async (...given: Parameters<typeof makeEngine>): Promise<Engine> => {
  const engine = await makeEngine(...given)
  await startEngine(engine)
  return engine
}

/** Creates a lease and returns it once provisioning has ended. */
export const leaseOn = async (engine: Engine, input: CreateInput = {}, actor: Actor = ann): Promise<LeaseView> => {
  const { lease } = await createLease(engine.context, actor, input)
  return leaseSettled(engine, lease.id)
}

/** Returns the lease once provisioning has ended. */
export const leaseSettled = (engine: Engine, id: string): Promise<LeaseView> =>
  leaseWhen(engine, id, (view) => view.state !== 'provisioning')

/** Returns the lease once it satisfies `ready`. */
export const leaseWhen = (engine: Engine, id: string, ready: (lease: LeaseView) => boolean): Promise<LeaseView> =>
  eventually(engine, `lease ${id} reaches the expected state`, async () => {
    const lease = await getLease(engine.context, root, id)
    return ready(lease) ? lease : undefined
  })
