/** The engine: the pipelines on one store, started and stopped together. */
import { hex, uuidv7Hex } from '../lib/ids.ts'
import type { Provider } from '../providers/contract.ts'
import { isExpiryPaused, withClockWatch } from '../store/expiry-time.ts'
import type { Store } from '../store/store.ts'
import { createBudgets } from './budget/budgets.ts'
import { createEngineQueue } from './budget/engine-queue.ts'
import { metered } from './budget/metered.ts'
import { createLiveness, type Liveness } from './background/liveness.ts'
import type { EngineContext, Log } from './context.ts'
import { createPricer } from './cost/pricer.ts'
import { tendFleetBox } from './fleet/upkeep.ts'
import { wakeFleet } from './fleet/wake.ts'
import { tendHost } from './hosts/upkeep.ts'
import { noMeter, type Meter } from './meter.ts'
import { expirePipeline } from './leases/expire.ts'
import { createLeaseChecks } from './leases/check.ts'
import { installationOf } from './installation/index.ts'
import { createKeyring } from './identity/keyring.ts'
import { withEventLog } from './background/event-log.ts'
import { createSignalRelay } from './background/replica-signals.ts'
import { createPipeline } from './pipeline/index.ts'
import { fleetPipeline } from './fleet/index.ts'
import { recheckIdle } from '../store/fleets.ts'
import { provisionPipeline, type Upkeep } from './provision/index.ts'
import { createBackstopLoop } from './backstop/watch.ts'
import { removePipeline } from './remove/index.ts'
import { describeSelf, sharedSettings, type Self } from './background/replica.ts'
import { createRetention, defaultRetain, type RetainPolicy } from './background/retention.ts'
import { createSealer } from './background/seal.ts'
import { createServedBackends, type ServedBackends } from './background/served-backends.ts'
import { createSignals } from './pipeline/signals.ts'
import { noCaps, type AdmissionCaps } from '../model/lease/admission.ts'
import { defaultLeaseCheckSeconds } from '../model/lease/check.ts'
import { defaultEventsTtlSeconds } from '../model/settings/config.ts'
import { inventSlug } from '../model/lease/slug.ts'
import { defaultLimits, defaultShareExempt, type LimitPolicy } from '../model/sweep/limits.ts'
import { sweepSettings, type SweepSettings } from '../model/settings/sweep.ts'
import { createEnrolment } from './sweep/enrol.ts'
import { sweepPipeline } from './sweep/index.ts'
import { createLocationCheck } from './installation/location-check.ts'

export const upkeep: Upkeep = { tendHost, tendFleetBox, wakeFleet }

const defaultSweepSettings = (provider: string): SweepSettings => {
  const result = sweepSettings({}, { name: provider }, false)
  if (!result.ok) throw new Error(result.problem)
  return result.settings
}

export interface EngineOptions {
  store: Store
  providers: readonly Provider[]
  log: Log
  version: string
  /** The settings of a provider's sweeps; default: those of an empty environment. */
  sweepSettings?: (provider: string) => SweepSettings
  /** Default: `defaultLimits`. */
  limits?: LimitPolicy
  /** The user set `limits.sharePercent`, so it also applies to a few orphans. */
  shareIsSet?: boolean
  /** Default: none. */
  caps?: AdmissionCaps
  fourEyes?: boolean
  /** Direct mode's commands share their queues for Docker Engines through this folder. */
  queueFolder?: string
  /** A provider's calls per second and account. Default: null, which means unlimited until the provider throttles. */
  callsPerSecond?: (provider: string) => number | null
  /** How long events are kept, in ms; 0 or less: they are logged and not stored. Default: 30 days. */
  eventsTtlMs?: number
  /** How long ended leases, resolved findings and sweep reports are kept. Default: 90 days each. */
  retain?: RetainPolicy
  /** `applications`: run no pipeline and create no leases. Default: `all`. */
  work?: EngineContext['work']
  /** How often the machines of active leases are checked, in ms. */
  leaseCheckMs?: number
  /** PostgreSQL replicates synchronously, so a failover that kept this process's last commit does not stop removals. */
  synchronousFailover?: boolean
  /** Default: two random words. */
  newSlug?: () => string
  /** Missing: nothing is counted. */
  meter?: Meter
  /** false: no periodic replica heartbeats and no clock watch, for tests that move the database's clock. */
  watchClocks?: boolean
}

export interface Engine {
  context: EngineContext
  self: Self
  liveness: Liveness
  served: ServedBackends
  /**
   * Extends idle deadlines by the downtime, checks the database's location, and starts the background loops.
   * @param mode `manual` starts no loops: a test calls `runDue` instead. `pipelines` leaves only the backstop's loop to the test
   */
  start(mode?: 'background' | 'pipelines' | 'manual'): Promise<void>
  /**
   * Runs one iteration of each pipeline, in order, and then of the backstop's loop.
   * @param what `all` first runs the periodic tasks that are due by the database's clock
   * @returns false if there was nothing to do
   * @throws if a task or the processing of a row threw
   */
  runDue(what?: 'pipelines' | 'all'): Promise<boolean>
  /** Lets calls in flight finish and records their results, `graceMs` at most. The store stays open. */
  stop(graceMs?: number): Promise<void>
  ready(): boolean
  /** Resolves when the database has been forked. This engine then creates and deletes nothing, and must be replaced. */
  forked: Promise<void>
}

