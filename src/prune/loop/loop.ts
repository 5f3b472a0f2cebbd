/**
 * All applications of an installation (prune 2.1, 2.4). A tick begins what is due and waits for nothing but the database; what it begins runs for itself, so
 * that an application, a repository or a Swarm that hangs keeps nobody else waiting. In one process at a time, by the database's lock.
 */
import { event } from '../../engine/record.ts'
import { errorText } from '../../lib/redact.ts'
import type { AppSet } from '../../model/prune/app-set.ts'
import { specHash } from '../../model/prune/application.ts'
import { judge, type Judgement, type PruneHold } from '../../model/prune/holds.ts'
import type { DeclaredRelease } from '../../model/prune/places.ts'
import {
  listApplications,
  pushesOf,
  removeApplication,
  requestedApplications,
  saveAppSet,
  saveApplication,
} from '../../store/prune/applications.ts'
import { appendEvents } from '../../store/events.ts'
import type { AppSetKeeper } from './app-set.ts'
import type { LoopContext } from './context.ts'
import { createEntry, judgedOf, statusOf, type Entry } from './entry.ts'
import { createHolder } from './holder.ts'
import { leftoversOf } from './leftovers.ts'
import { runPass, type PassContext } from './pass.ts'
import type { AppSetView, LeftoversView, SwarmView } from './service.ts'
import { reportSignatures } from './signatures.ts'
import { togetherMs, type Sources } from './sources.ts'
import type { Swarms } from './swarm-place.ts'
import { about } from './told.ts'
import { checkHealth, clusterOf, declarationsOf, dueAtOnce, resolveAgain } from './vouch.ts'
import { faultLine } from '../../model/prune/fault.ts'
import type { SweepParts } from '../sweep/context.ts'
import { createSweeper } from '../sweep/index.ts'
import type { PruneSweepView } from '../sweep/view-types.ts'

const leftoversMs = 60_000
/** How often what is shown of the whole is written although nothing of it changed but times. */
const shownMs = 60_000

/** What is kept of the whole, as JSON. */
export interface StoredAppSet {
  appSet: AppSetView
  swarms: readonly SwarmView[]
  leftovers: readonly LeftoversView[]
  pruneHeldBy: readonly PruneHold[]
  sweeps: readonly PruneSweepView[]
}

