/**
 * Decides what an apply with `pruneFirst` waits for, so that no dropped service still runs when the new ones start: the quarantine,
 * anything that blocks the removal, and the tasks. It speeds nothing up and skips no check.
 */
import { downNodesText, drainText, type Drain } from './drain.ts'
import { nodeText, removeNodeAdvice, type FindingStage, type Read, type SwarmNode } from './facts.ts'
import { hasEnded } from './wanted.ts'
import type { LiveTask } from '../diff/observed.ts'

/** A service that is verified as dropped. A deleted one counts while its removal still has tasks. */
export interface DroppedService {
  id: string
  name: string
  /** Whether the Swarm still lists it. */
  there: Read<boolean>
  /** Null if it has no finding yet. */
  finding: FindingStage | null
}

export interface PruneFirstInput {
  dropped: Read<readonly DroppedService[]>
  tasks: Read<readonly LiveTask[]>
  nodes: Read<readonly SwarmNode[]>
  /** The drain of all dropped services together. */
  drain: Drain
}

export type PruneFirst =
  | { kind: 'apply' }
  /** `until` is in ms; null if unknown. */
  | { kind: 'wait'; for: 'quarantine' | 'limit' | 'person' | 'hold' | 'removal' | 'tasks'; until: number | null; why: string }
  /** Needs manual review: it cannot be verified that tasks on a node that is down have stopped. */
  | { kind: 'refuse'; why: string }
  | { kind: 'unknown'; why: string }

const waits = (one: DroppedService): Extract<PruneFirst, { kind: 'wait' }> => {
  const { name, finding } = one
  const wait = (
    what: Extract<PruneFirst, { kind: 'wait' }>['for'],
    until: number | null,
    why: string,
  ): Extract<PruneFirst, { kind: 'wait' }> => ({
    kind: 'wait',
    for: what,
    until,
    why: `service ${name} must be deleted first: ${why}`,
  })
  if (finding === null) return wait('quarantine', null, 'its quarantine has not started')
  switch (finding.stage) {
    case 'watching':
      return wait('quarantine', finding.eligibleAt, `it is in quarantine until ${new Date(finding.eligibleAt).toISOString()}`)
    case 'waiting':
      return wait(finding.for, null, finding.why)
    case 'begun':
      return wait('removal', null, 'its removal is in progress')
    case 'withdrawn':
      return wait('person', null, `its removal was cancelled: ${finding.why}`)
  }
}

/** A dropped service that is kept for lack of proof has no finding. The apply waits for it too, since the goal is to avoid an overlap. */
export const pruneFirst = ({ dropped, tasks, nodes, drain }: PruneFirstInput): PruneFirst => {
  if (!dropped.read) return { kind: 'unknown', why: `cannot determine which services are no longer declared: ${dropped.why}` }
  if (dropped.value.length === 0) return { kind: 'apply' }
  if (!tasks.read) return { kind: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
  if (!nodes.read) return { kind: 'unknown', why: `the nodes could not be listed: ${nodes.why}` }
  const ids = new Set(dropped.value.map((one) => one.id))
  const holding = new Set(tasks.value.filter((one) => ids.has(one.serviceId) && !hasEnded(one)).map((one) => one.nodeId))
  const down = nodes.value.filter((one) => one.state === 'down' && holding.has(one.id))
  if (down.length > 0) {
    const names = down.map(nodeText).join(', ')
    const why = `tasks of undeclared services (${dropped.value.map((one) => one.name).join(', ')}) are on nodes that are down: ${names}; ${removeNodeAdvice(down)}, or disable pruneFirst`
    return { kind: 'refuse', why }
  }
  for (const one of dropped.value) {
    if (!one.there.read) return { kind: 'unknown', why: `cannot check whether service ${one.name} exists: ${one.there.why}` }
    if (one.there.value) return waits(one)
  }
  switch (drain.kind) {
    case 'drained':
      return { kind: 'apply' }
    case 'draining':
      return { kind: 'wait', for: 'tasks', until: drain.until, why: `undeclared services are still running: ${drainText(drain)}` }
    case 'on-down-nodes':
      return { kind: 'refuse', why: downNodesText(drain) }
    case 'unknown':
      return { kind: 'unknown', why: drain.why }
  }
}
