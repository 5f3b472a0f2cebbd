/** A process that only syncs applications: it accepts no leases, processes none and lists no cloud. */
import { afterEach, expect, it } from 'vitest'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine, type Engine } from '../../src/engine/engine.ts'
import { createLease, putLease } from '../../src/engine/leases/index.ts'
import { hex } from '../../src/lib/ids.ts'
import { ann, leaseWhen, makeEngine } from '../support/engine.ts'
import { scriptedProvider, type Scripted } from '../support/scripted-provider.ts'
import type { Store } from '../../src/store/store.ts'
import { eachStore } from '../support/stores.ts'
import { sweepsAs } from '../support/sweep-settings.ts'

eachStore('an applications-only process', (open) => {
  const engines: Engine[] = []
  afterEach(async () => {
    for (const engine of engines.splice(0)) await engine.stop(0)
  })

  const sweepSettings = sweepsAs({ mode: 'report' })
  const whole = async (store: Store, provider: Scripted): Promise<Engine> => {
    const engine = await makeEngine(store, provider, { sweeps: sweepSettings })
    engines.push(engine)
    return engine
  }
  const forApplications = async (store: Store, provider: Scripted): Promise<Engine> => {
    const options = { store, providers: [provider], log: silentLog, version: 'test', watchClocks: false, sweepSettings }
    const engine = await createEngine({ ...options, work: 'applications' })
    engines.push(engine)
    return engine
  }

  it('refuses a lease under any key, and says where to request it', async () => {
    const [store, provider] = [await open(), scriptedProvider()]
    await whole(store, provider)
    const alone = await forApplications(store, provider)
    const refused = {
      code: 'backend_unavailable',
      message: expect.stringMatching(/only the GitOps.*coordinator/) as string,
    }
    await expect(createLease(alone.context, ann, {})).rejects.toMatchObject(refused)
    await expect(putLease(alone.context, ann, `lh_${hex(6)}`, {})).rejects.toMatchObject(refused)
  })

  it('leaves leases and sweeps to a coordinator on the same database', async () => {
    const [store, provider] = [await open(), scriptedProvider()]
    const coordinator = await whole(store, provider)
    const alone = await forApplications(store, provider)
    const { lease } = await createLease(coordinator.context, ann, {})
    await alone.start()
    for (const name of ['provision', 'sweep'] as const) alone.context.signals.wake(name)
    // Any work that it had started would finish here.
    await store.now()
    await alone.stop(10_000)
    expect(provider.calls).toEqual([])
    await coordinator.start()
    await leaseWhen(coordinator, lease.id, ({ state }) => state === 'active')
    expect(provider.count('create')).toBe(1)
  })
})
