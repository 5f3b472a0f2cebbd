/**
 * Whether the containers of services that were taken away are gone (prune R41, R42). A service is off the list at once, while its containers may run for their
 * whole grace; its tasks stay on the list until they are gone, and on a node that is down for up to a day (docker facts 3.6).
 */
import type { SeenTask } from '../diff/observed.ts'
import { nodeText, type Read, type SwarmNode } from './facts.ts'

export interface DrainInput {
  /** Ids of the services, on the list or not. */
  services: readonly string[]
  tasks: Read<readonly SeenTask[]>
  nodes: Read<readonly SwarmNode[]>
  /** ms: the longest grace that any of them gives its containers. */
  graceMs: number
  /** ms of one's own clock: when the last of them was taken away, and now. */
  removedAt: number
  now: number
}

export type Drain =
  | { kind: 'drained' }
  /** Nothing is left but what nodes that are down had: nobody can say that it stopped. */
  | { kind: 'on-down-nodes'; nodes: readonly SwarmNode[]; tasks: number }
  /** `until`: when the last grace and the margin are over. Later than that it is `late`, and still waits (case prune 12). */
  | { kind: 'draining'; tasks: number; until: number; late: boolean }
  | { kind: 'unknown'; why: string }

/** ms: between the end of a container and that of its task and its hold on a volume; measured 3 s (docker facts 3.6). */
export const drainMarginMs = 10_000

/** @returns `unknown` where a list could not be read: that no task is left is never concluded from it */
export const drainOf = ({ services, tasks, nodes, graceMs, removedAt, now }: DrainInput): Drain => {
  if (!tasks.read) return { kind: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
  const ids = new Set(services)
  const left = tasks.value.filter((one) => ids.has(one.serviceId))
  if (left.length === 0) return { kind: 'drained' }
  if (!nodes.read) return { kind: 'unknown', why: `the nodes could not be listed: ${nodes.why}` }
  // Only the Swarm's own word that a node is down counts; one that it does not know, or lists no more, is waited for.
  const down = new Map(nodes.value.filter((one) => one.state === 'down').map((one) => [one.id, one]))
  if (left.every((one) => down.has(one.nodeId))) {
    const held = new Set(left.map((one) => one.nodeId))
    return { kind: 'on-down-nodes', nodes: [...down.values()].filter((one) => held.has(one.id)), tasks: left.length }
  }
  const until = removedAt + graceMs + drainMarginMs
  return { kind: 'draining', tasks: left.length, until, late: now > until }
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
