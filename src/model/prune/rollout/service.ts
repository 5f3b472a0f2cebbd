/** One service's part of `rolloutOf`. */
import { formatDuration } from '../../../lib/duration.ts'
import { rolledBackText, serviceChanges, wasRolledBack } from '../diff/compare.ts'
import type { LiveObject, LiveTask } from '../diff/observed.ts'
import { taskParts } from '../diff/service-write.ts'
import { valueAt, type JsonMap } from '../document.ts'
import { endingOf, summarizeTasks, type TaskSummary } from '../health.ts'
import type { ServiceSpec } from '../swarm/types.ts'
import type { RolloutInput, RolloutRelease, RolloutState, ServiceHistory } from './types.ts'

interface Subject {
  release: RolloutRelease
  declared: ServiceSpec
  live: LiveObject | undefined
  /** An earlier check recorded that the whole commit has worked. */
  commitWorked: boolean
}

interface Verdict {
  state: RolloutState
  why: string | null
  steadyAt?: number
  stuck?: 'rollback' | 'pause' | 'drift'
}

interface Facts extends Subject {
  live: LiveObject
  tasks: readonly LiveTask[]
  summary: TaskSummary
  differs: boolean
}

const worked: Verdict = { state: 'worked', why: null }
const pending: Verdict = { state: 'pending', why: 'not applied yet' }
const defaultMonitorMs = 5000
const mostRemembered = 20

export const monitorMs = ({ UpdateConfig: update }: ServiceSpec): number => Math.ceil((update?.Monitor ?? 0) / 1e6) || defaultMonitorMs

const jsonOf = (spec: ServiceSpec): JsonMap => spec as unknown as JsonMap
const isAtZero = (spec: JsonMap): boolean => valueAt(spec, ['Mode', 'Replicated', 'Replicas']) === 0

/** A service that was only relabelled, or scaled to a count other than zero, still runs the declared spec. */
const differsFrom = ({ release, declared }: Subject, live: LiveObject, { networkName }: RolloutInput): boolean => {
  if (live.Version !== undefined && release.unchanged?.get(live.ID) === live.Version.Index) return false
  const want = jsonOf(declared)
  if (isAtZero(live.Spec) && !isAtZero(want)) return true
  const changes = wasRolledBack(live)
    ? serviceChanges(live.Spec, want, networkName)
    : serviceChanges(taskParts(live.Spec), taskParts(want), networkName)
  // A declaration has no ownership labels.
  return changes.some(({ field }) => !field.includes('Labels.leasehold.'))
}

/** Swarm may keep no failed task, so the tasks from the start of the period must still be listed, and one must still run. */
const ranThrough = ({ running }: ServiceHistory, { tasks, summary }: Facts): boolean => {
  if (summary.completed) return true
  if (running.length === 0) return summary.running.length === 0
  return running.every((id) => tasks.some((one) => one.id === id)) && summary.running.some(({ id }) => running.includes(id))
}

/** A failure stops counting once git has replaced the spec that failed. */
const earlierFailure = (last: ServiceHistory | undefined, { tasks, summary, differs }: Facts): ServiceHistory['failure'] => {
  const task = tasks.find(({ id }) => id === last?.failure?.task)
  const isReplaced = task !== undefined && !differs && !summary.failures.includes(task)
  return isReplaced ? null : (last?.failure ?? null)
}

const nextHistory = (last: ServiceHistory | undefined, facts: Facts, now: number): ServiceHistory => {
  const { summary, differs, live, tasks, release, declared } = facts
  const newFailure = last && summary.failures.findLast(({ id }) => !last.failed.includes(id))
  const isHealthy = summary.health === 'healthy' && !differs
  const continues = last !== undefined && last.since !== null && newFailure === undefined && ranThrough(last, facts)
  const start = continues ? last : { since: now, running: summary.running.slice(0, mostRemembered).map(({ id }) => id) }
  const version = live.Version?.Index ?? null
  const lostHistory = last?.completedVersion === version && tasks.every((one) => ['complete', 'shutdown'].includes(one.state))
  const isSteady = isHealthy && (summary.completed || now - (start.since ?? now) >= monitorMs(declared))
  const steadyBefore = differs && wasRolledBack(live) ? null : (last?.steadyRevision ?? null)
  return {
    since: isHealthy ? start.since : null,
    running: start.running,
    failed: summary.failures.map(({ id }) => id),
    failure: newFailure === undefined ? earlierFailure(last, facts) : { task: newFailure.id, at: now, message: newFailure.message },
    completedVersion: summary.completed || lostHistory ? version : null,
    steadyRevision: isSteady ? release.revision : steadyBefore,
  }
}

