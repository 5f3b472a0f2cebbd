/** Scheduled sweeps on a frozen clock, for suites about when a sweep lists and what it records. */
import { releaseLease } from '../../src/engine/leases/index.ts'
import type { SweepReport } from '../../src/engine/sweep/report.ts'
import type { Engine } from '../../src/engine/engine.ts'
import type { Log } from '../../src/engine/context.ts'
import type { SweepMode } from '../../src/model/settings/sweep.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import type { ListedResource } from '../../src/providers/contract.ts'
import { insertBackend } from '../../src/store/backends.ts'
import type { Store } from '../../src/store/store.ts'
import { eventually, startEngine } from './drain.ts'
import { ann, leaseOn, leaseWhen, makeEngine } from './engine.ts'
import { enrolAtRest } from './enrol.ts'
import { sweepsAs } from './sweep-settings.ts'
import { scriptedProvider, type Scripted } from './scripted-provider.ts'
import { advance, setClock } from './stores.ts'

export const t0 = Date.UTC(2026, 5, 1, 12)
export const intervalMs = 900_000
/** That of a provider that is not of this machine. */
export const marginMs = 600_000
export const long = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }

export interface Rounds {
  store: Store
  provider: Scripted
  engine: Engine
  settings: { mode: SweepMode; graceMs: number }
  /** Advances the clock, makes one backend's row due, and waits until it is processed. @returns its newest sweep report */
  round(afterMs?: number, backend?: string): Promise<SweepReport | null>
  cleanup(backend?: string): Promise<CleanupRow>
  certificates(): Promise<SweepReport[]>
  open(): Promise<FindingRow[]>
  /** A lease whose box is gone and whose leftover turns up again, exactly as it was recorded. */
  orphan(): Promise<{ lease: LeaseView; box: ListedResource }>
  addBackend(name: string, config?: Record<string, unknown>): Promise<void>
}
export type CleanupRow = Awaited<ReturnType<typeof cleanupOf>>
export type FindingRow = Awaited<ReturnType<typeof openFindings>>[number]

const cleanupOf = (store: Store, backend: string) =>
  store.read(({ db }) => db.selectFrom('cleanups').selectAll().where('backend', '=', backend).executeTakeFirstOrThrow())
const openFindings = (store: Store) =>
  store.read(({ db }) => db.selectFrom('findings').selectAll().where('state', '=', 'open').orderBy('id').execute())

export const sweepRounds = async (
  store: Store,
  given: { mode?: SweepMode; graceMs?: number; log?: Log; provider?: Scripted; live?: boolean } = {},
): Promise<Rounds> => {
  await setClock(store, t0)
  const provider = given.provider ?? scriptedProvider()
  const settings = { mode: given.mode ?? 'report', graceMs: given.graceMs ?? 900_000 }
  const engine = await makeEngine(store, provider, { sweeps: sweepsAs(settings), ...(given.log ? { log: given.log } : {}) })
  // Sweeps are off during startup, so that enrolment schedules none that the test did not ask for.
  settings.mode = 'off'
  await startEngine(engine, given)
  settings.mode = given.mode ?? 'report'
  const certificates = async (backend?: string): Promise<SweepReport[]> =>
    (
      await store.read(({ db }) =>
        db
          .selectFrom('sweeps')
          .selectAll()
          .$if(backend !== undefined, (query) => query.where('backend', '=', backend as string))
          .orderBy('started_at')
          .orderBy('id')
          .execute(),
      )
    ).map((row) => JSON.parse(row.certificate ?? '{}') as SweepReport)
  return {
    store,
    provider,
    engine,
    settings,
    certificates: () => certificates(),
    cleanup: (backend = 'local') => cleanupOf(store, backend),
    open: () => openFindings(store),
    async round(afterMs = 2 * intervalMs, backend = 'local') {
      await enrolAtRest(engine)
      const before = await eventually(engine, 'the cleanup is free', async () => {
        const row = await cleanupOf(store, backend)
        return row.lock_owner === null ? row : undefined
      })
      // The others wait, so that one row at a time is looked at.
      await store.write((tx) => tx.db.updateTable('cleanups').set({ due_at: null }).where('lock_owner', 'is', null).execute())
      await advance(store, afterMs)
      await store.write((tx) => tx.db.updateTable('cleanups').set({ due_at: tx.now }).where('id', '=', before.id).execute())
      engine.context.signals.wake('sweep')
      await eventually(engine, 'the cleanup is processed', async () => {
        const now = await cleanupOf(store, backend)
        return now.lock_fence > before.lock_fence && now.lock_owner === null
      })
      return (await certificates(backend)).at(-1) ?? null
    },
    async orphan() {
      const lease = await leaseOn(engine, long)
      const box = provider.boxes.get(lease.cloudID ?? '') as ListedResource
      await releaseLease(engine.context, ann, lease.id, {})
      await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
      provider.boxes.set(box.resource.nativeId, box)
      return { lease, box }
    },
    addBackend: (name, config = {}) =>
      store.write(async (tx) => {
        await insertBackend(tx, {
          project: 'default',
          name,
          provider: provider.name,
          config: JSON.stringify(config),
          scope: null,
          is_default: 0,
        })
      }),
  }
}

/** Stops every engine after each test. */
export const engines = (): { keep: (rounds: Rounds) => Rounds; stop: () => Promise<void> } => {
  const kept: Rounds[] = []
  return {
    keep(rounds) {
      kept.push(rounds)
      return rounds
    },
    async stop() {
      for (const one of kept.splice(0)) await one.engine.stop(0)
    },
  }
}
