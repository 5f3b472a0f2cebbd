import { describe, expect, it } from 'vitest'
import type { LiveTask } from '../../../../src/swarm/model/diff/observed.ts'
import { drainOf } from '../../../../src/swarm/model/sweep/drain.ts'
import { known, unread, type FindingStage, type SwarmNode } from '../../../../src/swarm/model/sweep/facts.ts'
import { pruneFirst, type PruneFirst, type PruneFirstInput } from '../../../../src/swarm/model/sweep/prune-first.ts'

const task: LiveTask = {
  id: 't1',
  serviceId: 's1',
  nodeId: 'n1',
  slot: 1,
  state: 'running',
  desiredState: 'remove',
  message: '',
  jobIteration: null,
  spec: {},
}
const node = (state: SwarmNode['state']): SwarmNode => ({ id: 'n1', hostname: 'one', state, availability: 'active' })
const of = (more: Partial<PruneFirstInput> & { there?: boolean; finding?: FindingStage | null; left?: LiveTask[] } = {}): PruneFirst => {
  const { there = false, finding = null, left = [], ...rest } = more
  const tasks = rest.tasks ?? known(left)
  const nodes = rest.nodes ?? known([node('ready')])
  return pruneFirst({
    dropped: known([{ id: 's1', name: 'web_old', there: known(there), finding }]),
    drain: drainOf({ services: ['s1'], tasks, nodes, graceMs: 24_000, removedAt: 0, now: 0 }),
    tasks,
    nodes,
    ...rest,
  })
}

describe('an apply that prunes first', () => {
  it('starts if nothing is dropped, or the dropped services and their tasks are gone', () => {
    expect(of()).toEqual({ kind: 'apply' })
    expect(of({ dropped: known([]), left: [task], nodes: known([node('down')]) })).toEqual({ kind: 'apply' })
  })

  it('waits for the quarantine, for any block and for the removal, and reports which', () => {
    expect(of({ there: true })).toMatchObject({ kind: 'wait', for: 'quarantine', until: null })
    expect(of({ there: true, finding: { stage: 'watching', eligibleAt: 900_000 } })).toMatchObject({ for: 'quarantine', until: 900_000 })
    for (const what of ['limit', 'person', 'hold'] as const)
      expect(of({ there: true, finding: { stage: 'waiting', for: what, why: 'so' } })).toMatchObject({ kind: 'wait', for: what })
    expect(of({ there: true, finding: { stage: 'begun', removal: 'rm_1' } })).toMatchObject({ for: 'removal' })
    expect(of({ there: true, finding: { stage: 'withdrawn', removal: 'rm_1', why: 'so' } })).toMatchObject({ for: 'person' })
  })

  it('waits for the tasks of a service that is already deleted, so that nothing overlaps', () => {
    expect(of({ left: [task] })).toMatchObject({ kind: 'wait', for: 'tasks', until: 34_000, why: expect.stringContaining('still') })
  })

  it('is refused, already during the quarantine, while a node with one of the tasks is down', () => {
    const nodes = known([node('down')])
    expect(of({ left: [task], nodes })).toMatchObject({ kind: 'refuse', why: expect.stringContaining('one') })
    expect(of({ left: [task], nodes, there: true, finding: { stage: 'watching', eligibleAt: 1 } }).kind).toBe('refuse')
    // Another service's task on that node does not matter.
    expect(of({ left: [{ ...task, serviceId: 's9' }], nodes })).toEqual({ kind: 'apply' })
  })

  it('does not start after a failed read', () => {
    const there = known([{ id: 's1', name: 'web_old', there: unread('x'), finding: null }])
    for (const more of [{ dropped: unread('x') }, { tasks: unread('x') }, { nodes: unread('x') }, { dropped: there }])
      expect(of(more).kind).toBe('unknown')
  })
})
