import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { BoundClaim } from '../../../../src/swarm/model/claims.ts'
import { swarmKinds, type SwarmKind } from '../../../../src/model/swarm/names.ts'
import { known, unread, type Read } from '../../../../src/swarm/model/sweep/facts.ts'
import { inspectedForMs, objectVerdict, type ObjectFacts, type ObjectVerdict } from '../../../../src/swarm/model/sweep/verdict.ts'
import { mentions } from '../../../support/mentions.ts'

const target = {
  clusterId: 'A',
  release: 'web',
  uid: 'a00000000001',
  kind: 'service' as SwarmKind,
  name: 'web_a',
  id: 'id-1' as string | null,
}
const claimed: BoundClaim = { id: 'claim-1', kind: 'service', name: 'web_a', object: 'id-1' }
const inspected = { id: 'id-1' as string | null, name: 'web_a', uid: target.uid as string | null, created: true }
const proven: ObjectFacts = {
  target,
  inspected: known(inspected),
  inspectedMs: 1000,
  nowMs: 2000,
  claim: known(claimed),
  external: known(false),
  freshPlan: known([]),
  lastPlans: known([]),
  references: known([]),
  leaving: new Set(),
  lease: known({ renewedMs: 1000, ttlMs: 180_000, epoch: 3 }),
  plan: { shown: 'h1', now: known('h1') },
}
const of = (more: Partial<ObjectFacts>): ObjectVerdict => objectVerdict({ ...proven, ...more })
const said = (verdict: ObjectVerdict): string =>
  verdict.kind === 'spared'
    ? `spared ${verdict.code}`
    : verdict.kind === 'held'
      ? `held ${[...new Set(verdict.missing.map((one) => one.proof))].join(' ')}`
      : verdict.kind
const lost = unread('it did not answer')

describe('the verdict on one object', () => {
  it('is deletable with all five proofs, and records the evidence', () => {
    expect(objectVerdict(proven)).toEqual({
      kind: 'deletable',
      proof: { ...target, by: 'object-id', claim: 'claim-1', plan: 'h1', epoch: 3 },
    })
  })

  it('identifies the object by its ownership label or its recorded id, never by name alone', () => {
    const unmarked = { ...inspected, uid: null }
    const unknownId = known({ ...claimed, object: null })
    expect(of({ claim: unknownId })).toMatchObject({ kind: 'deletable', proof: { by: 'uid-label' } })
    expect(said(of({ inspected: known(unmarked) }))).toBe('deletable')
    expect(said(of({ inspected: known(unmarked), claim: unknownId }))).toBe('spared stranger')
    // Copied labels on another object under the same name.
    expect(said(of({ claim: known({ ...claimed, object: 'id-0' }) }))).toBe('spared stranger')
    expect(said(of({ inspected: known({ ...inspected, uid: 'b00000000001' }) }))).toBe('spared contradicted')
    expect(said(of({ inspected: known({ ...inspected, id: 'id-2' }) }))).toBe('spared contradicted')
    expect(said(of({ inspected: lost }))).toBe('held P1')
  })

  it('needs a signed claim for its kind and name, and does not trust doubtful records', () => {
    expect(said(of({ claim: known(null) }))).toBe('spared stranger')
    expect(said(of({ claim: unread('a record of web can not be read') }))).toBe('held P2')
  })

  it('spares an object that any application declares, now or in its last plan', () => {
    expect(said(of({ freshPlan: known(['edge']) }))).toBe('spared declared')
    expect(said(of({ lastPlans: known(['shop']) }))).toBe('spared declared')
    expect(said(of({ freshPlan: lost }))).toBe('held P3')
    expect(said(of({ lastPlans: lost }))).toBe('held P3')
  })

  it('spares an object while something that is not being deleted uses it', () => {
    const used = known([{ by: 'service' as const, id: 's2', name: 'stranger' }])
    expect(of({ references: used })).toMatchObject({ kind: 'spared', code: 'shared', why: mentions('service stranger') })
    // In a plan, services of the same removal do not count. Just before a deletion, all references count.
    expect(said(of({ references: used, leaving: new Set(['s2']) }))).toBe('deletable')
    expect(said(of({ references: used, leaving: new Set(['s3']) }))).toBe('spared shared')
    expect(said(of({ references: lost }))).toBe('held P4')
  })

  it('needs the controller lease, the plan that was shown, and a fresh read', () => {
    expect(said(of({ lease: known(null) }))).toBe('held P5')
    expect(said(of({ lease: lost }))).toBe('held P5')
    expect(said(of({ nowMs: 1000 + 90_000, inspectedMs: 1000 + 90_000 }))).toBe('held P5')
    expect(said(of({ plan: { shown: 'h1', now: known('h2') } }))).toBe('held P5')
    expect(said(of({ plan: { shown: 'h1', now: lost } }))).toBe('held P5')
    expect(said(of({ nowMs: 1000 + inspectedForMs }))).toBe('deletable')
    expect(said(of({ nowMs: 1001 + inspectedForMs }))).toBe('held P5')
    expect(said(of({ nowMs: 999 }))).toBe('held P5')
    expect(said(of({ nowMs: Number.NaN }))).toBe('held P5')
  })

  it('spares an adopted config or secret, which lacks the created label', () => {
    for (const kind of swarmKinds) {
      const facts = { target: { ...target, kind }, claim: known({ ...claimed, kind }), inspected: known({ ...inspected, created: false }) }
      expect(said(of(facts))).toBe(kind === 'config' || kind === 'secret' ? 'spared adopted' : 'deletable')
    }
  })

  it('spares objects that the release used as external, including networks created for that', () => {
    expect(said(of({ external: known(true) }))).toBe('spared external')
    expect(said(of({ external: lost }))).toBe('held P2')
  })

  it('is gone for an object that no longer exists', () => {
    expect(said(of({ inspected: known(null) }))).toBe('gone')
    // A failed read is not absence.
    expect(said(of({ inspected: lost }))).not.toBe('gone')
  })
})

