/** What a service is for. Its restart policy alone does not say, because servers and migrations both use `none` and `on-failure`. */
import type { Change } from './diff/changes.ts'
import { labelOf } from './diff/observed.ts'
import { isMap, valueAt, type JsonMap } from '../../lib/yaml/document.ts'
import type { Role } from '../../model/swarm/stored.ts'

export const roleLabel = 'leasehold-role'

/** Servers commonly declare restart delays up to this long, in ns. */
const longestServerDelay = 10e9

export const isAtZero = (spec: JsonMap): boolean => valueAt(spec, ['Mode', 'Replicated', 'Replicas']) === 0

export const isScheduled = (spec: JsonMap): boolean => labelOf(spec, 'swarm.cronjob.enable') === 'true'

/** What Swarm does after an exit with status 0. */
export const restartOf = (spec: JsonMap): 'job' | 'never' | 'delayed' | 'prompt' => {
  if (['ReplicatedJob', 'GlobalJob'].some((mode) => isMap(valueAt(spec, ['Mode', mode])))) return 'job'
  const condition = valueAt(spec, ['TaskTemplate', 'RestartPolicy', 'Condition'])
  if (condition === 'none' || condition === 'on-failure') return 'never'
  return Number(valueAt(spec, ['TaskTemplate', 'RestartPolicy', 'Delay']) ?? 0) > longestServerDelay ? 'delayed' : 'prompt'
}

/** The role as far as it is certain. Waves use only this, so that a guess never blocks a deploy. */
export const statedRole = (spec: JsonMap): Role => {
  const restart = restartOf(spec)
  if (restart === 'job') return 'task'
  const label = labelOf(spec, roleLabel) ?? valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Labels', roleLabel])
  if (label === 'server' || label === 'task') return label
  return restart === 'prompt' ? 'server' : 'unknown'
}

export interface RoleSigns {
  /** It ran until its spec or its commit was replaced, or for seven days. */
  ranUntilReplaced: boolean
  /** Every replica of its current spec has exited with status 0. */
  hasCompleted: boolean
}

export const roleOf = (spec: JsonMap, signs: Partial<RoleSigns> = {}): Role => {
  const stated = statedRole(spec)
  if (stated !== 'unknown') return stated
  const hasPorts = valueAt(spec, ['EndpointSpec', 'Ports', 0]) !== undefined
  const check = valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Healthcheck'])
  const hasHealthCheck = isMap(check) && valueAt(check, ['Test', 0]) !== 'NONE'
  if (hasPorts || hasHealthCheck || signs.ranUntilReplaced) return 'server'
  return signs.hasCompleted ? 'task' : 'unknown'
}

/** Drops the changes by which a scheduler such as swarm-cronjob runs a service that is declared with no replicas. */
export const withoutScheduledRuns = (declared: JsonMap, changes: Change[]): Change[] =>
  isAtZero(declared) && (roleOf(declared) !== 'server' || isScheduled(declared))
    ? changes.filter(({ field }) => field !== 'Mode.Replicas' && field !== 'Labels.swarm.cronjob.scaledown')
    : changes