const rollbackVerdict = ({ live, declared }: Facts): Verdict => {
  const hint = '; if its task exited with status 0, which Swarm counts as a failed update, set update_config.failure_action to continue'
  return { state: 'failed', why: `${rolledBackText(live)}${endingOf(jsonOf(declared)) === 'never' ? '' : hint}`, stuck: 'rollback' }
}

/** Explains why a service whose tasks succeed never becomes steady. */
const exitHint = ({ live, tasks }: Facts): string =>
  endingOf(live.Spec) === 'never' && tasks.some((one) => one.state === 'complete')
    ? '; a task exited with status 0: if it is meant to end, set restart_policy.condition to on-failure, or a delay of over 10s'
    : ''

/** The verdict on a service that has no failed replica now. */
const steadinessOf = (facts: Facts, history: ServiceHistory, { before, now }: RolloutInput): Verdict => {
  const { release, declared, live, tasks, summary, differs, commitWorked } = facts
  const periodMs = Math.max(monitorMs(declared), before.step === 'prune' ? before.graceMs : 0)
  const { failure, since } = history
  const hasCompleted = history.completedVersion !== null && !differs
  // A retry that succeeded makes up for a failure, but the next run of a periodic service does not.
  if (hasCompleted && endingOf(live.Spec) !== 'periodic') return worked
  if (failure !== null && now < failure.at + periodMs) {
    const why = `a task failed in the last ${formatDuration(periodMs)}: ${failure.message}`
    return { state: 'failed', why, ...(since !== null && { steadyAt: since + periodMs }) }
  }
  if (hasCompleted && summary.failures.length === 0) return worked
  const hasNoNode = !differs && summary.running.length === 0 && tasks.some((one) => one.state === 'pending')
  if (before.step === 'prune' && commitWorked && !hasNoNode) return worked
  if (differs) {
    if (before.step === 'prune' || history.steadyRevision !== release.revision)
      return { state: 'progressing', why: 'it was modified outside Leasehold; "leasehold swarm apply" restores it', stuck: 'drift' }
    if (summary.health === 'healthy') return worked
  }
  if (since === null) return { state: 'progressing', why: `${summary.why}${exitHint(facts)}` }
  if (isAtZero(live.Spec)) return worked
  const isGlobal = ['Global', 'GlobalJob'].some((mode) => valueAt(live.Spec, ['Mode', mode]))
  if (before.step === 'prune' && isGlobal && summary.running.length === 0 && !hasCompleted)
    return { state: 'progressing', why: 'no node runs it; check its placement constraints' }
  if (now >= since + periodMs) return worked
  return {
    state: 'settling',
    why: `it must run for ${formatDuration(periodMs)} without a failure${exitHint(facts)}`,
    steadyAt: since + periodMs,
  }
}

const verdictOf = (facts: Facts, history: ServiceHistory, input: RolloutInput): Verdict => {
  const { release, live, summary, differs } = facts
  if (differs && release.revision === null) return pending
  if (differs && wasRolledBack(live)) return rollbackVerdict(facts)
  // An update that Swarm paused for a task's success looks unfinished once that task is no longer listed.
  if (summary.health === 'degraded' && history.completedVersion === null)
    return { state: 'failed', why: summary.why, ...(summary.halted && { stuck: 'pause' }) }
  return steadinessOf(facts, history, input)
}

export const checkService = (subject: Subject, input: RolloutInput): Verdict & { history?: ServiceHistory } => {
  const { release, declared, live, commitWorked } = subject
  if (!input.services.ok) return { state: 'unknown', why: `the services could not be listed: ${input.services.why}` }
  if (live === undefined) {
    if (release.revision === null) return pending
    const ranOnce = endingOf(jsonOf(declared)) === 'job' || declared.TaskTemplate.RestartPolicy?.Condition === 'none'
    return commitWorked && ranOnce ? worked : { state: 'failed', why: 'not found; "leasehold swarm apply" creates it again' }
  }
  const tasks = input.tasksOf([live.ID])
  if (!tasks.ok) return { state: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
  const facts = {
    ...subject,
    live,
    tasks: tasks.list,
    summary: summarizeTasks(live, tasks.list),
    differs: differsFrom(subject, live, input),
  }
  const history = nextHistory(input.history.services[live.ID], facts, input.now)
  return { ...verdictOf(facts, history, input), history }
}