// --- an independent statement of the conditions for a deletion ---

const read = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<Read<T>> =>
  fc.oneof({ weight: 7, arbitrary: value.map((one) => known(one)) }, { weight: 1, arbitrary: fc.constant(lost) })
const mostly = <T>(usual: T, ...others: T[]): fc.Arbitrary<T> =>
  fc.oneof({ weight: 5, arbitrary: fc.constant(usual) }, { weight: 2, arbitrary: fc.constantFrom(...others) })

const world: fc.Arbitrary<ObjectFacts> = fc
  .record({
    kind: fc.constantFrom(...swarmKinds),
    inspectedId: mostly('id-1', 'id-2'),
    name: mostly('web_a', 'web_b'),
    uid: mostly<string | null>(target.uid, null, 'b00000000001'),
    created: mostly(true, false),
    there: mostly(true, false),
    object: mostly<string | null>('id-1', null, 'id-0'),
    hasClaim: mostly(true, false),
    reads: fc.record({
      inspected: mostly(true, false),
      claim: mostly(true, false),
    }),
    external: read(mostly(false, true)),
    freshPlan: read(mostly<string[]>([], ['edge'])),
    lastPlans: read(mostly<string[]>([], ['shop'])),
    references: read(mostly<{ by: 'service'; id: string; name: string }[]>([], [{ by: 'service', id: 's2', name: 'x' }])),
    leaving: mostly(new Set<string>(), new Set(['s2'])),
    lease: read(
      mostly<{ renewedMs: number; ttlMs: number; epoch: number } | null>({ renewedMs: 1000, ttlMs: 180_000, epoch: 3 }, null, {
        renewedMs: -200_000,
        ttlMs: 180_000,
        epoch: 3,
      }),
    ),
    now: read(mostly('h1', 'h2')),
    nowMs: mostly(2000, 999, 1000 + inspectedForMs + 1),
  })
  .map((w): ObjectFacts => ({
    ...proven,
    target: { ...target, kind: w.kind },
    inspected: w.reads.inspected ? known(w.there ? { id: w.inspectedId, name: w.name, uid: w.uid, created: w.created } : null) : lost,
    claim: w.reads.claim ? known(w.hasClaim ? { ...claimed, kind: w.kind, object: w.object } : null) : lost,
    external: w.external,
    freshPlan: w.freshPlan,
    lastPlans: w.lastPlans,
    references: w.references,
    leaving: w.leaving,
    lease: w.lease,
    plan: { shown: 'h1', now: w.now },
    nowMs: w.nowMs,
  }))

const mayGo = (f: ObjectFacts): boolean => {
  const reads = [f.inspected, f.claim, f.external, f.freshPlan, f.lastPlans, f.references, f.lease, f.plan.now]
  if (!reads.every((one) => one.read)) return false
  const [object, signed] = [f.inspected, f.claim].map((one) => (one.read ? one.value : null)) as [
    typeof inspected | null,
    BoundClaim | null,
  ]
  if (object === null || signed === null) return false
  const same = object.id === 'id-1' && object.name === 'web_a'
  const p1 =
    same &&
    (object.uid === target.uid ? signed.object === null || signed.object === 'id-1' : object.uid === null && signed.object === 'id-1')
  const made = !['config', 'secret'].includes(f.target.kind) || object.created
  const p3 = f.freshPlan.read && f.freshPlan.value.length === 0 && f.lastPlans.read && f.lastPlans.value.length === 0
  const p4 = f.references.read && (f.references.value.length === 0 || f.leaving.has('s2'))
  const p5 = f.lease.read && f.lease.value?.renewedMs === 1000 && f.plan.now.read && f.plan.now.value === 'h1' && f.nowMs === 2000
  return p1 && made && p3 && p4 && p5 && f.external.read && !f.external.value
}

describe('for any facts', () => {
  it('an object is deletable if and only if every proof is present', () => {
    let deletable = 0
    fc.assert(
      fc.property(world, (facts) => {
        const verdict = objectVerdict(facts)
        expect(verdict.kind === 'deletable').toBe(mayGo(facts))
        if (verdict.kind === 'deletable') deletable++
        if (verdict.kind === 'held') expect(verdict.missing.length).toBeGreaterThan(0)
      }),
      { numRuns: 5000, seed: 7 },
    )
    // Both outcomes must have occurred, or this test would prove nothing.
    expect(deletable).toBeGreaterThan(20)
  })

  it('any single unread fact blocks an otherwise deletable object', () => {
    const facts = ['inspected', 'claim', 'external', 'freshPlan', 'lastPlans', 'references', 'lease'] as const
    for (const fact of facts) expect(of({ [fact]: lost }).kind).toBe('held')
    expect(of({ plan: { shown: 'h1', now: lost } }).kind).toBe('held')
    expect(objectVerdict(proven).kind).toBe('deletable')
  })
})
