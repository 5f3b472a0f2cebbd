import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { known, unread } from '../../../../src/model/prune/sweep/facts.ts'
import { volumeVerdict, type VolumeFacts } from '../../../../src/model/prune/sweep/volumes.ts'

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

describe('a volume of a release that goes', () => {
  it('goes with it when it is on record, carries our label and nothing uses it (prune R54)', () => {
    expect(of({})).toBe('delete')
  })

  it('stays unless somebody opted in (prune R44)', () => {
    expect(of({ policy: { kind: 'off' } })).toBe('spared off')
  })

  it('stays while any other service’s spec has it, also one that is scaled to zero (prune R53)', () => {
    expect(of({ services: known(['other_db']) })).toBe('spared shared')
    expect(of({ services: unread('x') })).toBe('held')
  })

  it('is only reported on the word of a label alone, or of a record alone (prune R54)', () => {
    expect(of({ recorded: known(false) })).toBe('report')
    expect(of({ labels: known({ uid: null, stack: null }) })).toBe('report')
    expect(of({ recorded: known(false), labels: known({ uid: null, stack: 'web' }) })).toBe('report')
    expect(of({ recorded: known(false), labels: known({ uid: null, stack: 'other' }) })).toBe('spared stranger')
  })

  it('stays when another release made it first under a shared name (prune R54)', () => {
    expect(of({ labels: known({ uid: 'b00000000001', stack: 'web' }) })).toBe('spared stranger')
  })

  it('stays while a container mounts it, and is only reported where counts and mounts disagree (case A7)', () => {
    expect(of({ containers: known({ mounting: ['c1'], counted: 1 }) })).toBe('spared in-use')
    expect(of({ containers: known({ mounting: ['c1'], counted: null }) })).toBe('spared in-use')
    expect(of({ containers: known({ mounting: ['c1'], counted: 0 }) })).toBe('report')
    expect(of({ containers: known({ mounting: [], counted: 2 }) })).toBe('report')
    expect(of({ containers: known({ mounting: [], counted: null }) })).toBe('delete')
  })

  it('goes without being asked for only after the age that a policy names (prune 7.1)', () => {
    const policy = { kind: 'after' as const, minAgeMs: 10_000 }
    expect(of({ policy })).toBe('delete')
    expect(of({ policy, undeclaredForMs: 9_999 })).toBe('held')
    expect(of({ policy, undeclaredForMs: Number.NaN })).toBe('held')
  })

  it('goes in no world in which one of its facts is missing (prune R53, R54)', () => {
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
