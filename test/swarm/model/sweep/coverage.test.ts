import { describe, expect, it } from 'vitest'
import { coverageLines } from '../../../../src/swarm/model/sweep/coverage-text.ts'
import {
  acknowledge,
  coverageOf,
  isComplete,
  openRows,
  targetNodes,
  type NodeAnswer,
  type RecordedNode,
} from '../../../../src/swarm/model/sweep/coverage.ts'
import type { CoverageRow } from '../../../../src/model/swarm/stored.ts'
import { known, unread, type SwarmNode } from '../../../../src/swarm/model/sweep/facts.ts'

const node = (id: string, more: Partial<SwarmNode> = {}): SwarmNode => ({
  id,
  hostname: `host-${id}`,
  state: 'ready',
  availability: 'active',
  ...more,
})
const asked = (deleted: string[] = [], kept: string[] = []): NodeAnswer => ({
  kind: 'asked',
  deleted,
  kept: kept.map((name) => ({ name, why: 'it is in use' })),
})
const rows = (
  nodes: readonly SwarmNode[],
  answers: Record<string, NodeAnswer>,
  before: readonly CoverageRow[] = [],
  recorded: readonly RecordedNode[] = [],
): CoverageRow[] => {
  const targets = targetNodes(recorded, known(nodes))
  if (!targets.read) throw new Error(targets.why)
  return coverageOf(targets.nodes, new Map(Object.entries(answers)), before)
}
const said = (list: readonly CoverageRow[]): Record<string, string> => Object.fromEntries(list.map((one) => [one.nodeId, one.coverage]))
const text = (list: readonly CoverageRow[], ids = list.map((one) => one.nodeId)): string =>
  coverageLines('web', list, known(ids))
    .map((one) => `${one.level} ${one.text}`)
    .join('\n')

const gone = [{ id: 'c', hostname: 'host-c' }]

describe('the nodes that may have volumes of a release', () => {
  it('are the recorded nodes plus the current ones, by id', () => {
    const targets = targetNodes([{ id: 'a', hostname: 'host-a' }, ...gone], known([node('a'), node('b')]))
    expect(targets.read && targets.nodes.map((one) => [one.id, one.now !== null])).toEqual([
      ['a', true],
      ['b', true],
      ['c', false],
    ])
  })

  it('are unknown if the node list is unreadable or empty', () => {
    expect(targetNodes(gone, unread('x')).read).toBe(false)
    expect(targetNodes(gone, known([])).read).toBe(false)
  })
})

