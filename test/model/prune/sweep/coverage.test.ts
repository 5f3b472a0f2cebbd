import { describe, expect, it } from 'vitest'
import { coverageLines } from '../../../../src/model/prune/sweep/coverage-text.ts'
import {
  acknowledge,
  coverageOf,
  isComplete,
  openRows,
  targetNodes,
  type CoverageRow,
  type NodeAnswer,
  type RecordedNode,
} from '../../../../src/model/prune/sweep/coverage.ts'
import { known, unread, type SwarmNode } from '../../../../src/model/prune/sweep/facts.ts'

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
  it('are those on record and those of the Swarm together, by their ids (prune R52)', () => {
    const targets = targetNodes([{ id: 'a', hostname: 'host-a' }, ...gone], known([node('a'), node('b')]))
    expect(targets.read && targets.nodes.map((one) => [one.id, one.now !== null])).toEqual([
      ['a', true],
      ['b', true],
      ['c', false],
    ])
  })

  it('are not known from a list that could not be read, nor from an empty one (prune R46, R49)', () => {
    expect(targetNodes(gone, unread('x')).read).toBe(false)
    expect(targetNodes(gone, known([])).read).toBe(false)
  })
})

describe('the coverage of a removal of volumes', () => {
  const three = [node('a'), node('b', { availability: 'drain' }), node('c', { state: 'down' })]

  it('is done on the node that was asked, and open on one that is drained and one that is down (case prune 10)', () => {
    const list = rows(three, { a: asked(['web_data']) })
    expect(said(list)).toEqual({ a: 'done', b: 'drained', c: 'down' })
    expect(isComplete(list)).toBe(false)
    expect(openRows(list).map((one) => one.nodeId)).toEqual(['b', 'c'])
  })

  it('closes both once they are back and were asked, and forgets nothing that was done (case prune 10; prune 7.4)', () => {
    const before = rows(three, { a: asked(['web_data']) })
    const back = rows([node('a'), node('b'), node('c')], { b: asked(['web_data']), c: asked() }, before)
    expect(said(back)).toEqual({ a: 'done', b: 'done', c: 'nothing' })
    expect(isComplete(back)).toBe(true)
    // Back, and not asked yet.
    expect(said(rows([node('a'), node('b'), node('c')], {}, before))).toEqual({ a: 'done', b: 'unreached', c: 'unreached' })
  })

  it('names what an earlier pass deleted where the next one finds nothing more (prune R49)', () => {
    const before = rows([node('a')], { a: { kind: 'failed', deleted: ['web_a'], why: 'broken' } })
    expect(rows([node('a')], { a: asked() }, before)).toMatchObject([{ coverage: 'done', deleted: ['web_a'] }])
  })

  it('has a row for each thing that can be: nothing, refused, failed, unreached, paused, left (prune R49, R52; 7.4)', () => {
    const nodes = [node('a'), node('b'), node('d'), node('e'), node('f', { availability: 'pause' })]
    const list = rows(nodes, { a: asked(), b: asked([], ['web_data']), d: { kind: 'failed', deleted: ['web_a'], why: 'broken' } }, [], gone)
    expect(said(list)).toEqual({ a: 'nothing', b: 'refused', d: 'failed', e: 'unreached', f: 'drained', c: 'left' })
    expect(list.find((one) => one.nodeId === 'b')?.left).toEqual(['web_data'])
    expect(list.find((one) => one.nodeId === 'd')?.deleted).toEqual(['web_a'])
  })

  it('is complete only when every row is done or nothing, and of no row it never is (prune R50; 7.4)', () => {
    expect(isComplete(rows([node('a'), node('b')], { a: asked(['v']), b: asked() }))).toBe(true)
    const open = ['drained', 'down', 'left', 'refused', 'failed', 'unreached'] as const
    const [row] = rows([node('a')], { a: asked() })
    for (const coverage of open) expect(isComplete(row === undefined ? [] : [{ ...row, coverage }])).toBe(false)
    expect(isComplete([])).toBe(false)
  })

  it('is not claimed where a node was killed and taken out of the Swarm, although the counts agree (prune R52)', () => {
    const list = rows([node('a'), node('b')], { a: asked(['web_data']), b: asked() }, [], gone)
    expect(said(list)).toEqual({ a: 'done', b: 'nothing', c: 'left' })
    expect(isComplete(list)).toBe(false)
    expect(text(list)).toContain('not covered: host-c (left: the node has left the Swarm)')
    // Also where only an earlier row knows of it.
    const before = rows([node('a'), node('c', { state: 'down' })], { a: asked() })
    expect(said(rows([node('a')], {}, before))).toEqual({ a: 'nothing', c: 'left' })
  })

  it('is closed of a node that left by a person, who says why, and of no other (prune 7.4)', () => {
    const list = rows([node('a'), node('b', { state: 'down' })], { a: asked() }, [], gone)
    const who = { by: 'ann', reason: 'the disk was destroyed' }
    expect(acknowledge(list, 'b', who)).toMatchObject({ ok: false, why: expect.stringContaining('has not left') })
    expect(acknowledge(list, 'x', who)).toMatchObject({ ok: false })
    expect(acknowledge(list, 'c', { ...who, reason: ' ' })).toMatchObject({ ok: false })
    const done = acknowledge(list, 'c', who)
    expect(done.ok && openRows(done.rows).map((one) => one.nodeId)).toEqual(['b'])
    // It holds over passes, and ends when the node is back.
    const after = done.ok ? done.rows : []
    expect(openRows(rows([node('a'), node('b')], { b: asked() }, after, gone))).toEqual([])
    expect(said(openRows(rows([node('a'), node('b'), node('c')], { b: asked() }, after, gone)))).toEqual({ c: 'unreached' })
    const back = rows([node('a'), node('b'), node('c')], { b: asked() }, after, gone)
    expect(said(openRows(rows([node('a'), node('b')], {}, back, gone)))).toEqual({ c: 'left' })
  })
})

