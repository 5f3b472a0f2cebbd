/** Services that are broken although their declaration has not changed, and that a new update can fix. */
import type { ByRelease } from './diff/by-release.ts'
import { serviceChanges } from './diff/compare.ts'
import { nameIn, type Observed, type Listing, type LiveObject, type LiveTask } from './diff/observed.ts'
import type { PlanEntry, ReleasePlan } from './diff/plan.ts'
import { hasDeadReference } from './diff/service-write.ts'
import type { Json, JsonMap } from '../../lib/yaml/document.ts'
import { healthOf, summarizeTasks } from './health.ts'
import { imageOf } from './image.ts'
import { isAtZero, roleOf } from './role.ts'
import type { ReleaseObjects } from './objects/types.ts'

const reasons = {
  rollback: 'it is broken after a rollback, so a manual apply deploys the declared spec again',
  reference: 'it refers to a config or secret that no longer exists',
  pull: 'its image could not be pulled',
} as const

export interface Repair {
  cause: keyof typeof reasons
  /** Set if Swarm paused the update to `image`, and a replica that it reached is still down or the cause is unknown. */
  stalled?: { image: string; why: string }
}
/** By service name. */
export type Repairs = ReadonlyMap<string, Repair>

const pullError = /no such image|pull access denied|failed to resolve reference/i

const failedToPull = (service: LiveObject, task: LiveTask): boolean =>
  task.state === 'rejected' && pullError.test(task.message) && imageOf({ TaskTemplate: task.spec }) === imageOf(service.Spec)

/**
 * Any write resumes a paused update, which stops the next old replica. That is safe only once the replicas that it reached run, and a
 * failed pull is known to be the cause. With a low `--task-history-limit`, Swarm drops the task that shows the cause.
 */
const pullRepair = (service: LiveObject, tasks: readonly LiveTask[]): Repair | null => {
  const isPaused = service.UpdateStatus?.State === 'paused'
  const hasFailedPull = tasks.some((task) => failedToPull(service, task))
  if (!isPaused) return hasFailedPull ? { cause: 'pull' } : null
  const { openFailure, failures, exits, halted } = summarizeTasks(service, tasks, roleOf(service.Spec))
  const force = `"docker service update --force --with-registry-auth ${nameIn(service.Spec)}"`
  const stall = (...clauses: string[]): Repair => ({ cause: 'pull', stalled: { image: imageOf(service.Spec), why: clauses.join('; ') } })
  if (!hasFailedPull) {
    if (!halted || failures.length > 0 || exits.length > 0) return null
    return stall('the update stays paused, and Swarm no longer lists the task that failed', `once the new spec can start, run ${force}`)
  }
  if (openFailure === undefined) return { cause: 'pull' }
  return stall(
    `the update stays paused, because a replica still fails (${openFailure.message})`,
    'fix that, and apply again once the replica runs',
    `if Swarm no longer retries it (max_attempts) or its registry token has expired, run ${force} once the pull works`,
  )
}

/**
 * Whether a manual apply retries a failed pull. The image must resolve, because every update overwrites the spec that a rollback would
 * restore, and a stalled update needs another digest.
 * @param resolved the declared image with its current digest; null if the lookup failed
 */
export const retriesPull = ({ stalled }: Repair, resolved: string | null): boolean => resolved !== null && resolved !== stalled?.image

/** @param swarm all objects of the Swarm, because a rolled-back spec may use some that the release no longer names */
export const repairsOf = (plan: ReleasePlan, swarm: Observed, tasksOf: (serviceIds: string[]) => Listing<LiveTask>): Repairs => {
  const repairs = new Map<string, Repair>()
  for (const { kind, name, action, id } of plan.entries) {
    if (kind !== 'service' || (action !== 'unchanged' && action !== 'rolled-back') || !swarm.services.ok) continue
    const service = swarm.services.list.find(({ ID }) => ID === id)
    if (service === undefined) continue
    const tasks = tasksOf([service.ID])
    const isDegraded = (): boolean => healthOf([name], swarm.services, tasks).health === 'degraded'
    if (hasDeadReference(service, swarm)) repairs.set(name, { cause: action === 'rolled-back' ? 'rollback' : 'reference' })
    else if (action === 'rolled-back' && (service.UpdateStatus?.State === 'rollback_paused' || isDegraded()))
      repairs.set(name, { cause: 'rollback' })
    else if (tasks.ok) {
      const repair = pullRepair(service, tasks.list)
      if (repair !== null && isDegraded()) repairs.set(name, repair)
    }
  }
  return repairs
}

