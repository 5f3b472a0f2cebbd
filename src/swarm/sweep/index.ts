/**
 * Schedules each Swarm's sweeps independently: once a minute, when a wait ends, and when the applications or an operator's input change.
 */
import { event } from '../../engine/record.ts'
import { errorText } from '../../lib/redact.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { Application } from '../model/app-set.ts'
import { swarmProvider, swarmScope } from '../../model/swarm/unit.ts'
import { appendEvents } from '../../store/events.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { approvedPlans } from '../../store/plans.ts'
import { activeOverrides } from '../../store/swarm/overrides.ts'
import { rememberScope } from '../../store/scopes.ts'
import type { PlannedApplication } from '../loop/plan.ts'
import type { SwarmPlace } from '../loop/swarm-place.ts'
import { beforeApply, type BeforeApply } from './before-apply.ts'
import { fenced, Paused, type Sweep, type SweepParts } from './context.ts'
import { basisOf } from './declarations.ts'
import { sweepEveryMs, sweepOnce } from './sweep.ts'
import type { PruneSweepView } from './view-types.ts'
import { backendOf } from './watch.ts'

/** How often stopping tasks are polled. */
const drainEveryMs = 3000

export interface Sweeper {
  /**
   * Starts the sweeps that are due.
   * @param now in ms of the store's clock
   * @returns the running sweeps
   */
  tick(now: number): Promise<void>[]
  views(): PruneSweepView[]
  beforeApply(place: SwarmPlace, application: Application, planned: PlannedApplication): Promise<BeforeApply>
  /** Aborts the running sweeps, which then change nothing more. */
  abortAll(why: string): void
}

interface Swept extends Pick<Sweep, 'inUse' | 'basis'> {
  view: PruneSweepView | null
  dueAt: number
  running: boolean
  /** The operator input at the last sweep. */
  operatorInput: string
}

const nextSweepAt = ({ items, sweptAt }: PruneSweepView, now: number): number =>
  Math.min(
    now + sweepEveryMs,
    ...items.flatMap(({ stage, nextAt }) => {
      if (nextAt === null || nextAt < sweptAt) return []
      return [stage === 'draining' ? now + drainEveryMs : nextAt]
    }),
  )

export const createSweeper = (parts: SweepParts): Sweeper => {
  const { store, log, controllerId } = parts.loop
  const all = new Map<string, Swept>()
  let abort = new AbortController()

  /** Approvals, holds, freezes and overrides may arrive through any replica. They are polled only while something is waiting. */
  const operatorInputOn = async (view: PruneSweepView | null, now: number): Promise<string> => {
    if (view === null || (view.gate !== 'held' && view.items.every(({ stage }) => stage === 'spared' || stage === 'reported'))) return ''
    const { project, name } = backendOf({ controllerId, clusterId: view.clusterId })
    return store.read(async (session) => {
      const { holds, frozenScopes } = await readObstacles(session, now)
      const inputs = [...holds, ...(await approvedPlans(session, project, name)), ...(await activeOverrides(session, controllerId, now))]
      return [...inputs.map((one) => one.id), ...frozenScopes.map((one) => JSON.stringify(one))].join()
    })
  }

  /** Logs a blocked sweep every time, and emits an event when the cause is new. */
  const reportBlocked = async (before: PruneSweepView | null, { gate, why, clusterId, heldBy }: PruneSweepView): Promise<void> => {
    const wanted = parts.pruning.prune || parts.declarations().applications.some(({ policy }) => policy.prune || policy.pruneResources)
    if (!wanted || (gate !== 'held' && gate !== 'unknown')) return
    // After a restart, every sweep waits for the applications' first reconciliations. That is not worth a report.
    const starting = parts.declarations().applications.flatMap((one) => (one.starting ? [one.application] : []))
    if (gate === 'held' && heldBy.every(({ code, application }) => code === 'plan-outdated' && starting.includes(application ?? ''))) return
    const cause = why.replace(/^blocked: /, '')
    log.info({ swarm: clusterId }, `prune is blocked: ${cause}`)
    const reported = new Set(before?.heldBy.map((one) => one.why))
    if (gate === 'held' ? heldBy.every((one) => reported.has(one.why)) : before?.why === why) return
    const about = { project: null, targets: [{ type: 'controller', id: controllerId, name: controllerId }] }
    await fenced(parts, (tx) => appendEvents(tx, [event(tx, 'applications.prune-held', { swarm: clusterId, why: cause }, about)]))
  }

  const run = async (place: SwarmPlace, swept: Swept, now: number): Promise<void> => {
    const { clusterId } = place
    const { signal } = abort
    const basis = basisOf(parts.declarations())
    const standing = parts.swarms.views().find((one) => one.name === place.name)?.standing?.mode
    const operatorInput = `${standing} ${await operatorInputOn(swept.view, now)}`
    if (now < swept.dueAt && basis === swept.basis && operatorInput === swept.operatorInput) return
    Object.assign(swept, { basis, operatorInput, dueAt: now + sweepEveryMs })
    try {
      // Register the scope, so that freezes and holds can name it.
      const scope = { name: swarmScope(clusterId) as ScopeId, provider: swarmProvider, description: `Swarm ${clusterId}` }
      if (swept.view === null) await fenced(parts, (tx) => rememberScope(tx, scope))
      const done = await sweepOnce({ ...parts, place, controllerId, clusterId, signal, inUse: swept.inUse, startedAt: now })
      await reportBlocked(swept.view, done.view)
      Object.assign(swept, { view: done.view, basis: done.basis, dueAt: done.again ? 0 : nextSweepAt(done.view, await store.now()) })
    } catch (error) {
      if (error instanceof Paused || signal.aborted) return
      swept.view &&= { ...swept.view, gate: 'unknown', why: `the sweep failed: ${errorText(error)}` }
      throw error
    }
  }

  return {
    tick: (now) =>
      parts.swarms.places().flatMap((place) => {
        const swept = all.get(place.clusterId) ?? { view: null, dueAt: 0, running: false, basis: '', operatorInput: '', inUse: new Map() }
        all.set(place.clusterId, swept)
        if (swept.running) return []
        swept.running = true
        return [run(place, swept, now).finally(() => (swept.running = false))]
      }),
    views: () =>
      [...all.values()].flatMap(({ view }): PruneSweepView[] => {
        if (view === null) return []
        const answers = parts.swarms.places().some((one) => one.clusterId === view.clusterId)
        return [answers ? view : { ...view, gate: 'unknown', why: 'the Swarm is unreachable' }]
      }),
    beforeApply: (place, application, planned) =>
      beforeApply(parts, place, application, planned, all.get(place.clusterId)?.view?.items ?? []),
    abortAll(why) {
      abort.abort(new Error(why))
      abort = new AbortController()
      all.clear()
    },
  }
}
