/**
 * Schedules all applications of an installation. A tick starts due work and waits only for the database. That work runs independently, so a
 * hung application, repository or Swarm delays no other. The database's lock keeps the loop active in one process at a time.
 */
import { event } from '../../engine/record.ts'
import { errorText } from '../../lib/redact.ts'
import type { AppSet } from '../model/app-set.ts'
import { specHash } from '../model/application.ts'
import { pruneBlocksOf, type PruneBlocks, type PruneHold } from '../model/holds.ts'
import type { DeclaredRelease } from '../model/places.ts'
import {
  listApplications,
  pushesOf,
  removeApplication,
  requestedApplications,
  saveAppSet,
  saveApplication,
} from '../../store/swarm/applications.ts'
import { appendEvents } from '../../store/events.ts'
import type { AppSetKeeper } from './app-set.ts'
import type { LoopContext } from './context.ts'
import { createEntry, applicationFactsOf, statusOf, type Entry } from './entry.ts'
import { createLeader } from './leader.ts'
import { leftoversOf } from './leftovers.ts'
import { reconcile, type ReconcileContext } from './reconcile.ts'
import { recheckRollouts } from './rollout.ts'
import type { AppSetView, LeftoversView, SwarmView } from './service.ts'
import { reportSignatures } from './signatures.ts'
import { togetherMs, type Sources } from './sources.ts'
import type { Swarms } from './swarm-place.ts'
import { about } from './status-events.ts'
import { clusterOf, declarationsOf, dueAtOnce, resolveAgain } from './declarations.ts'
import { faultLine } from '../../lib/yaml/fault.ts'
import type { SweepParts } from '../sweep/context.ts'
import { createSweeper } from '../sweep/index.ts'
import type { PruneSweepView } from '../sweep/view-types.ts'
import { inheritedHistory } from './succession.ts'
import { isExpiryPaused, jumpMs } from '../../store/expiry-time.ts'

const leftoversMs = 60_000
/** How often the overall status is written when only its timestamps changed. */
const shownMs = 60_000

/** The overall status, stored as JSON. */
export interface StoredAppSet {
  appSet: AppSetView
  swarms: readonly SwarmView[]
  leftovers: readonly LeftoversView[]
  pruneHeldBy: readonly PruneHold[]
  sweeps: readonly PruneSweepView[]
}

export interface Loop {
  /** Starts the work that is due. Never throws. */
  tick(): Promise<void>
  /** Resolves when no work is in progress. */
  settled(): Promise<void>
  /** Ticks at once, because something was requested. */
  wake(): void
  isLeader(): boolean
  stop(graceMs: number): Promise<void>
}

export interface LoopParts extends Pick<SweepParts, 'pruning' | 'reach' | 'hostname'> {
  context: LoopContext
  keeper: AppSetKeeper
  sources: Sources
  swarms: Swarms
  intervalMs: number
  /** The app set's own repository; null: it has none. */
  appSetUrl: string | null
}

