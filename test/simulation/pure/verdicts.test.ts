/** I5, I6 and I10 over generated worlds, each with mutants that break it. */
import { describe, expect, it } from 'vitest'
import type { RefEvidence, SweepPolicy } from '../../../src/model/sweep/evidence.ts'
import { type Group } from '../../../src/model/sweep/group.ts'
import { formGroups } from '../../model/sweep/groups.ts'
import { classifyGroup } from '../../../src/model/sweep/verdict.ts'
import type { Verdict } from '../../../src/model/sweep/verdict-case.ts'
import { clock } from '../../model/sweep/build.ts'
import { dies } from './dies.ts'
import { holdsFor, patience, tapeOf, worldsEach } from './tape.ts'
import { i10, i5, i6, real, type Decide } from './verdicts.ts'
import { tapeLength, worldOf } from './world.ts'

const withEvidence =
  (change: (evidence: RefEvidence) => RefEvidence): Decide =>
  (group, world) =>
    classifyGroup(group, change(world.evidence), world.inventory, clock, world.policy)
const withPolicy =
  (change: (policy: SweepPolicy) => SweepPolicy): Decide =>
  (group, world) =>
    classifyGroup(group, world.evidence, world.inventory, clock, change(world.policy))
const withMembers =
  (change: (group: Group) => Group): Decide =>
  (group, world) =>
    real(change(group), world)

describe('absence needs coverage (I5)', () => {
  it(`holds in ${worldsEach} worlds`, { timeout: patience }, () => holdsFor(tapeLength, i5, real, worldsEach))
  it('catches a mutant that treats a failed page as empty', () =>
    dies<Decide>(tapeLength, i5, (group, world) => classifyGroup(group, world.evidence, world.blindInventory, clock, world.policy)))
})

describe('a deletion needs two proofs (I6)', () => {
  it(`holds in ${worldsEach} worlds`, { timeout: patience }, () => holdsFor(tapeLength, i6, real, worldsEach))
  it('catches a mutant that accepts a tag as an immutable attribute', () =>
    dies(
      tapeLength,
      i6,
      withMembers((group) => {
        const members = group.members.map((member) => ({ ...member, fixedAttemptToken: member.tags.attempt }))
        return { ...group, members, owner: group.owner && members[0]! }
      }),
    ))
  it('catches a mutant that verifies only the first member', () =>
    dies(
      tapeLength,
      i6,
      withMembers((group) => ({ ...group, members: group.members.slice(0, 1) })),
    ))
  it('catches a mutant that does not verify the signed tag', () =>
    dies(
      tapeLength,
      i6,
      withPolicy((policy) => ({ ...policy, own: { ...policy.own, verifyMac: () => ({ kind: 'none' }) } })),
    ))
  it('catches a mutant that treats a removed signed tag as never written', () =>
    dies(
      tapeLength,
      i6,
      withEvidence((evidence) => ({ ...evidence, attempts: evidence.attempts.map((attempt) => ({ ...attempt, macKey: null })) })),
    ))
  it('catches a mutant that does not compare the tags', () =>
    dies(tapeLength, i6, (group, world) => {
      const verdict = real(group, world)
      return verdict.reason === 'contradiction.tags-disagree' ? ({ ...verdict, kind: 'orphan' } as unknown as Verdict) : verdict
    }))
})

describe("a current owner or hold outranks a resource's tags (I10)", () => {
  it(`holds in ${worldsEach} worlds`, { timeout: patience }, () => holdsFor(tapeLength, i10, real, worldsEach))
  it('catches a mutant that ignores the lease', () =>
    dies(
      tapeLength,
      i10,
      withEvidence((evidence) => ({ ...evidence, lease: null })),
    ))
  it('catches a mutant that ignores holds', () =>
    dies(
      tapeLength,
      i10,
      withPolicy((policy) => ({ ...policy, holds: [] })),
    ))
  it('catches a mutant that treats unreadable labels as empty', () =>
    dies(
      tapeLength,
      i10,
      withMembers((group) => {
        const members = group.members.map((member) => ({ ...member, labels: member.labels ?? {} }))
        return { ...group, members, owner: group.owner && members[0]! }
      }),
    ))
  it("catches a mutant that reads only one member's labels", () =>
    dies(
      tapeLength,
      i10,
      withMembers((group) => {
        const members = group.members.map((member, i) => (i === 0 ? member : { ...member, labels: {} }))
        return { ...group, members }
      }),
    ))
  it('catches a mutant that deletes a resource that an active instance lost track of', () =>
    dies<Decide>(tapeLength, i10, (group, world) => {
      const verdict = real(group, world)
      return verdict.reason === 'missing.owner' ? ({ ...verdict, kind: 'orphan' } as unknown as Verdict) : verdict
    }))
  it("catches a mutant that deletes another project's resource", () =>
    dies(
      tapeLength,
      i10,
      withEvidence((evidence) => ({ ...evidence, ledger: evidence.ledger && { ...evidence.ledger, project: 'default' } })),
    ))
})

describe('the generated worlds', () => {
  it('cover every kind of group verdict and many orphans, so the properties are not vacuously true', () => {
    const seen = new Map<string, number>()
    const random = mulberry(7)
    for (let i = 0; i < 3000; i++) {
      const world = worldOf(tapeOf(Uint8Array.from({ length: tapeLength }, () => Math.floor(random() * 256))))
      for (const group of formGroups(world.listed, 'machine')) {
        const { kind } = real(group, world)
        seen.set(kind, (seen.get(kind) ?? 0) + 1)
      }
    }
    const expected = ['tracked', 'held', 'inFlight', 'settling', 'orphan', 'missing', 'foreign', 'contradiction', 'protected', 'unseen']
    expect([...seen.keys()].toSorted()).toEqual(expected.toSorted())
    expect(seen.get('orphan')).toBeGreaterThan(300)
  })
})

/** A small generator of numbers from 0 to 1, the same on every run. */
function mulberry(seed: number): () => number {
  let state = seed
  return () => {
    state = (state + 0x6d2b79f5) | 0
    let t = Math.imul(state ^ (state >>> 15), 1 | state)
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t
    return ((t ^ (t >>> 14)) >>> 0) / 4_294_967_296
  }
}
