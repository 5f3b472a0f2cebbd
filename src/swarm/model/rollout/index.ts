/**
 * Whether a commit has worked: every service that it declares runs the declared spec steadily, or has completed if it is meant to end.
 * Waves, `wait`, status and prune all ask this function.
 *
 * Time is measured between the controller's own checks, never by task timestamps, so a node's clock cannot shorten a wait. A task's
 * age only decides whether its exit is reported.
 */
import { someOf } from '../../../lib/counted.ts'
import { nameIn, type LiveObject } from '../diff/observed.ts'
import { valueAt } from '../../../lib/yaml/document.ts'
import { isUp } from '../health.ts'
import { nextArrivals } from './arrivals.ts'
import { checkService } from './service.ts'
import { rolloutStates, type Rollout, type RolloutHistory, type RolloutInput, type ServiceHistory, type ServiceRollout } from './types.ts'

export interface RolloutCheck {
  rollout: Rollout
  /** For the next check. */
  history: RolloutHistory
  /** Waiting cannot help, because Swarm has stopped an update or the live spec is not the declared one. */
  stuck: boolean
}

const mostNamed = 3

const whyWaiting = (waiting: readonly ServiceRollout[]): string => {
  const worstFirst = waiting.toSorted((a, b) => rolloutStates.indexOf(a.state) - rolloutStates.indexOf(b.state))
  const reasons = worstFirst.map(({ service, why }) => `service ${service}: ${why}`)
  return someOf(reasons, mostNamed, '; ')
}

/** The worst state among these services. */
export const stateOfAll = (services: readonly ServiceRollout[]): Pick<Rollout, 'state' | 'why' | 'steadyAt'> => {
  const waiting = services.filter((one) => one.state !== 'worked')
  const times = waiting.flatMap((one) => one.steadyAt ?? [])
  return {
    state: rolloutStates.find((state) => waiting.some((one) => one.state === state)) ?? 'worked',
    why: whyWaiting(waiting) || null,
    steadyAt: times.length > 0 && times.length === waiting.length ? Math.max(...times) : null,
  }
}

const deployedAs = (live: LiveObject | undefined, { tasksOf }: RolloutInput): Pick<ServiceRollout, 'image' | 'replicas'> => {
  if (live === undefined) return { image: null, replicas: null }
  const image = valueAt(live.Spec, ['TaskTemplate', 'ContainerSpec', 'Image'])
  const hasCount = ['Global', 'GlobalJob', 'ReplicatedJob'].every((mode) => valueAt(live.Spec, ['Mode', mode]) === undefined)
  const desired = hasCount ? Number(valueAt(live.Spec, ['Mode', 'Replicated', 'Replicas']) ?? 1) : null
  const tasks = tasksOf([live.ID])
  return {
    image: typeof image === 'string' ? image : null,
    replicas: tasks.ok ? { running: tasks.list.filter(isUp).length, desired } : null,
  }
}

export const rolloutOf = (input: RolloutInput): RolloutCheck => {
  const { releases, history, now } = input
  const revisions = JSON.stringify(releases.map((one) => one.revision))
  const recorded = history.worked?.revisions === revisions ? history.worked : null
  const byName = new Map(input.services.ok ? input.services.list.map((one) => [nameIn(one.Spec), one]) : [])
  const histories: Record<string, ServiceHistory> = {}
  const checks = releases.flatMap((release) =>
    release.services.map((declared) => {
      const live = byName.get(declared.Name)
      const check = checkService({ release, declared, live, commitWorked: recorded !== null }, input)
      if (check.history !== undefined) histories[live?.ID ?? declared.Name] = check.history
      return { ...check, release: release.release, service: declared.Name, live }
    }),
  )
  const services = checks.map(({ release, service, state, why, steadyAt = null, role = 'unknown', blocksVolumes = false, live }) => ({
    release,
    service,
    state,
    why,
    steadyAt,
    role,
    blocksVolumes,
    ...deployedAs(live, input),
  }))
  const all = stateOfAll(services)
  const unapplied = releases.find((one) => one.revision === null)
  const states = new Set([all.state])
  if (unapplied !== undefined) states.add('pending')
  const state = rolloutStates.find((one) => states.has(one)) ?? 'worked'
  // A rollback ends the record, because any later manual update would make the rollback look like drift.
  const kept = checks.some((one) => one.stuck === 'rollback') ? null : recorded
  const worked = kept ?? (state === 'worked' && input.before.step === 'prune' ? { revisions, at: now } : null)
  const isInstalled = history.isInstalled === true || history.worked !== null || unapplied === undefined
  return {
    rollout: {
      state,
      why: all.why ?? (unapplied === undefined ? null : `release ${unapplied.release} has not been applied`),
      steadyAt: unapplied === undefined ? all.steadyAt : null,
      workedAt: worked?.at ?? null,
      services,
    },
    history:
      state === 'unknown' ? history : { ...history, services: histories, worked, isInstalled, arrivals: nextArrivals(services, input) },
    stuck: checks.some((one) => one.stuck !== undefined),
  }
}
