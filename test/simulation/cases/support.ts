/**
 * An engine and the simulated cloud on one frozen clock. The engine is manual unless `live` is set. A test changes single answers of the cloud with
 * faults, or with hooks when it must act at an exact moment.
 */
import { makeMac } from '../../../src/engine/identity/keyring.ts'
import { readInstallation } from '../../../src/store/installation.ts'
import { listKeys } from '../../../src/store/keys.ts'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { dryRunSweep, listSweeps, type SweepInput } from '../../../src/engine/admin/index.ts'
import type { Engine } from '../../../src/engine/engine.ts'
import { createLease, getLease, type CreateInput } from '../../../src/engine/leases/index.ts'
import { hex } from '../../../src/lib/ids.ts'
import type { SweepMode } from '../../../src/model/settings/sweep.ts'
import type { LeaseView, SweepView } from '../../../src/model/wire/index.ts'
import type { Provider } from '../../../src/providers/contract.ts'
import { openCloud, type Cloud, type Resource } from '../../../src/providers/simulated/cloud.ts'
import type { FaultSpec } from '../../../src/providers/simulated/faults.ts'
import { createSimulatedProvider } from '../../../src/providers/simulated/index.ts'
import type { Kind } from '../../../src/providers/simulated/words.ts'
import { readEvents } from '../../../src/store/events.ts'
import type { AttemptRow } from '../../../src/store/attempts.ts'
import type { FindingRow } from '../../../src/store/findings.ts'
import type { Store } from '../../../src/store/store.ts'
import { drain, eventually, isManual, runSweep, startEngine } from '../../support/drain.ts'
import { ann, makeEngine, root } from '../../support/engine.ts'
import { isAtRest, setClock } from '../../support/stores.ts'
import { sweepsAs } from '../../support/sweep-settings.ts'
import { briefly, until } from '../../support/until.ts'
import { instrument, type Call, type Hooks } from './instrumented.ts'

export const t0 = Date.UTC(2026, 5, 1, 12)
/** The default margin for a local provider without a visibility delay. */
export const marginMs = 5_000
export const graceSeconds = 900
export const long = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }
const maxSteps = 1_000
export const requestKey = (): string => `cat_${hex(16)}`

export interface Case {
  store: Store
  cloud: Cloud
  provider: Provider
  engine: Engine
  hooks: Hooks
  /** Operations that the engine asked the provider for, oldest first. */
  calls: Call[]
  settings: { mode: SweepMode; graceMs: number; reportEveryMs: number }
  count(op: Call['op'], id?: string): number
  /** Moves the clock of the database and the cloud. A manual engine is drained before and after; a live one is woken. */
  advance(seconds: number): Promise<number>
  /** Like `advance`, but runs nothing. */
  moveClock(seconds: number): Promise<unknown>
  /** Advances repeatedly, finishing due work before and after each step. Do not use while a call hangs. */
  advanceInSteps(steps: number, stepSeconds: number): Promise<void>
  /** Advances the clock in steps until the condition is true. */
  advanceUntil(holds: () => boolean | Promise<boolean>, what: string, stepSeconds?: number): Promise<void>
  /** Requests a sweep after `seconds`. */
  sweep(seconds?: number, input?: SweepInput): Promise<SweepView>
  /** Runs a scheduled sweep after `seconds`. It lists only if there is a reason to. @returns the newest sweep report */
  scheduled(seconds?: number): Promise<SweepView | undefined>
  dryRun(): Promise<SweepView>
  lease(input?: CreateInput): Promise<LeaseView & { cloudID: string }>
  /** Marks the lease as ended in the database without deleting its machine. */
  deregister(lease: LeaseView): Promise<void>
  /** A deregistered lease. */
  orphan(input?: CreateInput): Promise<LeaseView & { cloudID: string }>
  attemptOf(lease: LeaseView): Promise<AttemptRow>
  /** Creates a resource as if the lease's attempt had created it beside its machine. */
  launch(lease: LeaseView, kind: Kind, more?: { name?: string; token?: string | null; tags?: Record<string, string> }): Promise<Resource>
  fault(operation: FaultSpec['operation'], effect: FaultSpec['effect'], more?: Partial<FaultSpec>): void
  open(): Promise<FindingRow[]>
  /** The open findings, as `code resource`. */
  told(): Promise<string[]>
  events(code: string): Promise<Awaited<ReturnType<typeof readEvents>>>
  /** Ids of the running cloud resources. */
  running(): string[]
  isRunning(id: string): boolean
  /** Waits until the resource has ended and its removal, if any, has recorded that. */
  gone(id: string): Promise<void>
  /** Sets the backend's configuration. */
  configure(config: Record<string, unknown>): Promise<void>
  /** Another coordinator on the same database and cloud; the one before is stopped without waiting for its calls. */
  restart(): Promise<Engine>
  /** Stops the coordinator. */
  stop(): Promise<void>
  leaseView(id: string): Promise<LeaseView>
}

export interface Cases {
  open(
    store: Store,
    given?: { mode?: SweepMode; config?: Record<string, unknown>; start?: boolean; live?: boolean; path?: string },
  ): Promise<Case>
  /** Call after each test. */
  close(): Promise<void>
}

