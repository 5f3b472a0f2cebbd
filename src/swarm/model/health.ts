/** The health of a release's services, based only on their tasks. It is independent of whether they match the declaration. */
import { nameIn, type Listing, type LiveObject, type LiveTask } from './diff/observed.ts'
import { isMap, mapOf, type Json, type JsonMap } from '../../lib/yaml/document.ts'
import { restartOf, roleLabel, roleOf } from './role.ts'
import type { Health, Role } from '../../model/swarm/stored.ts'
import { constraintTextsOf } from './objects/constraints.ts'

const order: readonly Health[] = ['unknown', 'missing', 'degraded', 'progressing', 'healthy']

export interface ServiceHealth {
  service: string
  health: Health
  /** One readable sentence; null if it is healthy. */
  why: string | null
}

export interface ReleaseHealth {
  health: Health
  services: ServiceHealth[]
}

/**
 * @param names the Swarm names of the services that the release declares
 * @param servers those of them that earlier checks showed to be servers
 */
export const healthOf = (
  names: readonly string[],
  services: Listing<LiveObject>,
  tasks: Listing<LiveTask>,
  servers: readonly string[] = [],
): ReleaseHealth => {
  const of = names.map((service): ServiceHealth => {
    if (!services.ok) return { service, health: 'unknown', why: `the services could not be listed: ${services.why}` }
    const live = services.list.find(({ Spec }) => nameIn(Spec) === service)
    if (live === undefined) return { service, health: 'missing', why: 'not found' }
    if (!tasks.ok) return { service, health: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
    const own = tasks.list.filter((one) => one.serviceId === live.ID)
    const { health, why } = summarizeTasks(live, own, roleOf(live.Spec, { ranUntilReplaced: servers.includes(service) }))
    return { service, health, why }
  })
  return { health: worst(of.map((one) => one.health)), services: of }
}

/** The reason for each unhealthy service; null if all are healthy. */
export const healthReason = ({ services }: ReleaseHealth): string | null =>
  services.flatMap(({ service, why }) => (why === null ? [] : [`service ${service}: ${why}`])).join('; ') || null

export const worst = (all: readonly Health[]): Health => order.find((one) => all.includes(one)) ?? 'healthy'

type HealthResult = Pick<ServiceHealth, 'health' | 'why'>
const healthy: HealthResult = { health: 'healthy', why: null }

const failed: ReadonlySet<string> = new Set(['failed', 'rejected', 'orphaned'])

const countOf = (value: Json | undefined, otherwise: number): number => (typeof value === 'number' ? value : otherwise)

export const cleanExitText = `a task exited with status 0, but the service counts as a server; if it is meant to end, add ${roleLabel}: task to its deploy.labels`

export const restartText = (service: string): string => `start it again with "docker service update --force ${service}"`

/** The tasks of a service's live spec at one moment. */
export interface TaskSummary extends HealthResult {
  running: LiveTask[]
  /** The running tasks of earlier specs. */
  outdated: LiveTask[]
  /** The tasks of the replicas that neither run nor have completed. */
  lacking: LiveTask[]
  /** Oldest first. */
  failures: LiveTask[]
  /** The last failure of a replica that has neither run nor completed since. */
  openFailure?: LiveTask | undefined
  /** The tasks that exited with status 0. */
  exits: LiveTask[]
  /** It is not a server, and the last run of every replica succeeded. */
  completed: boolean
  /** Swarm paused the update before it reached every replica. */
  halted: boolean
}

export const isUp = (one: LiveTask): boolean => one.state === 'running' && one.desiredState === 'running'
const lastOfEachPlace = (tasks: readonly LiveTask[]): LiveTask[] => [...new Map(tasks.map((one) => [placeOf(one), one])).values()]

export const summarizeTasks = (service: LiveObject, listed: readonly LiveTask[], role: Role): TaskSummary => {
  const mode = mapOf(service.Spec['Mode'])
  const restart = restartOf(service.Spec)
  const tasks = listed.toSorted((a, b) => a.createdMs - b.createdMs)
  const template = templateText(mapOf(service.Spec['TaskTemplate']))
  // Tasks of an earlier template keep running during an update and do not count.
  const current = tasks.filter((one) => templateText(one.spec) === template)
  const running = current.filter(isUp)
  const failures = current.filter((one) => failed.has(one.state))
  const exits = current.filter((one) => one.state === 'complete')
  if (restart === 'job') {
    const job = healthOfJob(mode, current)
    return {
      ...job,
      running,
      outdated: [],
      lacking: [],
      failures,
      exits,
      completed: job.health === 'healthy' && current.length > 0,
      halted: false,
    }
  }
  // The next run of a periodic service already exists as a task while it waits.
  const runs = restart !== 'never' ? tasks.filter((one) => one.state === 'complete' || failed.has(one.state)) : tasks
  const done = role === 'server' ? [] : lastOfEachPlace(runs).filter((one) => one.state === 'complete' && current.includes(one))
  const healthyPlaces = new Set([...running, ...done].map(placeOf))
  const places = isMap(mode['Global']) ? nodesOf(tasks, current, healthyPlaces) : countOf(mapOf(mode['Replicated'])['Replicas'], 1)
  const outdated = tasks.filter((one) => isUp(one) && !current.includes(one))
  const lacking = current.filter((one) => !healthyPlaces.has(placeOf(one)))
  const openFailure = lacking.findLast((one) => failed.has(one.state))
  const summary = { running, outdated, lacking, failures, openFailure, exits, completed: false, halted: false }
  if (healthyPlaces.size >= places) {
    if (outdated.length > 0) return { ...summary, health: 'progressing', why: 'tasks of an earlier spec are still running' }
    // With `start-first`, a task outlives a change of placement or ports until its replacement finds a node.
    const unplaced = current.find((one) => one.state === 'pending' && one.desiredState === 'running' && healthyPlaces.has(placeOf(one)))
    if (unplaced !== undefined) return { ...summary, health: 'progressing', why: `a replacement task is waiting: ${unplaced.message}` }
    return { ...summary, ...healthy, completed: places > 0 && done.length >= places }
  }
  const earlier = outdated.length === 0 ? '' : ` the new spec, and ${outdated.length} still running an earlier one`
  const missing = `${healthyPlaces.size} of ${places} running${earlier}`
  const { State: update = '', Message: message } = service.UpdateStatus ?? {}
  const reached = new Set(current.map(placeOf))
  if (update.endsWith('paused') && reached.size < places && tasks.length > 0) {
    const cause = openFailure === undefined ? '' : `; last failure: ${openFailure.message}`
    const why = `${update === 'paused' ? 'update' : 'rollback'} paused: ${message}; ${missing}${cause}`
    return { ...summary, health: 'degraded', why, halted: true }
  }
  const unplaced = outdated.length + running.length === 0 ? lacking.find(fitsNoNode) : undefined
  if (unplaced !== undefined) return { ...summary, health: 'degraded', why: `${missing}; ${unplacedText(service, unplaced)}` }
  if (
    role === 'server' &&
    restart !== 'prompt' &&
    lastOfEachPlace(lacking.filter((one) => runs.includes(one))).some((one) => exits.includes(one))
  )
    return { ...summary, health: 'degraded', why: `${missing}; ${cleanExitText}; otherwise ${restartText(nameIn(service.Spec))}` }
  return { ...summary, ...healthOfLacking(missing, lacking) }
}

/** Swarm gives no code for the cause. A host port becomes free when its task stops, so that wait is part of a rollout. */
export const fitsNoNode = ({ state, desiredState, message }: LiveTask): boolean =>
  state === 'pending' && desiredState === 'running' && message.includes('no suitable node') && !message.includes('host-mode port')

const unplacedText = ({ Spec }: LiveObject, { message }: LiveTask): string => {
  const constraints = constraintTextsOf(Spec).join(', ')
  return `${message}${constraints && ` for ${constraints}`}: make a node that fits available, or copy any local data to another node and select that one in git`
}

/** @param tasks those of the replicas that are neither running nor completed */
const healthOfLacking = (missing: string, tasks: readonly LiveTask[]): HealthResult => {
  const trouble = tasks.filter((one) => failed.has(one.state))
  const last = trouble.at(-1)
  if (last) return { health: 'degraded', why: `${missing}; ${trouble.length} failed: ${last.message}` }
  const waiting = tasks.find((one) => one.state === 'pending' && one.message !== '')
  return { health: 'progressing', why: waiting ? `${missing}; one is waiting: ${waiting.message}` : missing }
}

/** Identifies a replica by its slot, or by its node if the service has no slots. */
const placeOf = (one: LiveTask): string => (one.slot > 0 ? `slot ${one.slot}` : `node ${one.nodeId}`)

/**
 * The number of nodes that should run a global service: those with a wanted task, and those where the task exited and was not replaced.
 * While the service is healthy elsewhere, a node on which Swarm itself stopped a task (drained, down, no longer eligible) does not count.
 */
const nodesOf = (tasks: readonly LiveTask[], current: readonly LiveTask[], healthyPlaces: ReadonlySet<string>): number => {
  const isWanted = (one: LiveTask): boolean => one.desiredState !== 'shutdown' && one.desiredState !== 'remove'
  const hasExited = (one: LiveTask): boolean => ['failed', 'rejected', 'complete'].includes(one.state)
  const vacated = new Set(healthyPlaces.size === 0 ? [] : current.filter((one) => !isWanted(one) && !hasExited(one)).map(placeOf))
  const exited = current.filter((one) => hasExited(one) && !vacated.has(placeOf(one)))
  return new Set([...healthyPlaces, ...[...tasks.filter(isWanted), ...exited].map(placeOf)]).size
}

const healthOfJob = (mode: JsonMap, tasks: readonly LiveTask[]): HealthResult => {
  const run = Math.max(0, ...tasks.map((one) => one.jobIteration ?? 0))
  const now = tasks.filter((one) => (one.jobIteration ?? 0) === run)
  const complete = now.filter((one) => one.state === 'complete')
  const given = mapOf(mode['ReplicatedJob'])
  const wanted = isMap(mode['GlobalJob'])
    ? new Set(now.map(placeOf)).size
    : countOf(given['TotalCompletions'], countOf(given['MaxConcurrent'], 1))
  const done = isMap(mode['GlobalJob']) ? new Set(complete.map(placeOf)).size : complete.length
  if (done >= wanted) return healthy
  const [last] = now.filter((one) => failed.has(one.state)).toReversed()
  const progress = `${done} of ${wanted} completed`
  return last ? { health: 'degraded', why: `${progress}; last failure: ${last.message}` } : { health: 'progressing', why: progress }
}

/**
 * Equal for a task and the template that it was created from. Only the service's template has `Runtime`, and Swarm keeps a task if only
 * the placement changed.
 */
export const templateText = (template: JsonMap): string => {
  const { Runtime: _, Placement: __, ...rest } = template
  const text = templateTexts.get(template) ?? textOf(rest)
  templateTexts.set(template, text)
  return text
}

/** Health and the rollout read the same listing, so each template is serialized once. */
const templateTexts = new WeakMap<JsonMap, string>()

const textOf = (value: Json): string => {
  const tidy = (one: Json): Json | undefined => {
    if (Array.isArray(one)) return one.length === 0 ? undefined : one.map((each) => tidy(each) ?? null)
    if (!isMap(one)) return one === null || one === '' || one === 0 || one === false ? undefined : one
    const entries = Object.keys(one)
      .toSorted()
      .flatMap((key) => {
        const clean = tidy(one[key] as Json)
        return clean === undefined ? [] : [[key, clean] as const]
      })
    return entries.length === 0 ? undefined : Object.fromEntries(entries)
  }
  return JSON.stringify(tidy(value) ?? {})
}