/** Why the change must wait, because it would resume a paused update that cannot succeed yet and stop another old replica; null if it need not. */
const whyStalled = (
  declared: JsonMap,
  live: LiveObject,
  tasks: readonly LiveTask[],
  networkName: (id: string) => string,
): string | null => {
  if (live.UpdateStatus?.State !== 'paused' || isAtZero(declared)) return null
  const { outdated, running, lacking, failures, exits } = summarizeTasks(live, tasks, roleOf(live.Spec))
  if (outdated.length === 0 || (running.length > 0 && lacking.length === 0)) return null
  const changesFrom = (TaskTemplate: Json = {}) =>
    serviceChanges({ TaskTemplate }, { TaskTemplate: declared['TaskTemplate'] ?? {} }, networkName)
  const isRevert = outdated.some(({ spec }) => changesFrom(spec).every(({ field }) => field.startsWith('Placement')))
  const changes = changesFrom(live.Spec['TaskTemplate'])
  // Swarm may have dropped the task that shows a failed pull.
  const isPull = tasks.some((task) => failedToPull(live, task)) || failures.length + exits.length === 0
  if (isRevert || changes.some(({ field }) => !isPull || field === 'Image' || field.startsWith('Placement'))) return null
  const until = `its updated replica runs, or a commit changes its ${isPull ? 'image or placement' : 'tasks'} or scales it to zero`
  return `service ${nameIn(declared)} is left as it is, because any change would resume its paused update and stop another old replica; it is updated once ${until}`
}

/** Takes the changes of stalled services out of the plan. `stalled` has the reason for each, by service name. */
export const withoutStalled = (
  plan: ReleasePlan,
  { services }: ReleaseObjects,
  swarm: Observed,
  { tasksOf, networkName }: Pick<ByRelease, 'tasksOf' | 'networkName'>,
): { plan: ReleasePlan; stalled: Map<string, string> } => {
  const stalled = new Map<string, string>()
  const entries = plan.entries.map((entry): PlanEntry => {
    const { kind, name, action, id, version } = entry
    const live =
      kind === 'service' && action === 'update' && swarm.services.ok ? swarm.services.list.find(({ ID }) => ID === id) : undefined
    const tasks = live && tasksOf([live.ID])
    const declared = services.find(({ Name }) => Name === name) as unknown as JsonMap
    const why = live && tasks?.ok ? whyStalled(declared, live, tasks.list, networkName) : null
    if (why === null) return entry
    stalled.set(name, why)
    return { kind, name, id, version, action: 'unchanged', changes: [], why: null }
  })
  return { plan: { ...plan, entries }, stalled }
}

/** Turns each of these services into an update. */
export const withRepairs = (plan: ReleasePlan, repairs: Repairs): ReleasePlan => ({
  ...plan,
  entries: plan.entries.map((entry): PlanEntry => {
    const repair = entry.kind === 'service' ? repairs.get(entry.name) : undefined
    return repair === undefined ? entry : { ...entry, action: 'update', why: reasons[repair.cause], restarts: true }
  }),
})

/** The plan as it is shown. Only the registry can tell whether a pull would now succeed, so such a service is only marked as restarting. */
export const withShownRepairs = (plan: ReleasePlan, repairs: Repairs): ReleasePlan => {
  const entries = withRepairs(plan, repairs).entries.map((entry): PlanEntry => {
    const repair = entry.kind === 'service' ? repairs.get(entry.name) : undefined
    if (repair?.cause !== 'pull') return entry
    const why = repair.stalled ? `unless its tag now resolves to another digest, ${repair.stalled.why}` : null
    return { ...entry, action: 'unchanged', why }
  })
  return { ...plan, entries }
}
