/** Follows a service from one spec to the next, for the signs of its role and for manual edits that undo a commit. */
import { sha256 } from '../../../lib/sha256.ts'
import type { Change } from '../diff/changes.ts'
import { serviceChanges } from '../diff/compare.ts'
import { nameIn, type LiveObject, type LiveTask } from '../diff/observed.ts'
import { taskParts } from '../diff/service-write.ts'
import { valueAt, type JsonMap } from '../../../lib/yaml/document.ts'
import { templateText, type TaskSummary } from '../health.ts'
import { isAtZero, isScheduled, restartOf, roleOf, statedRole } from '../role.ts'
import type { Lineage, RolloutInput, RolloutRelease, ServiceHistory } from './types.ts'

export interface Observed {
  release: RolloutRelease
  live: LiveObject
  tasks: readonly LiveTask[]
  /** By its stated role, without any guess. */
  stated: TaskSummary
  /** Its live spec is not the declared one. */
  differs: boolean
  /** How long it must run to count as steady. */
  periodMs: number
}

const templateOf = ({ Spec }: LiveObject): string => templateText((Spec['TaskTemplate'] ?? {}) as JsonMap)
export const endedByItself = ({ state }: LiveTask): boolean => ['complete', 'failed', 'rejected'].includes(state)

/** Only for a first sighting. Swarm trims its task history, and then a cancelled retry looks like a stopped server. */
const listsStoppedPredecessor = ({ live, tasks }: Observed): boolean => {
  const earlier = Map.groupBy(tasks, (one) => templateText(one.spec))
  earlier.delete(templateOf(live))
  return [...earlier.values()].some((all) => !all.some(endedByItself) && all.some((one) => one.nodeId !== ''))
}

const followSpec = (last: ServiceHistory | undefined, observed: Observed, input: RolloutInput): Lineage => {
  const { live, tasks, differs, release, periodMs } = observed
  const { history, dropped = [], networkName, now } = input
  const before = last?.lineage
  const version = live.Version?.Index ?? null
  if (before?.version === version && version !== null) return before
  const template = sha256(templateOf(live)).slice(0, 12)
  if (before?.template === template) return { ...before, version }
  const isByCommit = !differs && (before === undefined || last?.steadyRevision !== release.revision)
  const changes = isByCommit && live.PreviousSpec ? serviceChanges(taskParts(live.PreviousSpec), taskParts(live.Spec), networkName) : []
  const changedFields = [...new Set([...(before?.changedFields ?? []), ...changes.map(({ field }) => field)])]
  const spec = { name: nameIn(live.Spec), version, template, changedFields, hasCompleted: false, changedAt: now }
  if (last === undefined || before === undefined) {
    const isAdded = last === undefined && (history.isInstalled ?? history.worked !== null)
    return { ...spec, isChanged: isAdded || dropped.length > 0, wasInDoubt: false, ranUntilReplaced: listsStoppedPredecessor(observed) }
  }
  const ranOn = last.running.length > 0 && !tasks.some((one) => last.running.includes(one.id) && endedByItself(one))
  const wasRetrying = last.failed.length > 0 && now < (last.since ?? now) + periodMs
  // A short run is no sign of a server if the service is never restarted, as is usual for a migration.
  const runsOnce = valueAt(live.Spec, ['TaskTemplate', 'RestartPolicy', 'Condition']) === 'none'
  const wasBrief = runsOnce && now < (before.changedAt ?? -Infinity) + periodMs
  const hasEverCompleted = before.hasCompleted || before.hasEverCompleted === true
  // Concurrent checks can finish out of order.
  const isStale = (version ?? 0) < (before.version ?? 0)
  const wasStopped = ranOn && !hasEverCompleted && !wasRetrying && !wasBrief && !isStale
  const runningSince = ranOn ? (before.runningSince ?? null) : null
  return { ...before, ...spec, isChanged: true, hasEverCompleted, runningSince, ranUntilReplaced: before.ranUntilReplaced || wasStopped }
}

/** No migration is expected to run this long. */
const serverAfterMs = 7 * 86_400_000

const withRunningTime = (lineage: Lineage, last: ServiceHistory | undefined, { stated }: Observed, now: number): Lineage => {
  if (stated.running.length === 0) return (last?.downAt ?? Infinity) <= now ? { ...lineage, runningSince: null } : lineage
  const runningSince = lineage.hasCompleted ? now : (lineage.runningSince ?? now)
  return { ...lineage, runningSince, ...(now - runningSince >= serverAfterMs && { ranUntilReplaced: true, wasInDoubt: false }) }
}

/** Whether the service may be a server that Swarm does not restart after an exit with status 0. */
const mayStayStopped = (declared: JsonMap): boolean =>
  statedRole(declared) === 'unknown' && restartOf(declared) === 'never' && !isAtZero(declared) && !isScheduled(declared)

/** The task's own age counts, so that a server that ran before the first check is recognized at once. */
export const withSteadyRun = (lineage: Lineage, declared: JsonMap, observed: Observed, { before, now }: RolloutInput): Lineage => {
  const { tasks, stated, periodMs } = observed
  const hasCompleted = lineage.hasCompleted || lineage.hasEverCompleted || tasks.some(({ state }) => state === 'complete')
  if (before.step !== 'prune' || hasCompleted || !mayStayStopped(declared)) return lineage
  const isSteady = stated.running.some(({ createdMs }) => createdMs > 0 && now - createdMs >= 2 * periodMs)
  return isSteady ? { ...lineage, ranSteadily: true } : lineage
}

/** A steady run makes a service a server only once it has ended. Until then it may be a migration, for which volumes must wait. */
export const isStoppedServer = (lineage: Lineage, declared: JsonMap, { stated }: Observed): boolean =>
  lineage.ranSteadily === true && mayStayStopped(declared) && (lineage.hasCompleted || stated.exits.length > 0)

export const nextLineage = (last: ServiceHistory | undefined, observed: Observed, input: RolloutInput): Lineage => {
  const { live, stated, differs, periodMs } = observed
  const { dropped = [], now } = input
  const followed = followSpec(last, observed, input)
  if (stated.completed || last?.completedVersion === (followed.version ?? -1))
    return { ...followed, hasCompleted: true, wasInDoubt: false, runningSince: null }
  const lineage = withRunningTime(followed, last, observed, now)
  if (dropped.length === 0 || differs || stated.running.length === 0 || roleOf(live.Spec, lineage) !== 'unknown') return lineage
  if (lineage.isChanged || now < (last?.since ?? now) + periodMs) return { ...lineage, isChanged: true, wasInDoubt: true }
  // It outlived the commit that deployed it. If it ends now, the cause may be the prune.
  return { ...lineage, ranUntilReplaced: true }
}

/** Fields that cannot make a service depend on anything. */
const tuning = /^(?:Resources|Placement|RestartPolicy|StopGracePeriod|Ulimits|Labels)\b/

/**
 * The first manual edit that may have brought back a need for the dropped objects. Any other image counts, because Swarm does not record
 * which images a service has had.
 */
export const revertingEdit = (edits: readonly Change[], { changedFields }: Lineage, dropped: readonly string[] = []): Change | undefined =>
  edits.find(({ field, from: live }) => {
    if (tuning.test(field)) return false
    const words = `${field} ${live ?? ''}`.split(/[^\w.-]+/).map((word) => `.${word}.`)
    return field === 'Image' || changedFields.includes(field) || dropped.some((name) => words.some((word) => word.includes(`.${name}.`)))
  })
