/** Compares the services around a removal before and after its scale-down. Times are in ms. */
import { sha256 } from '../../../lib/sha256.ts'
import { labelOf, nameIn, networksIn, type LiveObject, type LiveTask } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { isUp, restartText, templateText } from '../health.ts'
import { isAtZero, restartOf } from '../role.ts'
import type { Role } from '../../../model/swarm/stored.ts'
import { endedByItself } from '../rollout/lineage.ts'
import type { ServiceHistory } from '../rollout/types.ts'
import { sharesPort } from '../objects/published-ports.ts'
import type { ServiceSpec } from '../objects/types.ts'
import { writtenByBoth } from '../objects/volume-mounts.ts'
import { newlyWritten } from '../objects/writers.ts'
import type { Neighbour, Outage, PruneRemoval } from '../../../model/swarm/unit.ts'

export interface LiveService {
  live: LiveObject
  tasks: readonly LiveTask[]
}

interface Clock {
  now: number
  graceMs: number
}

/** The longest time that Swarm gets to replace a service's tasks. */
const recoveryMs = 120_000

/** A forced restart is no change, but another placement is. */
export const templateDigest = ({ Spec }: LiveObject): string => {
  const { Placement: placement = null, ...template } = (Spec['TaskTemplate'] ?? {}) as JsonMap
  return sha256(templateText({ ...template, ForceUpdate: 0, placement })).slice(0, 12)
}

const idsOf = (tasks: readonly LiveTask[]): string[] => tasks.map(({ id }) => id)

const isMeantToEnd = (declared: JsonMap, role: Role): boolean =>
  role === 'task' ||
  isAtZero(declared) ||
  labelOf(declared, 'swarm.cronjob.enable') === 'true' ||
  (role === 'unknown' && restartOf(declared) === 'delayed')

interface Candidate extends LiveService, Pick<Neighbour, 'application' | 'clusterId' | 'role'> {
  declared: JsonMap
  history: ServiceHistory | undefined
  /** An earlier removal broke it, which explains its recent failures. */
  brokeBefore: boolean
}

/** Whether the service has just been deployed, and has neither a running task nor a failure yet. This lasts at most a grace period. */
export const isStarting = ({ tasks, declared, role, history }: Candidate, { now, graceMs }: Clock): boolean =>
  !tasks.some(isUp) &&
  !isMeantToEnd(declared, role) &&
  now < Math.min((history?.lineage?.changedAt ?? -Infinity) + graceMs, history?.downAt ?? Infinity)

/** Null if the service is meant to end, or is not steady: it is down, or no replica has outlasted a recent failure. */
export const neighbourOf = (
  { live, tasks, declared, history, brokeBefore, ...about }: Candidate,
  { now, graceMs }: Clock,
): Neighbour | null => {
  const running = tasks.filter(isUp)
  const ended = tasks.filter(endedByItself)
  if (running.length === 0 || isMeantToEnd(declared, about.role)) return null
  const hasFailed = now < Math.max(history?.failure?.at ?? -Infinity, history?.exits?.at ?? -Infinity) + graceMs
  const hasSurvivor = ended.length > 0 && running.some((one) => ended.every(({ slot }) => slot !== one.slot))
  if (hasFailed && !hasSurvivor && !brokeBefore) return null
  const seen = { replicas: running.length, running: idsOf(running), ended: idsOf(ended), endings: 0, downAt: null }
  return { ...about, ...seen, name: nameIn(live.Spec), template: templateDigest(live) }
}

/** The declared services that will take a volume or a port from a dropped service on one of the client's networks. */
export const successorsFor = (
  client: LiveObject,
  declared: readonly ServiceSpec[],
  { dropped, services }: Record<'dropped' | 'services', readonly LiveObject[]>,
): string[] => {
  const networks = networksIn(client.Spec)
  const reachable = dropped.filter(({ Spec }) => networksIn(Spec).some((id) => networks.includes(id)))
  const replaces = (service: ServiceSpec, live: LiveObject): boolean => {
    const spec = service as unknown as JsonMap
    return sharesPort(live, service) || writtenByBoth(spec, live.Spec).some(({ name }) => newlyWritten(spec, services).includes(name))
  }
  return declared.filter((service) => reachable.some((live) => replaces(service, live))).map(({ Name }) => Name)
}

