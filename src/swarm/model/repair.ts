/** Services that are broken although their declaration has not changed, and that a new update can fix. */
import type { ByRelease } from './diff/by-release.ts'
import { serviceChanges } from './diff/compare.ts'
import { nameIn, type Observed, type LiveObject, type LiveTask } from './diff/observed.ts'
import type { PlanEntry, ReleasePlan } from './diff/plan.ts'
import { hasDeadReference } from './diff/service-write.ts'
import type { Json, JsonMap } from '../../lib/yaml/document.ts'
import { healthOf, summarizeTasks, type TaskSummary } from './health.ts'
import { imageOf } from './image.ts'
import { isAtZero, roleOf } from './role.ts'
import type { ReleaseObjects } from './objects/types.ts'

const reasons = {
  rollback: 'it is broken after a rollback, so a manual apply deploys the declared spec again',
  reference: 'it refers to a config or secret that no longer exists',
  pull: 'a node rejected its task, as after a failed pull',
} as const

export interface Repair {
  cause: keyof typeof reasons
  /** The live image, which a `pull` repair keeps while the registry has it. Missing: the tag is resolved again. */
  keeps?: string | undefined
  /** Set if Swarm paused the update to `image`, and a replica that it reached is still down or the cause is unknown. */
  stalled?: { image: string; why: string }
}
/** By service name. */
export type Repairs = ReadonlyMap<string, Repair>

type NetworkName = ByRelease['networkName']

/** A node rejects a task that it cannot prepare. Only the error's text tells a failed pull from a bad mount, and each registry has its own. */
const isRejected = (task: LiveTask | undefined): boolean => task?.state === 'rejected'

const lastFailureOf = ({ openFailure, failures }: TaskSummary): LiveTask | undefined => openFailure ?? failures.at(-1)

/** The fields in which two task templates differ. */
const changedFields = (from: Json | undefined, to: Json | undefined, networkName: NetworkName): string[] =>
  serviceChanges({ TaskTemplate: from ?? {} }, { TaskTemplate: to ?? {} }, networkName).map(({ field }) => field)

/** Whether the service's update brought a new image and left its mounts alone, so that a rejection points to the image. */
const suspectsImage = (service: LiveObject, { outdated }: TaskSummary, networkName: NetworkName): boolean => {
  const before = outdated[0]?.spec ?? service.PreviousSpec?.['TaskTemplate']
  const fields = changedFields(before, service.Spec['TaskTemplate'], networkName)
  return fields.includes('Image') && !fields.some((field) => field.startsWith('Mounts.'))
}

/**
 * Any write resumes a paused update, which stops the next old replica. That is safe only once the replicas that it reached run, and a
 * rejection is known to be the cause. With a low `--task-history-limit`, Swarm drops the task that shows the cause.
 */
const pullRepair = (service: LiveObject, tasks: readonly LiveTask[], networkName: NetworkName): Repair | null => {
  const summary = summarizeTasks(service, tasks, roleOf(service.Spec))
  const { running, outdated, openFailure, failures, exits, halted } = summary
  const image = imageOf(service.Spec)
  // Pinning a tag replaces every task.
  const kept = image.includes('@') || running.length + outdated.length > 0 ? image : undefined
  if (service.UpdateStatus?.State !== 'paused') return isRejected(lastFailureOf(summary)) ? { cause: 'pull', keeps: kept } : null
  const keeps = suspectsImage(service, summary, networkName) ? undefined : kept
  const force = `"docker service update --force --with-registry-auth ${nameIn(service.Spec)}"`
  const stall = (...clauses: string[]): Repair => ({ cause: 'pull', keeps, stalled: { image, why: clauses.join('; ') } })
  if (!failures.some(isRejected)) {
    if (!halted || failures.length > 0 || exits.length > 0) return null
    return stall('the update stays paused, and Swarm no longer lists the task that failed', `once the new spec can start, run ${force}`)
  }
  if (openFailure === undefined) return { cause: 'pull', keeps }
  return stall(
    `the update stays paused, because a replica still fails (${openFailure.message})`,
    'fix that, and apply again once the replica runs',
    `if Swarm no longer retries it (max_attempts) or its registry token has expired, run ${force} once a task can start`,
  )
}

/**
 * Whether a manual apply retries a failed pull. The image must resolve, because every update overwrites the spec that a rollback would
 * restore, and a stalled update needs another digest.
 * @param resolved the image that the repair would deploy; null if the lookup failed
 */
export const retriesPull = ({ stalled }: Repair, resolved: string | null): boolean => resolved !== null && resolved !== stalled?.image

/** @param swarm all objects of the Swarm, because a rolled-back spec may use some that the release no longer names */
export const repairsOf = (
  plan: ReleasePlan,
  swarm: Observed,
  { tasksOf, networkName }: Pick<ByRelease, 'tasksOf' | 'networkName'>,
): Repairs => {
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
      const repair = pullRepair(service, tasks.list, networkName)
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
  const summary = summarizeTasks(live, tasks, roleOf(live.Spec))
  const { outdated, running, lacking, exits } = summary
  if (outdated.length === 0 || (running.length > 0 && lacking.length === 0)) return null
  const isPlacement = (field: string): boolean => field.startsWith('Placement')
  const isRevert = outdated.some(({ spec }) => changedFields(spec, declared['TaskTemplate'], networkName).every(isPlacement))
  if (isRevert) return null
  const failure = lastFailureOf(summary)
  // Swarm may have dropped the task that shows a rejection.
  const hasStarted = failure === undefined ? exits.length > 0 : !isRejected(failure)
  // A rejected task never ran, so its variables are not the cause.
  const suspects = outdated
    .flatMap(({ spec }) => changedFields(spec, live.Spec['TaskTemplate'], networkName))
    .filter((field) => !field.startsWith('Env.'))
  const mayFix = (field: string): boolean => hasStarted || field === 'Image' || isPlacement(field) || suspects.includes(field)
  if (changedFields(live.Spec['TaskTemplate'], declared['TaskTemplate'], networkName).some(mayFix)) return null
  const fixes = hasStarted ? 'its tasks' : 'its image, its placement or a setting of the paused update other than a variable,'
  const until = `its updated replica runs, or a commit changes ${fixes} or scales it to zero`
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
    const unless = repair.keeps === undefined ? 'unless its tag now resolves to another digest, ' : ''
    const why = repair.stalled ? unless + repair.stalled.why : null
    return { ...entry, action: 'unchanged', why }
  })
  return { ...plan, entries }
}
