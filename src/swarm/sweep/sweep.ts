/** One sweep of one Swarm: the gate, a snapshot, findings and plan, then the open removals. */
import { pausedOutlook } from '../../model/swarm/outlook.ts'
import { watchedOutlook } from '../model/sweep/outlook.ts'
import { emptiedBy, type Emptied, type ReleaseOutcome } from '../model/sweep/emptied.ts'
import { known, unread, type Read } from '../model/sweep/facts.ts'
import { countsAsPlan, gateOf, gateText, type Gate } from '../model/sweep/gate.ts'
import type { HoldOverride } from '../../model/swarm/stored.ts'
import { isDormant } from '../model/sweep/retention.ts'
import type { PruneRemoval, Unit } from '../../model/swarm/unit.ts'
import { endOverrides, activeOverrides } from '../../store/swarm/overrides.ts'
import { openPruneRemovals, recentPruneRemovals, withdrawnPruneRemovals } from '../../store/swarm/removals.ts'
import { advanceAll } from './advance.ts'
import { fenced, type Sweep } from './context.ts'
import { basisOf, declaresAgain } from './declarations.ts'
import { withForeignVolumes } from './foreign-volumes.ts'
import { surveyOf, type Survey } from './survey.ts'
import { removalItem, reprievedItems, sparedItem, waitingItem, watchedItem, withForecast } from './views.ts'
import type { PruneItemView, PruneSweepView } from './view-types.ts'
import { clearJobs } from './volume-stage.ts'
import { approveCommand, endFindings, openFindings, unitIn, watch } from './watch.ts'

/** The interval between sweeps while nothing happens. A snapshot of that age is good enough for reporting. */
export const sweepEveryMs = 60_000

type Begun = Omit<Sweep, 'declared' | 'basis' | 'overrides' | 'open'>

interface Surveyed {
  sweep: Sweep
  gate: Gate
  survey: Read<Survey>
  at: number
}

const takeSurvey = async (begun: Begun, overrides: HoldOverride[], open: readonly PruneRemoval[], withinMs: number): Promise<Surveyed> => {
  const declared = begun.declarations()
  const sweep = { ...begun, declared, overrides, open, basis: basisOf(declared) }
  const gate = gateOf({ ...declared, overrides }, sweep.clusterId)
  const at = await sweep.loop.store.now()
  const nothing = (why: string): Surveyed => ({ sweep, gate, at, survey: unread(why) })
  if (gate.kind === 'held' && open.length === 0) return nothing(gateText(gate))
  const { observation, records } = await sweep.place.snapshots.within(withinMs)
  if (gate.kind === 'held') return nothing(gateText(gate))
  if (records.kind !== 'read') return nothing(`the records could not be listed: ${records.error}`)
  if (!observation.objects.services.ok) return nothing(`the services could not be listed: ${observation.objects.services.why}`)
  if (!observation.tasks.ok) return nothing(`the tasks could not be listed: ${observation.tasks.why}`)
  const standing = sweep.swarms.views().find((one) => one.name === sweep.place.name)?.standing
  if (standing?.mode !== 'act')
    return nothing(`this controller may not write to the Swarm: ${standing?.why ?? 'it has not registered yet'}`)
  const names = records.records.releases.map((one) => one.release)
  const withdrawn = names.length === 0 ? [] : await sweep.loop.store.read((session) => withdrawnPruneRemovals(session, sweep, names))
  const services = observation.objects.services.list
  const input = { gate, observation, services, records: records.records, withdrawn, appSetChanged: standing.appSetChanged }
  return { sweep, gate, at, survey: known(surveyOf(sweep, input)) }
}

/** The applications that have a finding or an open removal. */
const applicationsToPrune = async (begun: Begun, open: readonly PruneRemoval[]): Promise<string[]> => {
  const found = [...(await begun.loop.store.read((session) => openFindings(session, begun))).values()].map(unitIn)
  return [...found, ...open].map((one) => one.application)
}

/**
 * While the sweep is blocked, earlier findings do not advance. Those that are declared again are still resolved, which resets their
 * quarantine.
 */
const pausedItems = async (sweep: Sweep, why: string, now: number): Promise<PruneItemView[]> => {
  const rows = [...(await sweep.loop.store.read((session) => openFindings(session, sweep))).values()]
  const releases = sweep.declared.applications.flatMap((one) => (one.clusterId === sweep.clusterId ? one.releases : []))
  const back = rows.filter((row) => {
    const { release, rule, objects } = unitIn(row)
    return declaresAgain(releases, { release, body: { rule, members: objects } })
  })
  if (back.length > 0)
    await fenced(sweep, (tx) =>
      endFindings(
        tx,
        back.map((row) => row.target_id),
      ),
    )
  return rows
    .filter((row) => !back.includes(row))
    .map((row) => withForecast(waitingItem(unitIn(row), row.id, why), pausedOutlook(unitIn(row), now), now))
}

