/** One service's part of `rolloutOf`. */
import { formatDuration } from '../../../lib/duration.ts'
import { rolledBackText, serviceChanges, wasRolledBack } from '../diff/compare.ts'
import type { LiveObject } from '../diff/observed.ts'
import { taskParts } from '../diff/service-write.ts'
import { valueAt, type JsonMap } from '../../../lib/yaml/document.ts'
import { cleanExitText, fitsNoNode, summarizeTasks } from '../health.ts'
import { isAtZero, restartOf, roleOf, statedRole } from '../role.ts'
import type { Role } from '../../../model/swarm/stored.ts'
import type { ServiceSpec } from '../objects/types.ts'
import { monitorMs, nextDownAt, nextHistory, specKey, type Facts } from './history.ts'
import { isStoppedServer, nextLineage, revertingEdit, withSteadyRun } from './lineage.ts'
import type { RolloutInput, RolloutState, ServiceHistory, WaveExcuse } from './types.ts'

interface Subject extends Pick<Facts, 'release' | 'declared' | 'commitWorked'> {
  live: LiveObject | undefined
}

interface Verdict {
  state: RolloutState
  why: string | null
  steadyAt?: number
  stuck?: 'rollback' | 'pause' | 'drift'
}

interface ServiceCheck extends Verdict {
  role?: Role
  blocksVolumes?: boolean
  history?: ServiceHistory | undefined
}

const worked: Verdict = { state: 'worked', why: null }
const pending: Verdict = { state: 'pending', why: 'not applied yet' }
const modified: Verdict = {
  state: 'progressing',
  why: 'it was modified outside Leasehold; "leasehold swarm apply" restores it',
  stuck: 'drift',
}

const jsonOf = (spec: ServiceSpec): JsonMap => spec as unknown as JsonMap

/** A service that was only relabelled, or scaled to a count other than zero, still runs the declared spec. */
const editsOf = ({ release, declared }: Subject, live: LiveObject, { networkName }: RolloutInput): Facts['edits'] => {
  if (live.Version !== undefined && release.unchanged?.get(live.ID) === live.Version.Index) return []
  const want = jsonOf(declared)
  if (isAtZero(live.Spec) && !isAtZero(want)) return [{ field: 'Mode.Replicas', from: '0', to: null }]
  const changes = wasRolledBack(live)
    ? serviceChanges(live.Spec, want, networkName)
    : serviceChanges(taskParts(live.Spec), taskParts(want), networkName)
  // A declaration has no ownership labels.
  return changes.filter(({ field }) => !field.includes('Labels.leasehold.'))
}

const rollbackVerdict = ({ live, declared }: Facts): Verdict => {
  const hint = '; if its task exited with status 0, which Swarm counts as a failed update, set update_config.failure_action to continue'
  return { state: 'failed', why: `${rolledBackText(live)}${roleOf(jsonOf(declared)) === 'server' ? '' : hint}`, stuck: 'rollback' }
}

/** Explains why a service whose tasks succeed never becomes steady. */
const exitHint = ({ role, summary }: Facts): string => (role === 'server' && summary.exits.length > 0 ? `; ${cleanExitText}` : '')

/** Whether a commit's earlier success still covers this service, whatever its scale and its other edits. */
const stillWorks = ({ role, summary, tasks, differs, live, periodMs }: Facts, { exits }: ServiceHistory, now: number): boolean => {
  const isRunning = summary.running.length > 0
  if (role === 'task') return differs || isRunning || !tasks.some((one) => one.state === 'pending')
  return isRunning && !isAtZero(live.Spec) && now >= (exits?.at ?? -Infinity) + periodMs
}