describe('what is said of volumes', () => {
  const two = [node('a'), node('b')]

  it('is nothing where every node was asked and none had any (prune R51)', () => {
    expect(text(rows(two, { a: asked(), b: asked() }))).toBe('')
  })

  it('says "every node" only when each id of the Swarm was asked (prune R50, R52)', () => {
    const list = rows(two, { a: asked(['v']), b: asked() })
    expect(text(list)).toContain('all nodes were checked for volumes of web: host-a, host-b')
    for (const other of [text(list, ['a', 'b', 'd']), text(rows(two, { a: asked(['v']) })), text(list, ['a', 'd'])]) {
      expect(other).not.toContain('all nodes')
      expect(other).toContain('may remain')
    }
    expect(text(list, ['a', 'b', 'd'])).toContain('not covered: d')
  })

  it('warns without reach, even and especially where nothing was found, with the filter to look by (prune R45)', () => {
    const nothing = text(rows(two, { a: asked() }))
    expect(nothing).toMatch(/^warn /)
    expect(nothing).toContain('--filter label=com.docker.stack.namespace=web')
    expect(nothing).toContain('checked: host-a; not covered: host-b (unreached')
  })

  it('of the only node there is are its volumes, or nothing (prune R45)', () => {
    expect(text(rows([node('a')], { a: asked(['v2', 'v1']) }))).toBe('warn volumes of web deleted on host-a: v1, v2')
    expect(text(rows([node('a')], { a: asked() }))).toBe('')
  })

  it('takes nodes that could not be read not for one node (prune R46)', () => {
    const list = rows([node('a')], { a: asked() })
    const [line] = coverageLines('web', list, unread('x'))
    expect(line).toMatchObject({ level: 'warn', text: expect.stringContaining('nodes could not be listed: x') })
    expect(coverageLines('web', list, known(['a']))).toEqual([])
  })

  it('never says "every node" of a row that a person gave up (prune R50; 7.4)', () => {
    const given = acknowledge(rows([node('a')], { a: asked(['v']) }, [], gone), 'c', { by: 'ann', reason: 'burnt' })
    const all = given.ok ? text(given.rows, ['a']) : ''
    expect(all).toContain('volumes of web on host-c skipped by ann: burnt')
    expect(all).not.toContain('all nodes')
  })
})
