/**
 * Decides whether the containers of deleted services have stopped. A deleted service disappears from the listing at once, while its
 * containers may run for their whole stop grace period. Its tasks stay listed until they are gone, or for up to a day on a node that is
 * down.
 */
import type { LiveTask } from '../diff/observed.ts'
import { nodeText, type Read, type SwarmNode } from './facts.ts'

export interface DrainInput {
  /** The ids of the services, whether or not they are still listed. */
  services: readonly string[]
  tasks: Read<readonly LiveTask[]>
  nodes: Read<readonly SwarmNode[]>
  /** The longest stop grace period among them, in ms. */
  graceMs: number
  /** When the last of them was deleted, in ms of the controller's clock. */
  removedAt: number
  now: number
}

export type Drain =
  | { kind: 'drained' }
  /** Only tasks on nodes that are down remain, and it cannot be verified that they stopped. */
  | { kind: 'on-down-nodes'; nodes: readonly SwarmNode[]; tasks: number }
  /** `until` is the end of the last grace period plus the margin. After that the drain is `late`, and the removal keeps waiting. */
  | { kind: 'draining'; tasks: number; until: number; late: boolean }
  | { kind: 'unknown'; why: string }

/** The time between a container's exit and the end of its task and volume references, in ms. Measured: 3 s. */
export const drainMarginMs = 10_000

/** @returns `unknown` if a listing failed, which never counts as drained */
export const drainOf = ({ services, tasks, nodes, graceMs, removedAt, now }: DrainInput): Drain => {
  if (!tasks.read) return { kind: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
  const ids = new Set(services)
  const remaining = tasks.value.filter((one) => ids.has(one.serviceId))
  if (remaining.length === 0) return { kind: 'drained' }
  if (!nodes.read) return { kind: 'unknown', why: `the nodes could not be listed: ${nodes.why}` }
  // Only nodes that the Swarm reports as down count. Tasks on a node that is unknown or no longer listed are waited for.
  const down = new Map(nodes.value.filter((one) => one.state === 'down').map((one) => [one.id, one]))
  if (remaining.every((one) => down.has(one.nodeId))) {
    const busyNodes = new Set(remaining.map((one) => one.nodeId))
    return { kind: 'on-down-nodes', nodes: [...down.values()].filter((one) => busyNodes.has(one.id)), tasks: remaining.length }
  }
  const until = removedAt + graceMs + drainMarginMs
  return { kind: 'draining', tasks: remaining.length, until, late: now > until }
}

export const drainText = (drain: Drain): string => {
  switch (drain.kind) {
    case 'drained':
      return 'its tasks have stopped'
    case 'on-down-nodes':
      return `${drain.tasks} of its tasks were on nodes that are down: ${drain.nodes.map(nodeText).join(', ')}`
    case 'draining':
      return `${drain.tasks} of its tasks remain${drain.late ? ' past their grace period' : `, until about ${new Date(drain.until).toISOString()}`}`
    case 'unknown':
      return drain.why
  }
}