describe('the coverage of a removal of volumes', () => {
  const three = [node('a'), node('b', { availability: 'drain' }), node('c', { state: 'down' })]

  it('is done on a checked node, and open on a drained node and a down node', () => {
    const list = rows(three, { a: asked(['web_data']) })
    expect(said(list)).toEqual({ a: 'done', b: 'drained', c: 'down' })
    expect(isComplete(list)).toBe(false)
    expect(openRows(list).map((one) => one.nodeId)).toEqual(['b', 'c'])
  })

  it('closes both rows once those nodes are back and checked, and keeps finished rows', () => {
    const before = rows(three, { a: asked(['web_data']) })
    const back = rows([node('a'), node('b'), node('c')], { b: asked(['web_data']), c: asked() }, before)
    expect(said(back)).toEqual({ a: 'done', b: 'done', c: 'nothing' })
    expect(isComplete(back)).toBe(true)
    // The nodes are back but not checked yet.
    expect(said(rows([node('a'), node('b'), node('c')], {}, before))).toEqual({ a: 'done', b: 'unreached', c: 'unreached' })
  })

  it('keeps the names of earlier deletions when a later check finds nothing', () => {
    const before = rows([node('a')], { a: { kind: 'failed', deleted: ['web_a'], why: 'broken' } })
    expect(rows([node('a')], { a: asked() }, before)).toMatchObject([{ coverage: 'done', deleted: ['web_a'] }])
  })

  it('has a row for each state: nothing, refused, failed, unreached, paused, left', () => {
    const nodes = [node('a'), node('b'), node('d'), node('e'), node('f', { availability: 'pause' })]
    const list = rows(nodes, { a: asked(), b: asked([], ['web_data']), d: { kind: 'failed', deleted: ['web_a'], why: 'broken' } }, [], gone)
    expect(said(list)).toEqual({ a: 'nothing', b: 'refused', d: 'failed', e: 'unreached', f: 'drained', c: 'left' })
    expect(list.find((one) => one.nodeId === 'b')?.left).toEqual(['web_data'])
    expect(list.find((one) => one.nodeId === 'd')?.deleted).toEqual(['web_a'])
  })

  it('is complete only if every row is done or nothing, and never without rows', () => {
    expect(isComplete(rows([node('a'), node('b')], { a: asked(['v']), b: asked() }))).toBe(true)
    const open = ['drained', 'down', 'left', 'refused', 'failed', 'unreached'] as const
    const [row] = rows([node('a')], { a: asked() })
    for (const coverage of open) expect(isComplete(row === undefined ? [] : [{ ...row, coverage }])).toBe(false)
    expect(isComplete([])).toBe(false)
  })

  it('is incomplete if a node was killed and removed from the Swarm, although the counts match', () => {
    const list = rows([node('a'), node('b')], { a: asked(['web_data']), b: asked() }, [], gone)
    expect(said(list)).toEqual({ a: 'done', b: 'nothing', c: 'left' })
    expect(isComplete(list)).toBe(false)
    expect(text(list)).toContain('not covered: host-c (left: the node has left the Swarm)')
    // The same holds if only an earlier row knows the node.
    const before = rows([node('a'), node('c', { state: 'down' })], { a: asked() })
    expect(said(rows([node('a')], {}, before))).toEqual({ a: 'nothing', c: 'left' })
  })

  it('can be acknowledged, with a reason, only for a node that left', () => {
    const list = rows([node('a'), node('b', { state: 'down' })], { a: asked() }, [], gone)
    const who = { by: 'ann', reason: 'the disk was destroyed' }
    expect(acknowledge(list, 'b', who)).toMatchObject({ ok: false, why: expect.stringContaining('has not left') })
    expect(acknowledge(list, 'x', who)).toMatchObject({ ok: false })
    expect(acknowledge(list, 'c', { ...who, reason: ' ' })).toMatchObject({ ok: false })
    const done = acknowledge(list, 'c', who)
    expect(done.ok && openRows(done.rows).map((one) => one.nodeId)).toEqual(['b'])
    // The acknowledgement persists, and lapses when the node rejoins.
    const after = done.ok ? done.rows : []
    expect(openRows(rows([node('a'), node('b')], { b: asked() }, after, gone))).toEqual([])
    expect(said(openRows(rows([node('a'), node('b'), node('c')], { b: asked() }, after, gone)))).toEqual({ c: 'unreached' })
    const back = rows([node('a'), node('b'), node('c')], { b: asked() }, after, gone)
    expect(said(openRows(rows([node('a'), node('b')], {}, back, gone)))).toEqual({ c: 'left' })
  })
})

describe('the report on volumes', () => {
  const two = [node('a'), node('b')]

  it('is empty if every node was checked and none had a volume', () => {
    expect(text(rows(two, { a: asked(), b: asked() }))).toBe('')
  })

  it('says "all nodes" only if every node id of the Swarm was checked', () => {
    const list = rows(two, { a: asked(['v']), b: asked() })
    expect(text(list)).toContain('all nodes were checked for volumes of web: host-a, host-b')
    for (const other of [text(list, ['a', 'b', 'd']), text(rows(two, { a: asked(['v']) })), text(list, ['a', 'd'])]) {
      expect(other).not.toContain('all nodes')
      expect(other).toContain('may remain')
    }
    expect(text(list, ['a', 'b', 'd'])).toContain('not covered: d')
  })

  it('warns about unreachable nodes even if nothing was found, and gives the filter to check with', () => {
    const nothing = text(rows(two, { a: asked() }))
    expect(nothing).toMatch(/^warn /)
    expect(nothing).toContain('--filter label=com.docker.stack.namespace=web')
    expect(nothing).toContain('checked: host-a; not covered: host-b (unreached')
  })

  it('lists only the deleted volumes, or nothing, for a single node', () => {
    expect(text(rows([node('a')], { a: asked(['v2', 'v1']) }))).toBe('warn volumes of web deleted on host-a: v1, v2')
    expect(text(rows([node('a')], { a: asked() }))).toBe('')
  })

  it('does not treat an unreadable node list as a single node', () => {
    const list = rows([node('a')], { a: asked() })
    const [line] = coverageLines('web', list, unread('x'))
    expect(line).toMatchObject({ level: 'warn', text: expect.stringContaining('nodes could not be listed: x') })
    expect(coverageLines('web', list, known(['a']))).toEqual([])
  })

  it('never says "all nodes" if a node was acknowledged', () => {
    const given = acknowledge(rows([node('a')], { a: asked(['v']) }, [], gone), 'c', { by: 'ann', reason: 'burnt' })
    const all = given.ok ? text(given.rows, ['a']) : ''
    expect(all).toContain('volumes of web on host-c skipped by ann: burnt')
    expect(all).not.toContain('all nodes')
  })
})