export interface Loop {
  /** Begins what is due; never throws. */
  tick(): Promise<void>
  /** When nothing that was begun is under way any more. */
  settled(): Promise<void>
  /** Something was asked for: whether or not it is time. */
  wake(): void
  holds(): boolean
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
  const holder = createHolder(context)
  const entries = new Map<string, Entry>()
  const underway = new Set<Promise<void>>()
  let appSet: AppSet | null = null
  /** The app set that the entries were last brought in line with. */
  let followed: AppSet | null = null
  /** Why the newest reading of the app set broke off; null: it did not. */
  let broken: string | null = null
  let loading: Promise<void> | null = null
  let looking: Promise<void> | null = null
  let loadAt = 0
  let lookAt = 0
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
    holder,
    swarms,
    pruning,
    reach,
    hostname,
    declarations: () =>
      declarationsOf({ entries, swarms, appSet, followed, unloaded: broken ?? keeper.view().faults.map(faultLine).join('; ') }),
    async refresh(clusterId, moved) {
      // One that is under way may have read the app set long ago.
      await loading
      await beginLoad(await store.now())
      await resolveAgain({ entries, swarms }, sources, clusterId, context)
      await checkHealth({ entries, swarms }, moved, declared(), context)
    },
    wake(name) {
      const entry = entries.get(name)
      if (entry !== undefined) dueAtOnce(entry)
    },
  })
  const passContext: PassContext = { loop: context, holder, sources, swarms, declared, sweeper }

  /** The gate and what is declared, from one look at all of them (prune R22). */
  const judged = (): Judgement => judge([...entries.values()].map((entry) => judgedOf(entry, clusterOf(swarms, entry))))

  const drain = (entry: Entry): void => {
    entry.state = 'draining'
    entry.abort.abort(new Error('the application left the app set'))
    const { name } = entry.application
    const left = async (): Promise<void> => {
      await holder.write(async (tx, holding) => saveApplication(tx, holding, statusOf(entry)))
      await entry.running
      const gone = await holder.write(async (tx, holding) => {
        await removeApplication(tx, holding, name)
        await appendEvents(tx, [event(tx, 'application.removed', {}, about(name))])
        return true
      })
      if (gone !== true) return
      // By what it is, and not by its name: another one may not have been there meanwhile.
      if (entries.get(name) === entry) entries.delete(name)
      // One of its name that came meanwhile begins now.
      await follow()
    }
    void background(`failed to stop reconciling application ${name}`, left())
  }

  let following: Promise<void> = Promise.resolve()
  /** One after the other: two that decide on the same begin an application twice. */
  const follow = (): Promise<void> => {
    const turn = following.then(() => followOnce())
    following = turn.catch(() => {})
    return turn
  }

  /** The difference is to what runs, not to the file before: what failed to begin is tried again (prune 2.1). Removals first. */
  const followOnce = async (): Promise<void> => {
    if (appSet === null || !holder.holds()) return
    const now = await store.now()
    const set = appSet
    const wanted = new Map(appSet.applications.map((one) => [one.name, one]))
    const rows = new Map((await store.read((session) => listApplications(session, controllerId))).map((row) => [row.application, row]))
    for (const [name, entry] of entries) if (!wanted.has(name) && entry.state !== 'draining') drain(entry)
    const stale = [...rows.keys()].filter((name) => !wanted.has(name) && !entries.has(name))
    const added = [...wanted.values()].filter((one) => !entries.has(one.name))
    const fresh = added.map((one) => createEntry(one, rows.get(one.name), now))
    const written = await holder.write(async (tx, holding) => {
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
      // Another one than before: no failures behind it, and at once (prune 2.4).
      entry.application = application
      entry.specHash = hash
      entry.shown = { ...entry.shown, failures: 0 }
      dueAtOnce(entry)
      entry.hurry.abort(new Error('the application changed in the app set'))
    }
    followed = set
  }

  const load = async (now: number): Promise<void> => {
    try {
      appSet = (await keeper.refresh(now, holder)) ?? appSet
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

  const lookAround = async (): Promise<void> => {
    const { faults } = keeper.view()
    // What could not be read wants nothing, and looks like what declares nothing (prune R18, R20).
    const doubt = faults.length === 0 ? null : 'the current app set failed to load'
    leftovers = await Promise.all(
      swarms.places().map(async ({ name, clusterId, looks }) => {
        const look = await looks.within(leftoversMs)
        if (look.records.kind === 'read') await reportSignatures(context, holder, look.records.records)
        const found = leftoversOf(name, clusterId, controllerId, look, judged().desired, await store.now())
        return { ...found, unknown: found.unknown ?? doubt }
      }),
    )
  }

  const begin = (entry: Entry): void => {
    entry.hurry = new AbortController()
    const pass = background(`the reconciliation of ${entry.application.name} failed unexpectedly`, runPass(passContext, entry)).finally(
      () => (entry.running = null),
    )
    entry.running = pass
  }

  const show = async (now: number): Promise<void> => {
    const body: StoredAppSet = {
      appSet: keeper.view(),
      swarms: swarms.views(),
      leftovers,
      pruneHeldBy: judged().heldBy,
      sweeps: sweeper.views(),
    }
    const text = JSON.stringify(body, (key, value: unknown) => (key === 'lookedAt' || key === 'triedAt' || key === 'sweptAt' ? 0 : value))
    if (text === shown && now - shownAt < shownMs) return
    if ((await holder.write(async (tx, holding) => (await saveAppSet(tx, holding, JSON.stringify(body)), true))) === true) {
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
      if (request === null || request === before || request === entry.heldRequest) continue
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

  /** Another process works now: whatever is under way here says and writes nothing more. */
  const letGo = async (why: string): Promise<void> => {
    for (const entry of entries.values()) entry.abort.abort(new Error(why))
    entries.clear()
    sweeper.letGo(why)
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

  const tickOnce = async (): Promise<void> => {
    const holding = await holder.tick()
    if (worked && !holding) await letGo('another process is now active for this controller id')
    if (holding && !worked) loadAt = lookAt = 0
    worked = holding
    swarms.tick(holding)
    if (!holding) return
    const now = await store.now()
    await takePushes(now)
    if (now >= loadAt && loading === null) void beginLoad(now)
    await takeRequests()
    beginDue(now)
    // What is shown as left over keeps up with what the sweeps find, and take away.
    const targets = sweeper
      .views()
      .flatMap(({ items }) => items.map((one) => one.target))
      .join()
    if (targets !== swept) lookAt = 0
    swept = targets
    if (now >= lookAt && looking === null && loading === null && appSet !== null && swarms.places().length > 0) {
      lookAt = now + leftoversMs
      looking = background('failed to check for leftover resources', lookAround()).finally(() => (looking = null))
    }
    if (keeper.view().triedAt !== null) for (const sweep of sweeper.tick(now)) void background('a Swarm sweep failed unexpectedly', sweep)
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
    holds: () => holder.holds(),
    async stop(graceMs) {
      stopped = true
      // Waits end at once; what is being written is let finish.
      for (const entry of entries.values()) entry.hurry.abort(new Error('the process is shutting down'))
      const grace = Promise.withResolvers<void>()
      const timer = setTimeout(grace.resolve, graceMs)
      await Promise.race([ended(), grace.promise])
      clearTimeout(timer)
      for (const entry of entries.values()) entry.abort.abort(new Error('the process is shutting down'))
      sweeper.letGo('the process is shutting down')
      sources.stop()
      await swarms.leave()
      await holder.leave()
    },
  }
}
