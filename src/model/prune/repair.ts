/** Services that are broken although their declaration has not changed, and that a new update can fix. */
import type { Observed, Listing, LiveObject, LiveTask } from './diff/observed.ts'
import type { PlanEntry, ReleasePlan } from './diff/plan.ts'
import { hasDeadReference } from './diff/service-write.ts'
import { healthOf } from './health.ts'
import { imageOf } from './image.ts'

const reasons = {
  rollback: 'it is broken after a rollback, so a manual apply deploys the declared spec again',
  reference: 'it refers to a config or secret that no longer exists',
  pull: 'its image could not be pulled',
} as const

export type Repair = keyof typeof reasons
/** By service name. */
export type Repairs = ReadonlyMap<string, Repair>

const pullError = /no such image|pull access denied|failed to resolve reference/i

const failedToPull = (service: LiveObject, task: LiveTask): boolean =>
  task.state === 'rejected' && pullError.test(task.message) && imageOf({ TaskTemplate: task.spec }) === imageOf(service.Spec)

/** @param swarm all objects of the Swarm, because a rolled-back spec may use some that the release no longer names */
export const repairsOf = (plan: ReleasePlan, swarm: Observed, tasksOf: (serviceIds: string[]) => Listing<LiveTask>): Repairs => {
  const repairs = new Map<string, Repair>()
  for (const { kind, name, action, id } of plan.entries) {
    if (kind !== 'service' || (action !== 'unchanged' && action !== 'rolled-back') || !swarm.services.ok) continue
    const service = swarm.services.list.find(({ ID }) => ID === id)
    if (service === undefined) continue
    const tasks = tasksOf([service.ID])
    const isDegraded = (): boolean => healthOf([name], swarm.services, tasks).health === 'degraded'
    if (hasDeadReference(service, swarm)) repairs.set(name, action === 'rolled-back' ? 'rollback' : 'reference')
    else if (action === 'rolled-back' && (service.UpdateStatus?.State === 'rollback_paused' || isDegraded())) repairs.set(name, 'rollback')
    else if (tasks.ok && tasks.list.some((task) => failedToPull(service, task)) && isDegraded()) repairs.set(name, 'pull')
  }
  return repairs
}

/** Turns each of these services into an update. */
export const withRepairs = (plan: ReleasePlan, repairs: Repairs): ReleasePlan => ({
  ...plan,
  entries: plan.entries.map((entry): PlanEntry => {
    const repair = entry.kind === 'service' ? repairs.get(entry.name) : undefined
    return repair === undefined ? entry : { ...entry, action: 'update', why: reasons[repair], restarts: true }
  }),
})

/** The plan as it is shown. Only the registry can tell whether a pull would now succeed, so such a service is only marked as restarting. */
export const withShownRepairs = (plan: ReleasePlan, repairs: Repairs): ReleasePlan => {
  const repaired = withRepairs(plan, repairs).entries
  const isPull = ({ kind, name }: PlanEntry): boolean => kind === 'service' && repairs.get(name) === 'pull'
  return { ...plan, entries: repaired.map((entry) => (isPull(entry) ? { ...entry, action: 'unchanged', why: null } : entry)) }
}