export const createLoop = ({ context, keeper, sources, swarms, intervalMs, appSetUrl, pruning, reach, hostname }: LoopParts): Loop => {
  const { store, log, controllerId } = context
  const leader = createLeader(context)
  const entries = new Map<string, Entry>()
  const underway = new Set<Promise<void>>()
  let appSet: AppSet | null = null
  /** The app set that the entries were last synced with. */
  let followed: AppSet | null = null
  /** Why the latest app set load threw; null if it did not. */
  let broken: string | null = null
  let loading: Promise<void> | null = null
  let checking: Promise<void> | null = null
  let loadAt = 0
  let checkAt = 0
  let swept = ''
  let leftovers: LeftoversView[] = []
  let shown = ''
  let shownAt = 0
  let worked = false
  let awake = false
  let pushes: number | null = null
  let fetchAt: number | null = null

  const background = (what: string, work: Promise<void>): Promise<void> => {
    const guarded = work.catch((error: unknown) => log.error({ error: errorText(error) }, what)).finally(() => underway.delete(guarded))
    underway.add(guarded)
    return guarded
  }

  const declared = (): DeclaredRelease[] =>
    [...entries.values()].flatMap(({ application, shown: { declared: releases, declaredFrom } }) =>
      (releases ?? []).map((release) => ({ clusterId: declaredFrom?.clusterId ?? '', release, application: application.name })),
    )
  const sweeper = createSweeper({
    loop: context,
    leader,
    swarms,
    pruning,
    reach,
    hostname,
    declarations: () =>
      declarationsOf({ entries, swarms, appSet, followed, unloaded: broken ?? keeper.view().faults.map(faultLine).join('; ') }),
    async refresh(clusterId) {
      // A load in progress may have read the app set long ago.
      await loading
      await beginLoad(await store.now())
      await resolveAgain({ entries, swarms }, sources, clusterId, context)
    },
    recheck(names) {
      const named = [...entries.values()].filter((one) =>
        [one.application.name, ...(one.rolloutHistory.formerNames ?? [])].some((name) => names.includes(name)),
      )
      return recheckRollouts(named, swarms, context, pruning.graceMs)
    },
    wake(name) {
      const entry = entries.get(name)
      if (entry !== undefined) dueAtOnce(entry)
    },
  })
  const rendered: ReconcileContext['rendered'] = (clusterId) =>
    [...entries.values()]
      .flatMap((one) => (clusterOf(swarms, one) === clusterId ? (one.rendered?.releases ?? []) : []))
      .map((one) => one.objects)
  const reconcileContext: ReconcileContext = {
    loop: context,
    leader,
    sources,
    swarms,
    declared,
    rendered,
    entryOf: (name) => entries.get(name),
    appSetLoad: () => loading,
    sweeper,
    reach,
    graceMs: pruning.graceMs,
  }

  /** The gate and the declarations, from one snapshot of all applications. */
  const pruneBlocks = (): PruneBlocks =>
    pruneBlocksOf([...entries.values()].map((entry) => applicationFactsOf(entry, clusterOf(swarms, entry))))

  const drain = (entry: Entry): void => {
    entry.state = 'draining'
    entry.abort.abort(new Error('the application left the app set'))
    const { name } = entry.application
    const finish = async (): Promise<void> => {
      await leader.write(async (tx, holding) => saveApplication(tx, holding, statusOf(entry)))
      await entry.running
      const gone = await leader.write(async (tx, holding) => {
        await removeApplication(tx, holding, name)
        await appendEvents(tx, [event(tx, 'application.removed', {}, about(name))])
        return true
      })
      if (gone !== true) return
      // Compare by identity, so that a different entry with the same name is never deleted.
      if (entries.get(name) === entry) entries.delete(name)
      // Start an application with the same name that was added meanwhile.
      await follow()
    }
    void background(`failed to stop reconciling application ${name}`, finish())
  }

  let following: Promise<void> = Promise.resolve()
  /** Serialized, because two concurrent runs would start an application twice. */
  const follow = (): Promise<void> => {
    const turn = following.then(() => followOnce())
    following = turn.catch(() => {})
    return turn
  }

  /**
   * Compares the app set with the running entries, not with the previous file, so that a failed start is retried. Removed applications come
   * first.
   */
  const followOnce = async (): Promise<void> => {
    if (appSet === null || !leader.isLeader()) return
    const now = await store.now()
    const set = appSet
    const wanted = new Map(appSet.applications.map((one) => [one.name, one]))
    const rows = new Map((await store.read((session) => listApplications(session, controllerId))).map((row) => [row.application, row]))
    for (const [name, entry] of entries) if (!wanted.has(name) && entry.state !== 'draining') drain(entry)
    const stale = [...rows.keys()].filter((name) => !wanted.has(name) && !entries.has(name))
    const added = [...wanted.values()].filter((one) => !entries.has(one.name))
    const fresh = added.map((one) => createEntry(one, rows.get(one.name), now))
    const leaving = [...rows.values()].filter((row) => !wanted.has(row.application))
    for (const entry of fresh) if (!rows.has(entry.application.name)) entry.rolloutHistory = inheritedHistory(entry.application, leaving)
    const written = await leader.write(async (tx, holding) => {
      for (const name of stale) await removeApplication(tx, holding, name)
      for (const entry of fresh) await saveApplication(tx, holding, statusOf(entry))
      await appendEvents(tx, [
        ...stale.map((name) => event(tx, 'application.removed', {}, about(name))),
        ...added.filter((one) => !rows.has(one.name)).map((one) => event(tx, 'application.added', { swarm: one.swarm }, about(one.name))),
      ])
      return true
    })
    if (written !== true) return
    for (const entry of fresh) entries.set(entry.application.name, entry)
    for (const entry of entries.values()) {
      const application = wanted.get(entry.application.name)
      if (application === undefined || entry.state === 'draining') continue
      const hash = specHash(application)
      if (hash === entry.specHash) continue
      // A changed application has its failures reset and is reconciled at once.
      entry.application = application
      entry.specHash = hash
      entry.shown = { ...entry.shown, failures: 0 }
      entry.outages = 0
      dueAtOnce(entry)
      entry.hurry.abort(new Error('the application changed in the app set'))
    }
    followed = set
  }

  const load = async (now: number): Promise<void> => {
    try {
      appSet = (await keeper.refresh(now, leader)) ?? appSet
      broken = null
    } catch (error) {
      broken = errorText(error)
      throw error
    }
    await follow()
    const urls = [...entries.values()].map((entry) => entry.application.source.repoURL)
    if (appSet !== null) await sources.reclaim(new Set(appSetUrl === null ? urls : [...urls, appSetUrl]))
  }

  const beginLoad = (now: number): Promise<void> => {
    loadAt = now + intervalMs
    loading ??= background('failed to reconcile the app set', load(now)).finally(() => (loading = null))
    return loading
  }

  const checkLeftovers = async (): Promise<void> => {
    const { faults } = keeper.view()
    // An unreadable app set would look like one that declares nothing.
    const doubt = faults.length === 0 ? null : 'the current app set failed to load'
    leftovers = await Promise.all(
      swarms.places().map(async ({ name, clusterId, snapshots }) => {
        const snapshot = await snapshots.within(leftoversMs)
        if (snapshot.records.kind === 'read') await reportSignatures(context, leader, snapshot.records.records)
        const found = leftoversOf(name, clusterId, controllerId, snapshot, pruneBlocks().desired, await store.now())
        return { ...found, unknown: found.unknown ?? doubt }
      }),
    )
  }

  const begin = (entry: Entry): void => {
    entry.hurry = new AbortController()
    entry.isPollDue = false
    const pass = background(
      `the reconciliation of ${entry.application.name} failed unexpectedly`,
      reconcile(reconcileContext, entry),
    ).finally(() => (entry.running = null))
    entry.running = pass
  }

  const show = async (now: number): Promise<void> => {
    const body: StoredAppSet = {
      appSet: keeper.view(),
      swarms: swarms.views(),
      leftovers,
      pruneHeldBy: pruneBlocks().blockedBy,
      sweeps: sweeper.views(),
    }
    const text = JSON.stringify(body, (key, value: unknown) => (key === 'lookedAt' || key === 'triedAt' || key === 'sweptAt' ? 0 : value))
    if (text === shown && now - shownAt < shownMs) return
    if ((await leader.write(async (tx, holding) => (await saveAppSet(tx, holding, JSON.stringify(body)), true))) === true) {
      shown = text
      shownAt = now
    }
  }

  const takeRequests = async (): Promise<void> => {
    const asked = new Map(
      (await store.read((session) => requestedApplications(session, controllerId))).map((one) => [one.application, one.request]),
    )
    for (const entry of entries.values()) {
      const request = asked.get(entry.application.name) ?? null
      const before = entry.request
      entry.request = request
      if (request === null || request === before || request === entry.deferredRequest) continue
      dueAtOnce(entry)
      if (entry.running !== null) entry.hurry.abort(new Error('a sync was requested'))
    }
  }

  /** Waits out the window in which fetches are shared, so that none predates the push. That also merges a burst of pushes. */
  const takePushes = async (now: number): Promise<void> => {
    if (fetchAt !== null && now >= fetchAt) {
      fetchAt = null
      loadAt = 0
      for (const entry of entries.values()) dueAtOnce(entry)
    }
    if (fetchAt !== null) return
    const count = await store.read((session) => pushesOf(session, controllerId))
    if (pushes !== null && count !== pushes) fetchAt = now + togetherMs
    pushes = count
  }

  /** Another process is now active, so the work in progress here must report and write nothing more. */
  const abortAll = async (why: string): Promise<void> => {
    for (const entry of entries.values()) entry.abort.abort(new Error(why))
    entries.clear()
    sweeper.abortAll(why)
    followed = null
    appSet = null
    leftovers = []
    shown = ''
    await swarms.leave()
  }

  const beginDue = (now: number): void => {
    for (const entry of entries.values()) {
      if (entry.state === 'draining' || entry.running !== null || entry.dueAt > now) continue
      const found = swarms.found(entry.application.swarm)
      if (found.kind === 'unknown' && !found.asked) continue
      begin(entry)
    }
  }

  let tickedAt = 0
  /** After the database's clock was set back. */
  const restartTimers = (now: number): void => {
    loadAt = checkAt = 0
    for (const entry of entries.values()) entry.dueAt = Math.min(entry.dueAt, now)
    sweeper.abortAll("the database's clock was set back")
  }

  const tickOnce = async (): Promise<void> => {
    const holding = await leader.tick()
    if (worked && !holding) await abortAll('another process is now active for this controller id')
    if (holding && !worked) loadAt = checkAt = 0
    worked = holding
    swarms.tick(holding)
    if (!holding) return
    const now = await store.now()
    if (now < tickedAt - jumpMs) restartTimers(now)
    tickedAt = now
    await takePushes(now)
    if (now >= loadAt && loading === null) void beginLoad(now)
    await takeRequests()
    beginDue(now)
    // Refresh the leftovers whenever a sweep finds or deletes something, or a sync records a new release.
    const targets = [
      ...sweeper.views().flatMap(({ items }) => items.map((one) => one.target)),
      ...[...entries.values()].flatMap((entry) => entry.shown.releases.flatMap(({ uid }) => uid ?? [])),
    ].join()
    if (targets !== swept) checkAt = 0
    swept = targets
    if (now >= checkAt && checking === null && loading === null && appSet !== null && swarms.places().length > 0) {
      checkAt = now + leftoversMs
      checking = background('failed to check for leftover resources', checkLeftovers()).finally(() => (checking = null))
    }
    const maySweep = keeper.view().triedAt !== null && !isExpiryPaused(store, now)
    if (maySweep) for (const sweep of sweeper.tick(now)) void background('a Swarm sweep failed unexpectedly', sweep)
    await show(now)
  }

  let ticking: Promise<void> | null = null
  let stopped = false
  const tick = (): Promise<void> => {
    awake = false
    if (stopped) return Promise.resolve()
    ticking ??= tickOnce()
      .catch((error: unknown) => log.error({ error: errorText(error) }, 'failed to reconcile applications'))
      .finally(() => (ticking = null))
    return ticking
  }
  const ended = async (): Promise<void> => {
    do {
      await ticking
      await swarms.settled()
      await Promise.all(underway)
    } while (underway.size > 0 || ticking !== null)
  }
  return {
    tick,
    settled: ended,
    wake() {
      if (awake) return
      awake = true
      setImmediate(() => void tick())
    },
    isLeader: () => leader.isLeader(),
    async stop(graceMs) {
      stopped = true
      // Waits end at once, while writes may finish.
      for (const entry of entries.values()) entry.hurry.abort(new Error('the process is shutting down'))
      const grace = Promise.withResolvers<void>()
      const timer = setTimeout(grace.resolve, graceMs)
      await Promise.race([ended(), grace.promise])
      clearTimeout(timer)
      for (const entry of entries.values()) entry.abort.abort(new Error('the process is shutting down'))
      sweeper.abortAll('the process is shutting down')
      sources.stop()
      await swarms.leave()
      await leader.leave()
    },
  }
}
