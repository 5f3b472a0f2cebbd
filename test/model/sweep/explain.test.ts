import { describe, expect, it } from 'vitest'
import { forecastOf } from '../../../src/model/explain/forecast.ts'
import { explain, type ExplainInput, type Explanation } from '../../../src/model/explain/index.ts'
import { clock, evidence, hour, instance, machine, margin, ownerGone, T, verdictOn } from './build.ts'

const now = clock.now
const orphan: ExplainInput = {
  subject: 'simulated/sim-a/i-1',
  target: 'simulated/sim-a/i-1',
  verdict: verdictOn({ known: ownerGone() }),
  judgedAt: now,
  quarantine: { fingerprint: 'f', firstSeenAt: T - 60_000, lastSeenAt: T, timesSeen: 2 },
  mode: 'delete',
  graceMs: 900_000,
  plan: null,
  stoppedBy: null,
  now,
}
const explained = (patch: Partial<ExplainInput>): Explanation => explain({ ...orphan, ...patch })
const held = (patch: Partial<ExplainInput>): string[] => explained(patch).heldBack.map(({ what }) => what)

describe('the explanation of a verdict', () => {
  it('has the facts with their sources, and the end of the quarantine', () => {
    const { tree, heldBack, outlook } = explained({})
    expect(tree).toMatchObject({ source: 'verdict', at: now, fact: expect.stringContaining('orphan (orphan.owner-gone)') })
    expect(tree.children.map(({ source }) => source)).toEqual(['listing', 'ledger', 'attempt', 'quarantine'])
    expect(tree.children.at(-1)).toMatchObject({
      at: T - 60_000,
      children: [{ at: T, fact: expect.stringContaining('2 complete') }, { fact: expect.stringContaining('15m') }],
    })
    expect(heldBack).toEqual([{ what: expect.stringMatching(/^quarantine: 1 more/), until: T + 840_000 }])
    expect(forecastOf(outlook).ends[0].earliest).toBe(T + 840_000)
  })

  it('has no blockers once the quarantine is over', () => {
    const free = { quarantine: { fingerprint: 'f', firstSeenAt: T - hour, lastSeenAt: T, timesSeen: 2 } }
    expect(held(free)).toEqual([])
    expect(forecastOf(explained(free).outlook).ends).toMatchObject([{ by: 'sweep', blockedBy: [] }])
    expect(held({ ...free, mode: 'report' })).toEqual([expect.stringContaining('"report"')])
    expect(held({ ...free, stoppedBy: 'freeze' })).toEqual(['freeze'])
    expect(forecastOf(explained({ ...free, stoppedBy: 'freeze' }).outlook).ends).toMatchObject([{ earliest: null }])
    expect(held({ ...free, quarantine: null })).toEqual([expect.stringContaining('not started')])
  })

  it('names the plan that waits', () => {
    const plan = {
      kind: 'wait',
      id: 'pl_1',
      entries: [],
      limit: 'sweep',
      allowed: 10,
      why: 'it removes 60 groups',
      whatToDo: 'approve it',
    } as const
    expect(held({ plan }).at(-1)).toMatch(/pl_1 .*it removes 60 groups/)
  })

  it.each([
    ['a margin', verdictOn({ known: ownerGone(), listed: [machine({ createdAt: T - 1000 })] }), T - 1000 + margin + 1],
    ['an attempt', verdictOn({ known: evidence({ instance: instance({ state: 'pending', changedAt: T }), attempts: [] }) }), T + 120_000],
  ] as const)('reports until when %s blocks the deletion', (_, verdict, until) => {
    expect(explained({ verdict, quarantine: null }).heldBack[0]?.until).toBe(until)
  })
})
