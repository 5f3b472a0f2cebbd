/**
 * Decides whether the containers of deleted services have stopped. A deleted service disappears from the listing at once, while its
 * containers may run for their whole stop grace period. Its tasks stay listed until they are gone, or for up to a day on a node that is
 * down. Engine 20.10 neither stops nor removes the tasks of a deleted job, so only a task's reported state says whether it has ended.
 */
import { someOf } from '../../../lib/counted.ts'
import type { LiveTask } from '../diff/observed.ts'
import { nodeText, removeNodeAdvice, type Read, type SwarmNode } from './facts.ts'
import { hasEnded } from './wanted.ts'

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

/** A task that has not ended. `node` is missing if it has no node, or its node is no longer listed. */
export interface RemainingTask extends Pick<LiveTask, 'id' | 'state' | 'containerId'> {
  node?: SwarmNode | undefined
}

export type Drain =
  | { kind: 'drained' }
  /** Only tasks on nodes that are down remain, and it cannot be verified that they stopped. */
  | { kind: 'on-down-nodes'; nodes: readonly SwarmNode[]; tasks: readonly RemainingTask[] }
  /** `until` is the end of the last grace period plus the margin. After that the drain is `late`, and the removal keeps waiting. */
  | { kind: 'draining'; tasks: readonly RemainingTask[]; until: number; late: boolean }
  | { kind: 'unknown'; why: string }

/** The time between a container's exit and the end of its task and volume references, in ms. Measured: 3 s. */
export const drainMarginMs = 10_000

/** @returns `unknown` if a listing failed, which never counts as drained */
export const drainOf = ({ services, tasks, nodes, graceMs, removedAt, now }: DrainInput): Drain => {
  if (!tasks.read) return { kind: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
  const ids = new Set(services)
  const remaining = tasks.value.filter((one) => ids.has(one.serviceId) && !hasEnded(one))
  if (remaining.length === 0) return { kind: 'drained' }
  if (!nodes.read) return { kind: 'unknown', why: `the nodes could not be listed: ${nodes.why}` }
  const described = remaining.map(({ id, state, containerId, nodeId }): RemainingTask => ({
    id,
    state,
    ...(containerId !== undefined && { containerId }),
    node: nodes.value.find((one) => one.id === nodeId),
  }))
  // Only nodes that the Swarm reports as down count. Tasks on a node that is unknown or no longer listed are waited for.
  const down = new Map(nodes.value.filter((one) => one.state === 'down').map((one) => [one.id, one]))
  if (remaining.every((one) => down.has(one.nodeId))) {
    const busyNodes = new Set(remaining.map((one) => one.nodeId))
    return { kind: 'on-down-nodes', nodes: [...down.values()].filter((one) => busyNodes.has(one.id)), tasks: described }
  }
  const until = removedAt + graceMs + drainMarginMs
  return { kind: 'draining', tasks: described, until, late: now > until }
}

const tasksNamed = 3

const tasksText = (tasks: readonly RemainingTask[], textOf: (task: RemainingTask) => string): string =>
  someOf(tasks.map(textOf), tasksNamed, '; ')

/** A manager that becomes the leader deletes the tasks of deleted services, which is the only way to end one that has no container. */
const remedyFor = ({ node, containerId }: RemainingTask): string => {
  if (node !== undefined && node.state !== 'ready') return removeNodeAdvice([node])
  if (node === undefined || containerId === undefined) return "restart Docker on the Swarm's leader"
  return `run "docker rm -f ${containerId.slice(0, 12)}" on that node`
}

const remainingText = (task: RemainingTask): string => {
  const { id, state, node } = task
  const where = node === undefined ? '' : ` on node ${nodeText(node)}${node.state === 'ready' ? '' : `, which is ${node.state}`}`
  return `task ${id} is ${state}${where} (if it does not end by itself, ${remedyFor(task)})`
}

/** Why a removal waits, with a remedy for each task. */
export const drainText = (drain: Drain): string => {
  switch (drain.kind) {
    case 'drained':
      return 'its tasks have stopped'
    case 'on-down-nodes':
      return `${drain.tasks.length} of its tasks were on nodes that are down: ${drain.nodes.map(nodeText).join(', ')}`
    case 'draining': {
      const when = drain.late ? ' past their grace period' : `, until about ${new Date(drain.until).toISOString()}`
      return `${drain.tasks.length} of its tasks remain${when}: ${tasksText(drain.tasks, remainingText)}`
    }
    case 'unknown':
      return drain.why
  }
}

/** Why `pruneFirst` waits for tasks on nodes that are down, which no other removal does. */
export const downNodesText = (drain: Extract<Drain, { kind: 'on-down-nodes' }>): string =>
  `${drainText(drain)} (${tasksText(drain.tasks, ({ id }) => `task ${id}`)}); ${removeNodeAdvice(drain.nodes)}, or disable pruneFirst`
