/** The health of a release's services, based only on their tasks. It is independent of whether they match the declaration. */
import { nameIn, type Listing, type LiveObject, type LiveTask } from './diff/observed.ts'
import { isMap, type Json, type JsonMap } from './document.ts'

/** Ordered from worst to best. */
export type Health = 'unknown' | 'missing' | 'degraded' | 'progressing' | 'healthy'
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

/** @param names the Swarm names of the services that the release declares */
export const healthOf = (names: readonly string[], services: Listing<LiveObject>, tasks: Listing<LiveTask>): ReleaseHealth => {
  const of = names.map((service): ServiceHealth => {
    if (!services.ok) return { service, health: 'unknown', why: `the services could not be listed: ${services.why}` }
    const live = services.list.find(({ Spec }) => nameIn(Spec) === service)
    if (live === undefined) return { service, health: 'missing', why: 'not found' }
    if (!tasks.ok) return { service, health: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
    const own = tasks.list.filter((one) => one.serviceId === live.ID)
    return { service, ...healthOfService(live, own) }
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

const mapOf = (value: Json | undefined): JsonMap => (isMap(value) ? value : {})
const countOf = (value: Json | undefined, otherwise: number): number => (typeof value === 'number' ? value : otherwise)

const healthOfService = (service: LiveObject, tasks: readonly LiveTask[]): HealthResult => {
  const mode = mapOf(service.Spec['Mode'])
  const template = mapOf(service.Spec['TaskTemplate'])
  const state = service.UpdateStatus?.State
  if (state === 'paused' || state === 'rollback_paused')
    return {
      health: 'degraded',
      why: `${state === 'paused' ? 'update' : 'rollback'} paused: ${service.UpdateStatus?.Message ?? ''}`,
    }
  // Tasks of an earlier template keep running during an update and do not count. If only the placement changed, Swarm keeps them for good.
  const placed = { Placement: template['Placement'] ?? null }
  const current = tasks.filter((one) => sameTask(one.state === 'running' ? { ...one.spec, ...placed } : one.spec, template))
  if (isMap(mode['ReplicatedJob']) || isMap(mode['GlobalJob'])) return healthOfJob(mode, current)
  const repeats = mapOf(template['RestartPolicy'])['Condition']
  const once = repeats === 'none' || repeats === 'on-failure'
  const up = current.filter((one) => one.state === 'running' && one.desiredState === 'running')
  // A task that is not restarted after success is healthy once it has completed.
  const done = once ? current.filter((one) => one.state === 'complete') : []
  const healthyPlaces = new Set([...up, ...done].map(placeOf))
  const places = isMap(mode['Global']) ? nodesOf(tasks, current, healthyPlaces) : countOf(mapOf(mode['Replicated'])['Replicas'], 1)
  if (healthyPlaces.size >= places) {
    if (state === 'updating' || state === 'rollback_started') return { health: 'progressing', why: 'update in progress' }
    return healthy
  }
  const missing = `${healthyPlaces.size} of ${places} running`
  const trouble = current.filter((one) => failed.has(one.state) && !healthyPlaces.has(placeOf(one)))
  const [last] = trouble.toReversed()
  if (last) return { health: 'degraded', why: `${missing}; ${trouble.length} failed: ${last.message}` }
  const waiting = current.find((one) => one.state === 'pending' && one.message !== '')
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
 * Whether a task was created from this template. The Engine reports both in the same form, except that only the service's has `Runtime`.
 */
const sameTask = ({ Runtime: _, ...task }: JsonMap, { Runtime: __, ...template }: JsonMap): boolean => textOf(task) === textOf(template)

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