export const createEngine = async (options: EngineOptions): Promise<Engine> => {
  const { log } = options
  const eventsTtlMs = options.eventsTtlMs ?? defaultEventsTtlSeconds * 1000
  const logged = withEventLog(options.store, eventsTtlMs, log)
  const store: Store = logged.dialect === 'postgresql' ? withClockWatch(logged, (now) => liveness.pausedAt(now)) : logged
  const installation = await installationOf(store)
  const replicaId = `re_${uuidv7Hex(Date.now())}${hex(2)}`
  const callsPerSecond = options.callsPerSecond ?? ((): null => null)
  const budgets = createBudgets(store, callsPerSecond)
  const meter = options.meter ?? noMeter
  const context: EngineContext = {
    store,
    providers: new Map(options.providers.map((provider) => [provider.name, metered(provider, budgets, meter)])),
    budgets,
    engineQueue: createEngineQueue(options.queueFolder),
    callsPerSecond,
    installation,
    keyring: createKeyring(store, installation.installation_id),
    replicaId,
    log,
    meter,
    signals: createSignals(),
    sweepSettings: options.sweepSettings ?? defaultSweepSettings,
    limits: options.limits ?? defaultLimits,
    orphanShareExempt: options.shareIsSet === true ? 1 : defaultShareExempt,
    caps: options.caps ?? noCaps,
    newSlug: options.newSlug ?? ((): string => inventSlug([Math.random(), Math.random()])),
    fourEyes: options.fourEyes ?? false,
    work: options.work ?? 'all',
    skipped: () => served.skipped(),
    catchUp: () => liveness.catchUp(),
  }
  const retain = options.retain ?? defaultRetain
  const settings = sharedSettings(context, eventsTtlMs, retain)
  const self = describeSelf(replicaId, options.version, settings)
  const served = createServedBackends(context, settings)
  const liveness = createLiveness(store, self, log, options.watchClocks ?? true)
  const pipelines = [
    createPipeline(context, provisionPipeline(context, upkeep)),
    createPipeline(context, expirePipeline(context), (now) => {
      const isPaused = liveness.paused(now) !== null
      void liveness.catchUp()?.catch(() => {})
      return isPaused
    }),
    createPipeline(context, removePipeline(context)),
    createPipeline(context, sweepPipeline(context), (now) => isExpiryPaused(store, now)),
    createPipeline(context, fleetPipeline(context), (now) => isExpiryPaused(store, now)),
  ]
  const enrolment = createEnrolment(context)
  const leaseChecks = createLeaseChecks(context, options.leaseCheckMs ?? defaultLeaseCheckSeconds * 1000)
  const retention = createRetention(context, eventsTtlMs, retain)
  const pricer = createPricer(context)
  const backstops = createBackstopLoop(context)
  const sealer = createSealer(context)
  const signalRelay = createSignalRelay(store.news, replicaId, context.signals, log)
  const locationCheck = createLocationCheck(
    store,
    installation.installation_id,
    log,
    options.watchClocks ?? true,
    options.synchronousFailover,
  )
  context.signals.onForked(() => void locationCheck.check().catch(() => {}))
  const tasks = [liveness, locationCheck, ...(context.work === 'all' ? [served, enrolment, leaseChecks, pricer] : []), retention, sealer]
  let running = false
  void locationCheck.forked.then(() => (running = false))
  return {
    context,
    self,
    liveness,
    served,
    async start(mode = 'background') {
      await liveness.start()
      if (mode !== 'manual') await signalRelay.start()
      // A database that was moved or restored must be detected before anything is deleted.
      await locationCheck.start()
      await store.write(recheckIdle)
      if (mode === 'manual') return
      if (context.work === 'all') {
        await served.start()
        await enrolment.start()
        for (const pipeline of pipelines) pipeline.start()
        leaseChecks.start()
        pricer.start()
        if (mode === 'background') backstops.start()
      }
      retention.start()
      sealer.start()
      running = true
    },
    async runDue(what = 'pipelines') {
      let worked = false
      if (what === 'all') for (const task of tasks) if (await task.runDue(await store.now())) worked = true
      if (context.work === 'all') for (const pipeline of pipelines) if (await pipeline.runDue()) worked = true
      if (context.work === 'all' && (await backstops.run())) worked = true
      return worked
    },
    async stop(graceMs = 10_000) {
      running = false
      await Promise.all([served.stop(), enrolment.stop(), leaseChecks.stop(), pricer.stop(), backstops.stop()])
      await retention.stop()
      await Promise.all(pipelines.map((pipeline) => pipeline.stop(graceMs)))
      await sealer.stop()
      await signalRelay.stop()
      try {
        await locationCheck.stop()
      } finally {
        await liveness.stop()
      }
    },
    ready: () => running,
    forked: locationCheck.forked,
  }
}
