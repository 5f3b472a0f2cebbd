import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { judgeGroup, memberChange, type GroupFacts, type MemberRead } from '../../src/model/removal/group.ts'
import { memberNames } from '../../src/model/removal/identity.ts'
import { goneBefore } from '../../src/model/removal/progress.ts'
import { removalFingerprintText, type BoundMember } from '../../src/model/removal/record.ts'
import { missingMemberPolicies } from '../../src/model/removal/missing-member.ts'
import { mergeProgress } from '../../src/model/removal/progress.ts'
import { longRemoval } from '../simulation/soak/scale.ts'
import { mentions } from '../support/mentions.ts'

const ids = ['m', 'n', 'i', 'd'] as const
const kindOf = { m: 'machine', n: 'nic', i: 'ip', d: 'disk' } as const
const edges: Record<string, string[]> = { m: [], n: ['m'], i: ['n'], d: ['m'] }
const bound = (id: (typeof ids)[number]): BoundMember => ({
  scope: 's',
  location: 'l',
  kind: kindOf[id],
  nativeId: id,
  immutableId: `${id}#1`,
  labelsHash: 'h',
  attachedTo: edges[id] ?? [],
  takesAlong: [],
})
const members = ids.map(bound)
const there = (id: string): MemberRead => ({ kind: 'present', labelsHash: 'h', attachedTo: edges[id] ?? [], takesAlong: [] })
const absent: MemberRead = { kind: 'absent', proof: 'not found' }

const facts = (given: Partial<GroupFacts> & { gone?: string[] } = {}): GroupFacts => ({
  members,
  progress: [],
  answered: new Set(),
  acknowledged: new Map(),
  reads: new Map(ids.map((id) => [`${id}#1`, given.gone?.includes(id) ? absent : there(id)])),
  onMissingMember: 'stop',
  ...given,
})

describe('the progress of a removal', () => {
  const list = fc.array(fc.constantFrom('a', 'b', 'c', 'd'), { maxLength: 6 })
  it('merges to the longer of two lists if one is a prefix of the other, and never shrinks', () => {
    fc.assert(
      fc.property(list, fc.nat(6), (whole, cut) => {
        const prefix = whole.slice(0, cut)
        for (const [stored, mine] of [
          [whole, prefix],
          [prefix, whole],
        ] as const) {
          const merged = mergeProgress(stored, mine)
          expect(merged).toEqual({ kind: 'merged', progress: whole })
        }
      }),
    )
  })
  it('fails to merge two lists that diverge, whichever is longer', () => {
    fc.assert(
      fc.property(list, list, (stored, mine) => {
        const shorter = Math.min(stored.length, mine.length)
        const same = JSON.stringify(stored.slice(0, shorter)) === JSON.stringify(mine.slice(0, shorter))
        const merged = mergeProgress(stored, mine)
        expect(merged.kind).toBe(same ? 'merged' : 'diverged')
        if (merged.kind === 'merged') expect(merged.progress.length).toBe(Math.max(stored.length, mine.length))
      }),
    )
  })
})