const none: Pick<FaultSpec, 'count' | 'lengthMs' | 'page' | 'location' | 'kind'> = {
  count: null,
  lengthMs: null,
  page: null,
  location: null,
  kind: null,
}

/** Marks the lease as ended in the database without deleting its resources. */
export const deregister = (store: Store, lease: Pick<LeaseView, 'id' | 'instanceID' | 'ref'>): Promise<void> =>
  store.write(async (tx) => {
    const id = lease.instanceID as never
    await tx.db
      .updateTable('instances')
      .set({ state: 'terminated', changed_at: tx.now, terminated_at: tx.now, due_at: null })
      .where('id', '=', id)
      .execute()
    await tx.db
      .updateTable('leases')
      .set({ state: 'failed', failure_code: 'resource_missing', ended_at: tx.now, due_at: null })
      .where('id', '=', lease.id as never)
      .execute()
    await tx.db.updateTable('attempts').set({ outcome: 'absent', ended_at: tx.now }).where('instance_id', '=', id).execute()
    await tx.db
      .updateTable('ledger')
      .set({ owner_closed_at: tx.now })
      .where('ref', '=', lease.ref as never)
      .execute()
  })

/** The signed tag that the engine wrote for this attempt, ignoring epochs. */
export const keyedTag = (store: Store, attempt: AttemptRow): Promise<{ leasehold_mac?: string }> =>
  store.read(async (session) => {
    const key = (await listKeys(session)).find((one) => one.id === attempt.mac_key)
    const own = await readInstallation(session)
    if (!key || !own) return {}
    const { scope, ref, token } = attempt
    return { leasehold_mac: makeMac(key, { installation: own.installation_id, scope, ref, attempt: token, epoch: own.epoch }) }
  })