/** The verdict on a service that has no failed replica now. */
const steadinessOf = (facts: Facts, history: ServiceHistory, { before, now }: RolloutInput): Verdict => {
  const { release, live, role, summary, differs, commitWorked, periodMs } = facts
  const { failure, since } = history
  const restart = restartOf(live.Spec)
  const hasCompleted = role !== 'server' && history.completedVersion !== null && !differs
  // A retry that succeeded makes up for a failure, but the next run of a periodic service does not.
  if (hasCompleted && (restart === 'job' || restart === 'never')) return worked
  if (failure !== null && now < failure.at + periodMs) {
    const why = `a task failed in the last ${formatDuration(periodMs)}: ${failure.message}`
    return { state: 'failed', why, ...(since !== null && { steadyAt: since + periodMs }) }
  }
  if (hasCompleted && summary.failures.length === 0) return worked
  if (before.step === 'prune' && commitWorked && stillWorks(facts, history, now)) return worked
  if (differs && (before.step === 'prune' || history.steadyRevision !== release.revision || isAtZero(live.Spec))) return modified
  if (differs && summary.health === 'healthy') return worked
  if (since === null) return { state: 'progressing', why: `${summary.why}${exitHint(facts)}` }
  if (role === 'task' && restart !== 'job' && !facts.lineage.hasCompleted) return { state: 'progressing', why: 'it has not completed yet' }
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

const isExcused = ({ role, summary }: Facts, excuses: WaveExcuse | undefined): boolean => {
  if (role === 'task' || excuses === undefined) return false
  const wanted = summary.lacking.filter(({ desiredState }) => desiredState !== 'shutdown')
  return excuses === 'down' || (wanted.length > 0 && wanted.every(fitsNoNode))
}

/** A service that has worked at its current revision blocks a later wave only if it should run, is wholly down, and has no excuse. */
const opensWave = (facts: Facts, last: ServiceHistory | undefined, excuses: WaveExcuse | undefined): boolean => {
  const { release, role, summary, lineage, differs } = facts
  const isSameRevision = release.isWritten !== true && release.revision !== null && last?.steadyRevision === release.revision
  const isSameSpec = !differs && last?.steadySpec === specKey(facts)
  if ((isSameRevision || isSameSpec) && isExcused(facts, excuses)) return true
  if (!isSameRevision) return false
  return (role !== 'server' && lineage.hasCompleted) || (role !== 'task' && summary.running.length > 0)
}

const verdictOf = (facts: Facts, history: ServiceHistory, input: RolloutInput): Verdict => {
  const { release, declared, live, role, summary, differs, edits, lineage, commitWorked } = facts
  if (differs && release.revision === null) return pending
  if (isAtZero(jsonOf(declared))) return worked
  if (differs && wasRolledBack(live)) return rollbackVerdict(facts)
  if (input.before.step === 'wave' && opensWave(facts, input.history.services[live.ID], input.before.excuses)) return worked
  const edit = input.before.step === 'prune' && commitWorked && role !== 'task' ? revertingEdit(edits, lineage, input.dropped) : undefined
  if (edit !== undefined)
    return {
      state: 'failed',
      why: `its ${edit.field} was changed outside Leasehold, which may undo the commit; "leasehold swarm apply" restores it`,
    }
  // An update that Swarm paused for a task's success looks unfinished once that task is no longer listed.
  if (summary.health === 'degraded' && (role === 'server' || history.completedVersion === null))
    return { state: 'failed', why: summary.why, ...(summary.halted && { stuck: 'pause' }) }
  return steadinessOf(facts, history, input)
}

/** A one-off task may be deleted once it has completed. */
const checkMissing = ({ release, declared, commitWorked }: Subject, input: RolloutInput): ServiceCheck => {
  if (release.revision === null) return pending
  const spec = jsonOf(declared)
  const history = Object.values(input.history.services).find((one) => one.lineage?.name === declared.Name)
  const role = roleOf(spec, history?.lineage ?? { hasCompleted: commitWorked })
  const runsOnce = restartOf(spec) === 'job' || declared.TaskTemplate.RestartPolicy?.Condition === 'none'
  if (isAtZero(spec) || (commitWorked && runsOnce && role === 'task')) return { ...worked, role, history }
  return { state: 'failed', why: 'not found; "leasehold swarm apply" creates it again', role, history }
}

export const checkService = (subject: Subject, input: RolloutInput): ServiceCheck => {
  const { declared, live } = subject
  const { services, before } = input
  if (!services.ok) return { state: 'unknown', why: `the services could not be listed: ${services.why}` }
  if (live === undefined) return checkMissing(subject, input)
  const tasks = input.tasksOf([live.ID])
  if (!tasks.ok) return { state: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
  const spec = jsonOf(declared)
  const last = input.history.services[live.ID]
  const edits = editsOf(subject, live, input)
  const certain = statedRole(spec)
  const stated = summarizeTasks(live, tasks.list, certain)
  const periodMs = Math.max(monitorMs(declared), before.step === 'prune' ? before.graceMs : 0)
  const observed = { ...subject, live, tasks: tasks.list, stated, differs: edits.length > 0, periodMs }
  const lineage = withSteadyRun(nextLineage(last, observed, input), spec, observed, input)
  const guessed = before.step === 'wave' ? certain : roleOf(spec, lineage)
  const role = before.step === 'prune' && isStoppedServer(lineage, spec, observed) ? 'server' : guessed
  const facts = { ...observed, edits, lineage, role, summary: role === certain ? stated : summarizeTasks(live, tasks.list, role) }
  const history = nextHistory(last, facts, input.now)
  // Replacing an unfinished migration makes it look like a server, which must not release the volumes.
  const mayMigrate = (guessed === 'unknown' && lineage.isChanged) || (lineage.wasInDoubt && roleOf(spec) === 'unknown')
  const verdict = verdictOf(facts, history, input)
  const downAt = nextDownAt(last, facts, verdict.state, input.now)
  const failedAt = verdict.state === 'failed' || (downAt ?? Infinity) <= input.now ? input.now : last?.failedAt
  return { ...verdict, role, blocksVolumes: mayMigrate && !isAtZero(spec), history: { ...history, downAt, failedAt } }
}