describe('one step of a removal of several members', () => {
  it('selects the first remaining member in order, if all remaining members are unchanged', () => {
    expect(judgeGroup(facts())).toMatchObject({ kind: 'next', member: { nativeId: 'm' } })
    expect(judgeGroup(facts({ progress: ['m#1', 'n#1'] }))).toMatchObject({ kind: 'next', member: { nativeId: 'i' } })
    expect(judgeGroup(facts({ progress: members.map((one) => one.immutableId) }))).toEqual({ kind: 'done' })
  })

  it('explains a missing member only by a recorded outcome or an acknowledgement', () => {
    expect(judgeGroup(facts({ gone: ['n'] }))).toMatchObject({ kind: 'unexplained', members: [{ nativeId: 'n' }] })
    expect(judgeGroup(facts({ gone: ['n'], answered: new Set(['m#1']) }))).toMatchObject({ kind: 'unexplained' })
    expect(judgeGroup(facts({ gone: ['n'], answered: new Set(['n#1']) }))).toMatchObject({ kind: 'append', proof: 'not found' })
    expect(judgeGroup(facts({ gone: ['n'], acknowledged: new Map([['n#1', 'ann: moved it']]) }))).toMatchObject({
      kind: 'append',
      proof: mentions('acknowledged', 'ann: moved it'),
    })
    // For a single member, a not-found by id is sufficient proof.
    expect(judgeGroup({ ...facts({ gone: ['m'] }), members: [bound('m')] })).toMatchObject({ kind: 'missing', member: { nativeId: 'm' } })
  })

  it('records a missing member under onMissingMember: continue, unless another read failed', () => {
    const given = facts({ gone: ['n'], onMissingMember: 'continue' })
    expect(judgeGroup(given)).toMatchObject({ kind: 'missing', member: { nativeId: 'n' } })
    const reads = new Map(given.reads).set('d#1', { kind: 'unknown', error: 'HTTP 500' })
    expect(judgeGroup({ ...given, reads })).toMatchObject({ kind: 'failed', member: { nativeId: 'd' } })
  })

  it('explains a cascaded member by the member that it is deleted with, but only once that is gone', () => {
    const cascading = members.map((one) => (one.nativeId === 'm' ? { ...one, takesAlong: ['d'] } : one))
    expect(judgeGroup(facts({ members: cascading, gone: ['d'] }))).toMatchObject({ kind: 'unexplained' })
    expect(judgeGroup(facts({ members: cascading, gone: ['d'], progress: ['m#1'] }))).toMatchObject({
      kind: 'append',
      proof: mentions('cascade', 'machine m'),
    })
  })

  it('explains a cascaded member by the recorded outcome of a parent that is being deleted, not by an intent or a live parent', () => {
    const cascading = members.map((one) => (one.nativeId === 'm' ? { ...one, takesAlong: ['n', 'd'] } : one))
    const answered = new Set(['m#1'])
    const reads = (m: MemberRead) => new Map(facts({ gone: ['n'] }).reads).set('m#1', m)
    const going: MemberRead = { kind: 'present', attachedTo: [], takesAlong: [], going: true }
    const judged = (given: Partial<GroupFacts>) => judgeGroup(facts({ members: cascading, ...given }))
    expect(judged({ reads: reads(going), answered })).toMatchObject({
      kind: 'append',
      proof: mentions('cascade', 'machine m'),
    })
    expect(judged({ reads: reads(absent), answered })).toMatchObject({ kind: 'append', member: { nativeId: 'm' } })
    expect(judged({ reads: reads(going) })).toMatchObject({ kind: 'unexplained', members: [{ nativeId: 'n' }] })
    expect(judged({ reads: reads(there('m')), answered })).toMatchObject({ kind: 'unexplained' })
    // The delete was just accepted and the read lags, so it is checked again before any other member.
    expect(judged({ reads: reads(there('m')), answered, underWay: 'm#1' })).toMatchObject({ kind: 'next', member: { nativeId: 'm' } })
    expect(judged({ reads: reads(there('m')), underWay: 'm#1' })).toMatchObject({ kind: 'unexplained' })
  })

  it('drops an acknowledged absence once the member is seen again', () => {
    const acknowledged = new Map([['n#1', 'ann: moved it']])
    expect(judgeGroup(facts({ acknowledged }))).toMatchObject({ kind: 'lapsed', members: [{ nativeId: 'n' }] })
    expect(judgeGroup(facts({ acknowledged, gone: ['n'] }))).toMatchObject({ kind: 'append' })
    const reads = new Map(facts().reads).set('n#1', { kind: 'unknown', error: 'HTTP 500' })
    expect(judgeGroup(facts({ acknowledged, reads }))).toMatchObject({ kind: 'failed' })
  })

  it('tolerates a stale reference only to a member that is verified gone', () => {
    const stale = (progress: string[], now: string[]) =>
      memberChange(bound('i'), { kind: 'present', attachedTo: now }, { members, progress })
    expect(stale(['m#1', 'n#1'], ['n'])).toBeNull()
    expect(stale(['m#1', 'n#1'], [])).toBeNull()
    expect(stale(['m#1'], [])).toMatch(/no longer attached to n/)
    expect(stale(['m#1', 'n#1'], ['x'])).toMatch(/now attached to x/)
  })

  it('waits for a member that is being deleted and has already released its attachments', () => {
    const reads = new Map(facts().reads).set('d#1', { kind: 'present', attachedTo: [] })
    const judged = (more) => judgeGroup(facts({ reads, onMissingMember: 'continue', ...more }))
    expect(judged({ underWay: 'm#1' })).toMatchObject({ kind: 'next', member: { nativeId: 'm' } })
    expect(judged({})).toMatchObject({ kind: 'changed' })
    expect(judged({ underWay: 'm#1', onMissingMember: 'stop' })).toMatchObject({ kind: 'next', member: { nativeId: 'm' } })
    // Someone else is deleting the machine.
    reads.set('m#1', { kind: 'present', going: true })
    expect([judged({}).kind, judged({ onMissingMember: 'stop' }).kind]).toEqual(['next', 'changed'])
  })

  it('stops if the labels of any remaining member changed, not only those of the next', () => {
    const reads = new Map(facts().reads).set('d#1', { kind: 'present', labelsHash: 'other' })
    expect(judgeGroup(facts({ reads }))).toMatchObject({ kind: 'changed', member: { nativeId: 'd' } })
  })

  it.each(missingMemberPolicies)('never proceeds while a member is unread, missing, contradicted or changed: %s', (onMissingMember) => {
    const read = fc.constantFrom<MemberRead>(
      absent,
      { kind: 'unknown', error: 'HTTP 500' },
      { kind: 'contradiction', why: 'another id' },
      { kind: 'present', labelsHash: 'other' },
      { kind: 'present', labelsHash: 'h' },
    )
    fc.assert(
      fc.property(fc.tuple(read, read, read, read), fc.subarray([...ids]), fc.subarray([...ids]), (answers, inProgress, answered) => {
        const reads = new Map(ids.map((id, i) => [`${id}#1`, answers[i] as MemberRead]))
        const given = facts({ reads, progress: inProgress.map((id) => `${id}#1`), answered: new Set(answered.map((id) => `${id}#1`)) })
        const judged = judgeGroup({ ...given, onMissingMember })
        const survivors = members.filter((one) => !given.progress.includes(one.immutableId))
        switch (judged.kind) {
          case 'next':
            expect(judged.member).toBe(survivors[0])
            for (const one of survivors) expect(reads.get(one.immutableId)).toEqual({ kind: 'present', labelsHash: 'h' })
            break
          case 'append':
            expect(reads.get(judged.member.immutableId)?.kind).toBe('absent')
            expect(given.answered.has(judged.member.immutableId)).toBe(true)
            expect(given.progress).not.toContain(judged.member.immutableId)
            break
          case 'missing':
            expect([onMissingMember, reads.get(judged.member.immutableId)?.kind]).toEqual(['continue', 'absent'])
            expect(survivors).toContain(judged.member)
            break
          case 'done':
            expect(survivors).toEqual([])
            break
          case 'changed':
          case 'failed':
          case 'lapsed':
          case 'saved':
          case 'unexplained':
            expect(survivors.length).toBeGreaterThan(0)
        }
      }),
      { numRuns: 2000 },
    )
  })
})

