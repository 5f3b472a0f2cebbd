/**
 * What an apply with `pruneFirst` waits for (prune R42, R67): that nothing of what is dropped runs any more when the new begins. So it waits for the quarantine,
 * for whatever holds the removal, and for the tasks; and says so. It makes nothing go faster, and skips no proof.
 */
import { drainText, type Drain } from './drain.ts'
import { nodeText, type FindingStage, type Read, type SwarmNode } from './facts.ts'
import type { SeenTask } from '../diff/observed.ts'

/** A service that is proved to be dropped; also one that is gone already, for as long as its removal says that tasks of it are left. */
export interface DroppedService {
  id: string
  name: string
  /** Whether the Swarm still lists it. */
  there: Read<boolean>
  /** Null: nothing was found out about it yet. */
  finding: FindingStage | null
}

export interface PruneFirstInput {
  dropped: Read<readonly DroppedService[]>
  tasks: Read<readonly SeenTask[]>
  nodes: Read<readonly SwarmNode[]>
  /** Of the dropped services together. */
  drain: Drain
}

export type PruneFirst =
  | { kind: 'apply' }
  /** `until`: ms; null: nobody knows. */
  | { kind: 'wait'; for: 'quarantine' | 'limit' | 'person' | 'hold' | 'removal' | 'tasks'; until: number | null; why: string }
  /** A person must look: what runs on a node that is down can't be seen to end. */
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

/** A dropped service that stays for a proof that is missing has no finding, and is waited for: an overlap is what was to be avoided. */
export const pruneFirst = ({ dropped, tasks, nodes, drain }: PruneFirstInput): PruneFirst => {
  if (!dropped.read) return { kind: 'unknown', why: `cannot determine which services are no longer declared: ${dropped.why}` }
  if (dropped.value.length === 0) return { kind: 'apply' }
  if (!tasks.read) return { kind: 'unknown', why: `the tasks could not be listed: ${tasks.why}` }
  if (!nodes.read) return { kind: 'unknown', why: `the nodes could not be listed: ${nodes.why}` }
  const ids = new Set(dropped.value.map((one) => one.id))
  const holding = new Set(tasks.value.filter((one) => ids.has(one.serviceId)).map((one) => one.nodeId))
  const down = nodes.value.filter((one) => one.state === 'down' && holding.has(one.id))
  if (down.length > 0) {
    const names = down.map(nodeText).join(', ')
    const why = `tasks of undeclared services (${dropped.value.map((one) => one.name).join(', ')}) are on nodes that are down: ${names}. Restore the nodes, remove them from the Swarm, or disable pruneFirst`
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
      return { kind: 'refuse', why: drainText(drain) }
    case 'unknown':
      return { kind: 'unknown', why: drain.why }
  }
}
