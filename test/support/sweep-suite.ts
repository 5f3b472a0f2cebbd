/** Sweeps as their schedule makes them on a started engine, with its rows to look at: what the suites of sweeps share. */
import { afterEach } from 'vitest'
import type { Engine } from '../../src/engine/engine.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import type { SweepMode } from '../../src/model/settings/sweep.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import type { ListedResource } from '../../src/providers/contract.ts'
import type { Store } from '../../src/store/store.ts'
import { eventually, startEngine } from './drain.ts'
import { ann, leaseOn, leaseWhen, makeEngine } from './engine.ts'
import { enrolAtRest } from './enrol.ts'
import { scriptedProvider } from './scripted-provider.ts'
import { advance, setClock, type OpenStore } from './stores.ts'
import { intervalMs, t0 } from './sweep-rounds.ts'
import { sweepsAs } from './sweep-settings.ts'

export const sweepSuite = (open: OpenStore) => {
  const engines: Engine[] = []
  afterEach(async () => {
    for (const engine of engines.splice(0)) await engine.stop(0)
  })

  const world = async (mode: SweepMode = 'report', graceMs = 900_000, options: { live?: boolean } = {}) => {
    const store = await open()
    await setClock(store, t0)
    const provider = scriptedProvider()
    const settings = { mode, graceMs }
    const engine = await makeEngine(store, provider, { sweeps: sweepsAs(settings) })
    engines.push(engine)
    await startEngine(engine, options)
    return { store, provider, engine, settings }
  }
  type World = Awaited<ReturnType<typeof world>>

  const certificates = (store: Store) => store.read(({ db }) => db.selectFrom('sweeps').selectAll().orderBy('id').execute())
  const cleanup = (store: Store) => store.read(({ db }) => db.selectFrom('cleanups').selectAll().executeTakeFirstOrThrow())
  const findings = (store: Store) => store.read(({ db }) => db.selectFrom('findings').selectAll().orderBy('id').execute())
  const openFindings = async (store: Store) => (await findings(store)).filter((row) => row.state === 'open')

  /** Advances the clock and runs the next scheduled sweep. @returns the newest sweep report */
  const nextSweep = async ({ store, engine }: Pick<World, 'store' | 'engine'>, afterMs = 2 * intervalMs) => {
    await enrolAtRest(engine)
    // A sweep already in progress would finish without raising the fence again.
    const before = await eventually(engine, 'the cleanup is free', async () => {
      const row = await cleanup(store)
      return row.lock_owner === null ? row : undefined
    })
    await advance(store, afterMs)
    await store.write((tx) => tx.db.updateTable('cleanups').set({ due_at: tx.now }).where('lock_owner', 'is', null).execute())
    engine.context.signals.wake('sweep')
    await eventually(engine, 'the cleanup is processed', async () => {
      const now = await cleanup(store)
      return now.lock_fence > before.lock_fence && now.lock_owner === null
    })
    return (await certificates(store)).at(-1)
  }

  /** A lease whose box is gone and whose leftover turns up again, exactly as it was recorded: an orphan. */
  const orphanOn = async (w: World): Promise<{ lease: LeaseView; box: ListedResource }> => {
    const lease = await leaseOn(w.engine)
    const box = w.provider.boxes.get(lease.cloudID ?? '') as ListedResource
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    w.provider.boxes.set(box.resource.nativeId, box)
    return { lease, box }
  }
  return { world, certificates, cleanup, findings, openFindings, nextSweep, orphanOn }
}