describe('members with one immutable id', () => {
  const twins = [bound('m'), { ...bound('d'), immutableId: 'm#1' }] as const
  const name = memberNames(twins)
  const [machine, disk] = [name(twins[0]), name(twins[1])]
  const judged = (given: Partial<GroupFacts>) => judgeGroup(facts({ members: twins, ...given }))
  const still: MemberRead = { kind: 'present', labelsHash: 'h', attachedTo: ['m'], takesAlong: [] }
  const readAs = (m: MemberRead, d: MemberRead): Map<string, MemberRead> =>
    new Map([
      [machine, m],
      [disk, d],
    ])

  it('are keyed by their full identity, while a unique immutable id is its own key', () => {
    expect(machine).not.toBe(disk)
    expect(members.map(memberNames(members))).toEqual(['m#1', 'n#1', 'i#1', 'd#1'])
    expect(memberNames(members)({ ...bound('m'), kind: 'disk' })).not.toBe('m#1')
  })

  it('are deleted one by one, and the absence of one proves nothing about the other', () => {
    const reads = readAs(there('m'), still)
    expect(judged({ reads })).toMatchObject({ kind: 'next', member: { kind: 'machine' } })
    expect(judged({ reads: new Map([[disk, still]]), progress: [machine] })).toMatchObject({ kind: 'next', member: { kind: 'disk' } })
    expect(
      judged({
        reads: readAs(absent, still),
        answered: new Set([disk]),
      }),
    ).toMatchObject({ kind: 'unexplained' })
  })

  it('from an older version: the progress proves neither gone, and the recorded outcome explains the absent one', () => {
    const progress = ['m#1']
    const reads = readAs(absent, still)
    expect(judged({ reads, progress, answered: new Set([machine]) })).toMatchObject({ kind: 'append', member: { kind: 'machine' } })
    expect(judged({ reads, progress })).toMatchObject({ kind: 'unexplained', members: [{ kind: 'machine' }] })
    expect(
      judged({
        reads: readAs(there('m'), still),
        progress,
      }),
    ).toMatchObject({ kind: 'next', member: { kind: 'machine' } })
  })

  it('are recorded separately if an earlier removal deleted them', () => {
    expect(goneBefore([{ bound: twins, progress: [disk] }])).toEqual([twins[1]])
    expect(goneBefore([{ bound: twins, progress: ['m#1'] }])).toEqual([])
    expect(goneBefore([{ bound: [twins[0]], progress: ['m#1'] }])).toEqual([twins[0]])
  })
})

describe('the fingerprint that an operator confirms', () => {
  const removal = { id: 'rm_1', version: 2, identity: '[]', progress: '["a"]', missing: ['n#1'] }
  it('changes with the progress, the members and what is missing, and with nothing else', () => {
    const text = removalFingerprintText(removal)
    for (const other of [{ progress: '["a","b"]' }, { identity: '[1]' }, { missing: [] }, { id: 'rm_2' }, { version: 1 }])
      expect(removalFingerprintText({ ...removal, ...other })).not.toBe(text)
    expect(removalFingerprintText({ ...removal, missing: ['n#1'] })).toBe(text)
  })
})

describe('a removal of very many members', () => {
  it('records its progress after each member, and resumes from there', () => {
    // Workers die midway through a member: each runs an odd number of steps, and a member takes two.
    const { stored, calls } = longRemoval(60, 7)
    expect(stored).toEqual(Array.from({ length: 60 }, (_, i) => i + 1))
    expect(calls.size).toBe(60)
    expect([...calls.values()].every((times) => times === 1)).toBe(true)
  })
})