export const openCases = (): Cases => {
  const undo: (() => Promise<void> | void)[] = []

  const open: Cases['open'] = async (store, given = {}) => {
    const folder = mkdtempSync(join(tmpdir(), 'leasehold-case-'))
    undo.push(() => rmSync(folder, { recursive: true, force: true }))
    const path = given.path ?? join(folder, 'simulated.db')
    const clock = { now: t0 }
    await setClock(store, t0)
    const hooks: Hooks = {}
    const calls: Call[] = []
    // A hanging call times out at once: nothing here waits on the wall clock.
    const sleep = async (_ms: number, signal: AbortSignal): Promise<void> => signal.throwIfAborted()
    const provider = instrument(createSimulatedProvider({ dataFolder: folder, now: () => clock.now, sleep }), hooks, calls)
    const cloud = openCloud(path, () => clock.now)
    undo.push(() => cloud.close())
    const settings = { mode: given.mode ?? 'delete', graceMs: graceSeconds * 1000, reportEveryMs: 86_400_000 }
    const sweeps = sweepsAs(settings)
    const engines: Engine[] = []
    undo.push(async () => {
      await Promise.all(engines.map((engine) => engine.stop(0)))
    })
    const makeOne = async (): Promise<Engine> => {
      const engine = await makeEngine(store, provider, { sweeps })
      engines.push(engine)
      return engine
    }
    const wakeAll = (): void => {
      for (const engine of engines)
        for (const name of ['provision', 'expire', 'remove', 'sweep', 'fleet'] as const) engine.context.signals.wake(name)
    }
    const drainIfManual = async (): Promise<void> => {
      if (isManual(one.engine)) await drain(one.engine)
    }
    const moveClock = async (seconds: number): Promise<void> => {
      await drainIfManual()
      clock.now = (await store.now()) + seconds * 1000
      await setClock(store, clock.now)
      wakeAll()
    }
    const rests = (): Promise<boolean> => isAtRest(store)
    const configure = async (config: Record<string, unknown>): Promise<void> => {
      // As when a backend is added: the provider learns its delays.
      const { onMissingMember } = config
      const parsed = { ...provider.parseConfig({ path, group: 'machine', ...config }), onMissingMember }
      await store.write((tx) =>
        tx.db
          .updateTable('backends')
          .set({ config: JSON.stringify(parsed) })
          .where('name', '=', 'local')
          .where('project', '=', 'default')
          .execute(),
      )
    }
    const one: Case = {
      store,
      cloud,
      provider,
      engine: await makeOne(),
      hooks,
      calls,
      settings,
      configure,
      count: (op, id) => calls.filter((call) => call.op === op && (id === undefined || call.id === id)).length,
      moveClock,
      async advance(seconds) {
        await moveClock(seconds)
        await drainIfManual()
        return clock.now
      },
      async advanceInSteps(steps, stepSeconds) {
        await eventually(one.engine, 'the pipelines have done what was due', rests)
        for (let step = 1; step <= steps; step++) {
          await one.advance(stepSeconds)
          await until(rests, `the pipelines have done what was due at step ${step}`)
        }
      },
      async advanceUntil(holds, what, stepSeconds = 30) {
        await drainIfManual()
        for (let step = 0; !(await holds()); step++) {
          if (step === maxSteps) throw new Error(`not within ${maxSteps} steps of ${stepSeconds} s: ${what}`)
          await one.advance(stepSeconds)
          // Let live pipelines catch up before the next step, unless they hang in a call.
          if (!isManual(one.engine)) await briefly(rests, 1_500)
        }
      },
      async sweep(seconds = 60, input = {}) {
        await moveClock(seconds)
        const [view] = await runSweep(one.engine, root, { backend: 'local', ...input })
        return view as SweepView
      },
      async scheduled(seconds = 1_800) {
        const row = () => store.read(({ db }) => db.selectFrom('cleanups').selectAll().executeTakeFirstOrThrow())
        const before = await eventually(one.engine, 'the cleanup is free', async () => {
          const now = await row()
          return now.lock_owner === null ? now : undefined
        })
        await moveClock(seconds)
        await store.write((tx) => tx.db.updateTable('cleanups').set({ due_at: tx.now }).where('lock_owner', 'is', null).execute())
        wakeAll()
        await eventually(one.engine, 'the schedule is processed', async () => {
          const now = await row()
          return now.lock_fence > before.lock_fence && now.lock_owner === null
        })
        return (await listSweeps(one.engine.context, root, { limit: 1 }))[0]
      },
      async dryRun() {
        const [view] = await dryRunSweep(one.engine.context, root, { backend: 'local' }, new AbortController().signal)
        return view as SweepView
      },
      async lease(input = {}) {
        const { lease } = await createLease(one.engine.context, ann, { ...long, ...input })
        const active = await eventually(one.engine, 'the lease is settled', async () => {
          const view = await one.leaseView(lease.id)
          return view.state === 'provisioning' ? undefined : view
        })
        if (active.state !== 'active' || active.cloudID === null)
          throw new Error(`the lease is ${active.state}: ${active.failureError ?? ''}`)
        return { ...active, cloudID: active.cloudID }
      },
      deregister: (lease) => deregister(store, lease),
      async orphan(input) {
        const lease = await one.lease(input)
        cloud.rearm(lease.cloudID, 365 * 86_400_000)
        const recorded = { backstop_at: cloud.look(lease.cloudID).deadlineAt }
        await store.write(({ db }) => db.updateTable('attempts').set(recorded).where('native_id', '=', lease.cloudID).execute())
        await one.deregister(lease)
        return lease
      },
      attemptOf: (lease) =>
        store.read(({ db }) =>
          db
            .selectFrom('attempts')
            .selectAll()
            .where('ref', '=', lease.ref as never)
            .orderBy('number', 'desc')
            .executeTakeFirstOrThrow(),
        ),
      async launch(lease, kind, more = {}) {
        const attempt = await one.attemptOf(lease)
        const tags = more.tags ?? {
          leasehold_ref: lease.ref,
          leasehold_installation: one.engine.context.installation.installation_id,
          leasehold_attempt: attempt.token,
          ...(await keyedTag(store, attempt)),
          // The labels that a create writes.
          leasehold: 'true',
          created_by: 'leasehold',
        }
        const token = more.token === undefined ? attempt.token : more.token
        const spec = { kind, location: attempt.location, name: more.name ?? `${lease.slug}-${kind}`, tags, token }
        return cloud.launch([spec]).resources[0] as Resource
      },
      fault: (operation, effect, more = {}) => void cloud.addFault({ operation, effect, ...none, ...more }),
      open: () => store.read(({ db }) => db.selectFrom('findings').selectAll().where('state', '=', 'open').orderBy('id').execute()),
      told: async () => (await one.open()).map((row) => `${row.code} ${row.target_id.split('/').at(-1)}`).toSorted(),
      events: async (code) =>
        (await readEvents(store, { project: null, after: 0, limit: 500, target: null })).filter(({ event }) => event.code === code),
      running: () =>
        cloud
          .all()
          .filter((resource) => !['terminated', 'deleted'].includes(resource.state))
          .map((resource) => resource.id),
      isRunning: (id) => one.running().includes(id),
      async gone(id) {
        const recorded = (): Promise<boolean> =>
          store.read(async ({ db }) => {
            const left = await db.selectFrom('removals').select('identity').where('state', '<>', 'gone').execute()
            return left.every((row) => row.identity?.includes(`"${id}"`) !== true)
          })
        await eventually(one.engine, `${id} is gone, and that is recorded`, async () => !one.isRunning(id) && (await recorded()))
      },
      async stop() {
        const before = engines.splice(0)
        await Promise.all(before.map((engine) => engine.stop(0)))
      },
      async restart() {
        await one.stop()
        one.engine = await makeOne()
        // Reconfiguring the backend clears its default flag.
        await store.write((tx) => tx.db.updateTable('backends').set({ is_default: 1 }).where('name', '=', 'local').execute())
        await startEngine(one.engine, given)
        return one.engine
      },
      leaseView: (id) => getLease(one.engine.context, root, id),
    }
    await configure(given.config ?? {})
    if (given.start ?? true) await startEngine(one.engine, given)
    return one
  }

  return {
    open,
    async close() {
      for (const step of undo.splice(0).toReversed()) await step()
    },
  }
}