export const isUnchanged = (neighbour: Neighbour, { live }: LiveService): boolean =>
  templateDigest(live) === neighbour.template && !isAtZero(live.Spec)

/** The tasks that run or that Swarm is about to start. */
const activeIn = (tasks: readonly LiveTask[]): LiveTask[] =>
  tasks.filter((one) => ['running', 'ready'].includes(one.desiredState) && !endedByItself(one))

/** Whether a replica has ended that Swarm does not replace. */
export const staysDown = ({ replicas, endings }: Neighbour, { tasks }: LiveService): boolean =>
  endings > 0 && activeIn(tasks).length < replicas

export interface Compared {
  /** For the next comparison. */
  neighbour: Neighbour
  /** `recovering`: it lost all its tasks too recently to tell. */
  state: 'up' | 'recovering' | 'broken'
  why: string
}

/** Ignores forced restarts and placement, which a task's own copy of the template may not show. */
const taskText = (template: JsonMap): string => templateText({ ...template, ForceUpdate: 0 })

/** While a neighbour runs another template, Swarm replaces its recorded tasks. Their end is then no failure. */
export const whileChanged = (neighbour: Neighbour): Neighbour => ({ ...neighbour, running: [], downAt: null })

/**
 * Only tasks of the recorded template count, so a bad commit and its revert are no outage. The exit status makes no difference, because a
 * worker may exit with 0 when it loses its database.
 * @param service it has the recorded template
 */
export const compareNeighbour = (before: Neighbour, service: LiveService, { now, graceMs }: Clock): Compared => {
  const { name, role, replicas } = before
  const { tasks } = service
  const running = idsOf(tasks.filter(isUp))
  const ended = idsOf(tasks.filter(endedByItself))
  // A Swarm that keeps no task history shows an exit only as a missing task.
  const vanished = before.running.filter((id) => !idsOf(tasks).includes(id))
  const template = taskText((service.live.Spec['TaskTemplate'] ?? {}) as JsonMap)
  const fresh = tasks.filter((one) => endedByItself(one) && !before.ended.includes(one.id))
  const own = fresh.filter((one) => taskText(one.spec) === template)
  // The failures of another template push the recorded tasks out of the history.
  const endings = before.endings + own.length + (own.length === fresh.length ? vanished.length : 0)
  const downAt = before.downAt ?? (running.some((id) => before.running.includes(id)) ? null : now)
  const isRecent = downAt !== null && now < downAt + Math.min(graceMs, recoveryMs)
  const neighbour = { ...before, running, ended, endings, downAt: isRecent || running.length === 0 ? downAt : null }
  if (endings > 0 && activeIn(tasks).length === 0) {
    const advice = role === 'server' ? '' : `; if it is a server, ${restartText(name)}`
    return { neighbour, state: 'broken', why: `service ${name} ended${advice}` }
  }
  if (endings > replicas) return { neighbour, state: 'broken', why: `the tasks of service ${name} kept ending` }
  if (isRecent) return { neighbour, state: 'recovering', why: `waiting to see whether service ${name} recovers from the loss of its tasks` }
  return running.length > 0 ? { neighbour, state: 'up', why: '' } : { neighbour, state: 'broken', why: `service ${name} was down` }
}

/** The override is advised only once an approved attempt has caused an outage too. */
export const outageText = ({ release, body }: PruneRemoval, { application, why }: Outage): string => {
  const anyway = `; to delete them despite the outage, run "leasehold swarm override ${application} --reason TEXT" before you approve`
  return `${application} failed after prune stopped services of ${release} (${why}); they were restored, and stay until the failed service changes or a plan is approved; to keep them, declare them again${body.approval === null ? '' : anyway}`
}