const plan = async ({ sweep, survey, at }: Surveyed, open: readonly PruneRemoval[]): Promise<Pick<PruneSweepView, 'items' | 'plan'>> => {
  if (!survey.read) return { items: await pausedItems(sweep, survey.why, at), plan: null }
  const { units, spared, unlisted } = survey.value
  const fresh = units.filter(
    (unit) => !open.some(({ body }) => body.uid === unit.uid && (body.rule !== 'undeclared' || unit.rule !== 'undeclared')),
  )
  const seen = await fenced(sweep, (tx) => watch(tx, sweep, survey.value, fresh, at))
  const rest = seen.watched.filter((one) => !seen.begin.some((begun) => begun.one === one))
  // Confirm the new app set once no release that departed with the previous one remains.
  const undecided = unlisted.length > 0 || spared.some(({ code }) => code === 'unknown' || code === 'not-converged' || code === 'doubtful')
  if (rest.length === 0 && !undecided) sweep.swarms.confirmAppSet(sweep.place)
  for (const { warn, application, release, why } of spared) if (warn) sweep.loop.log.warn({ application, release }, why)
  const { waiting } = seen
  const { graceMs } = sweep.pruning
  return {
    items: [
      ...rest.map((one) => withForecast(watchedItem(one, seen, graceMs, at), watchedOutlook(one, seen, graceMs, at), at)),
      ...spared.filter((one) => one.code !== 'unowned').map(sparedItem),
    ],
    plan: waiting && { id: waiting.id, why: waiting.why, command: approveCommand(waiting.id) },
  }
}

/** Includes past removals from the database, so that a restart loses nothing. */
const emptied = ({ sweep, survey }: Surveyed, worked: readonly PruneRemoval[], recent: readonly PruneRemoval[]): Emptied => {
  if (!survey.read) return { pruned: [], residual: [], orphaned: [] }
  const { candidates, spared } = survey.value
  const past = recent.filter(
    ({ state, body, application }) =>
      state === 'gone' && body.rule === 'departed' && !sweep.declared.applications.some((one) => one.application === application),
  )
  const outcomes = new Map<string, ReleaseOutcome>(
    [...past, ...worked].map(({ state, body }) => [body.uid, state === 'gone' || state === 'residual' ? state : 'under-way']),
  )
  return emptiedBy(
    [...candidates, ...past.map(({ application, body }) => ({ application, uid: body.uid, reason: 'departed' as const }))],
    spared,
    outcomes,
  )
}

/**
 * @returns with the basis of the declarations that it used, and whether another sweep is due at once
 * @throws Paused if another process is now active
 */
export const sweepOnce = async (begun: Begun): Promise<{ view: PruneSweepView; basis: string; again: boolean }> => {
  const { loop, place, controllerId, clusterId } = begun
  const now = await loop.store.now()
  const overrides = await loop.store.read((session) => activeOverrides(session, controllerId, now))
  const before = await loop.store.read((session) => openPruneRemovals(session, begun))
  const dormant = before.filter((one) => isDormant(one, begun.pruning, begun.startedAt))
  const mayChange = ({ mode, volumes, uid }: Unit): boolean =>
    mode === 'delete' && (volumes === 'keep' || !dormant.some(({ body }) => body.uid === uid))
  let seen = before.length > dormant.length ? null : await takeSurvey(begun, overrides, before, sweepEveryMs)
  // Anything that may lead to a change needs the current state of git and the Swarm.
  if (seen === null || (seen.survey.read && seen.survey.value.units.some(mayChange))) {
    await begun.refresh(clusterId)
    await begun.recheck(await applicationsToPrune(begun, before))
    seen = await takeSurvey(begun, overrides, before, 0)
  }
  const { sweep, gate, survey, at } = seen
  await clearJobs(sweep)
  const spent = overrides
    .filter((one) => one.code !== 'not-worked')
    .map((one) => one.application)
    .filter((name) => sweep.declared.applications.some((one) => one.application === name && countsAsPlan(one)))
  if (spent.length > 0) await fenced(sweep, (tx) => endOverrides(tx, controllerId, spent))
  const planned = await plan(seen, before)
  const open = await loop.store.read((session) => openPruneRemovals(session, begun))
  await sweep.swarms.during(place, () => advanceAll(sweep, open, survey))
  const recent = await loop.store.read((session) => recentPruneRemovals(session, sweep))
  const view: PruneSweepView = {
    swarm: place.name,
    clusterId,
    sweptAt: at,
    mode: sweep.pruning.prune ? 'delete' : 'report',
    gate: survey.read || gate.kind === 'held' ? gate.kind : 'unknown',
    why: survey.read ? [gateText(gate, planned.plan !== null), ...survey.value.unlisted].join('; ') : survey.why,
    heldBy: gate.kind === 'held' ? gate.by : [],
    plan: planned.plan,
    items: await withForeignVolumes(sweep, [
      ...open.filter((one) => one.endedAt === null).map((one) => removalItem(one, at)),
      ...planned.items,
      ...reprievedItems(sweep, recent, at),
    ]),
    ...emptied(seen, open, recent),
  }
  return { view, basis: sweep.basis, again: open.some((one) => one.endedAt !== null) }
}
