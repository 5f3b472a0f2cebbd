/** What one check adds to a service's history. */
import type { Change } from '../diff/changes.ts'
import { wasRolledBack } from '../diff/compare.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { cleanExitText, isUp, type TaskSummary } from '../health.ts'
import type { Role } from '../../../model/swarm/stored.ts'
import { replicasOf } from '../objects/binding.ts'
import { constraintsKey } from '../objects/constraints.ts'
import type { ServiceSpec } from '../objects/types.ts'
import type { Observed } from './lineage.ts'
import type { Lineage, RolloutState, ServiceHistory } from './types.ts'

export interface Facts extends Observed {
  declared: ServiceSpec
  /** An earlier check recorded that the whole commit has worked. */
  commitWorked: boolean
  /** From the live spec to the declared one. */
  edits: readonly Change[]
  lineage: Lineage
  role: Role
  summary: TaskSummary
}

const defaultMonitorMs = 5000
const mostRemembered = 20

export const monitorMs = ({ UpdateConfig: update }: ServiceSpec): number => Math.ceil((update?.Monitor ?? 0) / 1e6) || defaultMonitorMs

/** Stays equal while commits change only other services of the release. */
export const specKey = ({ lineage, declared }: Facts): string => {
  const spec = declared as unknown as JsonMap
  return `${lineage.template} ${replicasOf(spec)} ${constraintsKey(spec)}`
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
  const isReplaced = task !== undefined && !differs && ![...summary.failures, ...summary.exits].includes(task)
  return isReplaced ? null : (last?.failure ?? null)
}

/** Replicas may restart themselves now and then. After the commit has worked, it is a failure if all do so twice within the period. */
const nextExits = (last: ServiceHistory | undefined, facts: Facts, now: number): Partial<Pick<ServiceHistory, 'exits' | 'failure'>> => {
  const { role, summary, tasks, lineage, commitWorked, periodMs } = facts
  if (role !== 'server') return {}
  const listed = summary.exits.map(({ id }) => id)
  if (last?.exits === undefined || last.lineage?.template !== lineage.template) return { exits: { tasks: listed, at: null } }
  const { tasks: known, at } = last.exits
  const fresh = summary.exits.filter(({ id }) => !known.includes(id))
  // A Swarm that keeps no task history shows an exit only as a missing task.
  const hasVanished = last.lineage.version === lineage.version && !tasks.some(({ id }) => last.running.includes(id))
  const task = fresh.at(-1)?.id ?? (hasVanished ? last.running[0] : undefined)
  const hasSurvivor = summary.running.some(({ id }) => last.running.includes(id))
  if (task === undefined || hasSurvivor) return { exits: { tasks: listed, at } }
  const replicas = new Set(fresh.map((one) => one.slot || one.nodeId))
  const repeats = fresh.length > replicas.size || (at !== null && now < at + periodMs)
  const message = fresh.length > 0 ? cleanExitText : 'its tasks keep ending'
  return { exits: { tasks: listed, at: now }, ...(commitWorked && repeats && { failure: { task, at: now, message } }) }
}

/** A service without a running task is down once it has failed, or after a whole period. It stays down between its crashes. */
export const nextDownAt = (last: ServiceHistory | undefined, facts: Facts, state: RolloutState, now: number): number | null => {
  if (state === 'worked') return null
  const before = last?.lineage?.template === facts.lineage.template ? (last.downAt ?? null) : null
  const hasEnded = facts.summary.failures.length + facts.summary.exits.length > 0
  if (facts.tasks.some(isUp)) return hasEnded && before !== null && before <= now ? before : null
  return Math.min(before ?? Infinity, state === 'failed' || hasEnded ? now : now + facts.periodMs)
}

export const nextHistory = (last: ServiceHistory | undefined, facts: Facts, now: number): ServiceHistory => {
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
    lineage: facts.lineage,
    since: isHealthy ? start.since : null,
    running: start.running,
    failed: summary.failures.map(({ id }) => id),
    failure: newFailure === undefined ? earlierFailure(last, facts) : { task: newFailure.id, at: now, message: newFailure.message },
    completedVersion: facts.stated.completed || lostHistory ? version : null,
    steadyRevision: isSteady ? release.revision : steadyBefore,
    steadySpec: isSteady ? specKey(facts) : last?.steadySpec,
    ...nextExits(last, facts, now),
  }
}
