import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { known, unread } from '../../../../src/swarm/model/sweep/facts.ts'
import { volumeVerdict, type VolumeFacts } from '../../../../src/swarm/model/sweep/volumes.ts'

const ours: VolumeFacts = {
  release: 'web',
  uid: 'a00000000001',
  name: 'web_data',
  recorded: known(true),
  labels: known({ uid: 'a00000000001', stack: 'web' }),
  services: known([]),
  containers: known({ mounting: [], counted: 0 }),
  policy: { kind: 'confirmed' },
  undeclaredForMs: 10_000,
}
const of = (more: Partial<VolumeFacts>): string => {
  const verdict = volumeVerdict({ ...ours, ...more })
  return verdict.kind === 'spared' ? `spared ${verdict.code}` : verdict.kind
}

describe('a volume of a pruned release', () => {
  it('is deleted if it is recorded, has the ownership label and is unused', () => {
    expect(of({})).toBe('delete')
  })

  it('is kept without the opt-in', () => {
    expect(of({ policy: { kind: 'off' } })).toBe('spared off')
  })

  it('is kept while another service’s spec mounts it, even at zero replicas', () => {
    expect(of({ services: known(['other_db']) })).toBe('spared shared')
    expect(of({ services: unread('x') })).toBe('held')
  })

  it('is only reported if it has just the label or just the record', () => {
    expect(of({ recorded: known(false) })).toBe('report')
    expect(of({ labels: known({ uid: null, stack: null }) })).toBe('report')
    expect(of({ recorded: known(false), labels: known({ uid: null, stack: 'web' }) })).toBe('report')
    expect(of({ recorded: known(false), labels: known({ uid: null, stack: 'other' }) })).toBe('spared stranger')
  })

  it('is kept if another release created it first under a shared name', () => {
    expect(of({ labels: known({ uid: 'b00000000001', stack: 'web' }) })).toBe('spared stranger')
  })

  it('is kept while a container mounts it, and reported if the reference count and the mounts disagree', () => {
    expect(of({ containers: known({ mounting: ['c1'], counted: 1 }) })).toBe('spared in-use')
    expect(of({ containers: known({ mounting: ['c1'], counted: null }) })).toBe('spared in-use')
    expect(of({ containers: known({ mounting: ['c1'], counted: 0 }) })).toBe('report')
    expect(of({ containers: known({ mounting: [], counted: 2 }) })).toBe('report')
    expect(of({ containers: known({ mounting: [], counted: null }) })).toBe('delete')
  })

  it('is deleted automatically only after the minimum age of the policy', () => {
    const policy = { kind: 'after' as const, minAgeMs: 10_000 }
    expect(of({ policy })).toBe('delete')
    expect(of({ policy, undeclaredForMs: 9_999 })).toBe('held')
    expect(of({ policy, undeclaredForMs: Number.NaN })).toBe('held')
  })

  it('is never deleted if any of its facts is missing', () => {
    const maybe = <T>(right: T, ...wrong: T[]) =>
      fc.oneof(
        { weight: 4, arbitrary: fc.constant(known(right)) },
        { weight: 1, arbitrary: fc.constantFrom(...wrong.map(known), unread('x')) },
      )
    const worlds = fc.record({
      recorded: maybe(true, false),
      labels: maybe(
        { uid: ours.uid as string | null, stack: 'web' as string | null },
        { uid: null, stack: 'web' },
        { uid: 'b00000000001', stack: 'web' },
      ),
      services: maybe<string[]>([], ['other']),
      containers: maybe<{ mounting: string[]; counted: number | null }>({ mounting: [], counted: 0 }, { mounting: ['c'], counted: 1 }),
      policy: fc.constantFrom<VolumeFacts['policy']>({ kind: 'confirmed' }, { kind: 'off' }),
    })
    let deleted = 0
    fc.assert(
      fc.property(worlds, (world) => {
        const facts = { ...ours, ...world }
        const all =
          facts.policy.kind === 'confirmed' &&
          JSON.stringify([facts.recorded, facts.labels, facts.services, facts.containers]) ===
            JSON.stringify([ours.recorded, ours.labels, ours.services, ours.containers])
        if (all) deleted++
        expect(volumeVerdict(facts).kind === 'delete').toBe(all)
      }),
      { numRuns: 1500, seed: 11 },
    )
    expect(deleted).toBeGreaterThan(20)
  })
})
