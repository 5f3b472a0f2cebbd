import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  classifyLookUp,
  mostAttempts,
  nextLookUpMs,
  nextStep,
  isAbsenceVerified,
  type AttemptFacts,
  type Candidate,
  type Wanted,
} from '../../src/model/provision/index.ts'
import { t0 } from './arbitraries.ts'

const attempt = (over: Partial<AttemptFacts> = {}): AttemptFacts => ({
  id: 'at_1',
  number: 1,
  token: 'token-1',
  outcome: 'open',
  calledAt: null,
  deadlineAt: t0 + 60_000,
  absentSince: null,
  absentCount: 0,
  ...over,
})
const replayable: Wanted = { kind: 'wanted', replayable: true }
const wanted: Wanted = { kind: 'wanted', replayable: false }
const ended: Wanted = { kind: 'ended', cause: 'released', keepsBox: false }

describe('the next step for an instance that is being created', () => {
  const open = attempt()
  const called = attempt({ calledAt: t0 })
  const bound = attempt({ outcome: 'bound', calledAt: t0 })
  const absent = attempt({ outcome: 'absent', calledAt: t0 })
  const abandoned = attempt({ outcome: 'abandoned', calledAt: t0 })
  it.each([
    ['nothing was tried', undefined, replayable, 'close-unmade'],
    ['nothing was tried', undefined, ended, 'close-unmade'],
    ['not called yet', open, replayable, 'call'],
    ['not called yet', open, wanted, 'call'],
    ['not called yet', open, ended, 'close-unmade'],
    ['called, no answer', called, replayable, 'look-up'],
    ['called, no answer', called, wanted, 'look-up'],
    ['called, no answer', called, ended, 'look-up'],
    ['bound', bound, replayable, 'poll'],
    ['bound', bound, wanted, 'poll'],
    ['bound', bound, ended, 'take-back'],
    ['absent', absent, replayable, 'next-attempt'],
    ['absent', absent, wanted, 'give-up'],
    ['absent', absent, ended, 'close-unmade'],
    ['abandoned', abandoned, wanted, 'give-up'],
    ['absent, the last allowed', attempt({ outcome: 'absent', number: mostAttempts }), replayable, 'give-up'],
  ] as const)('%s (%j), %j: %s', (_what, own, want, step) => {
    expect(nextStep(own, want)).toEqual({ kind: step })
  })

  it('an attempt that was called is looked up, and never called again', () => {
    fc.assert(
      fc.property(fc.constantFrom(replayable, wanted, ended), fc.integer({ min: 1, max: 9 }), (want, number) => {
        expect(nextStep(attempt({ calledAt: t0, number }), want)).toEqual({ kind: 'look-up' })
      }),
    )
  })
})

describe('finding the resource of an attempt among those with its ref', () => {
  const mine: Candidate = {
    tags: { ref: 'rabcdefghijk', installation: 'inst0001', attempt: 'token-1' },
    fixedAttemptToken: 'token-1',
    existence: 'exists',
  }
  const judge = (...found: Candidate[]) => classifyLookUp(found, 'token-1', 'rabcdefghijk', 'inst0001')
  const other: Candidate = { ...mine, tags: { ...mine.tags, attempt: 'token-2' }, fixedAttemptToken: 'token-2' }

  it('finds none in an empty list, or among the resources of another attempt', () => {
    expect(judge()).toEqual({ kind: 'none' })
    expect(judge(other)).toEqual({ kind: 'none' })
  })

  it('finds the one whose tags and immutable token both match, whatever else is listed', () => {
    expect(judge(mine)).toEqual({ kind: 'one', candidate: mine, adoptable: true })
    expect(judge(other, mine, { ...other, fixedAttemptToken: null })).toEqual({ kind: 'one', candidate: mine, adoptable: true })
  })

  it('two that carry the same token are a contradiction, never a guess', () => {
    expect(judge(mine, { ...mine }).kind).toBe('contradiction')
    expect(judge(mine, { ...mine, fixedAttemptToken: null }).kind).toBe('contradiction')
  })

  it.each([null, 'token-2'])('tags alone are not proof: with the immutable token %s, it is a contradiction', (fixed) => {
    expect(judge({ ...mine, fixedAttemptToken: fixed }).kind).toBe('contradiction')
  })

  it.each(['ref', 'installation', 'attempt'] as const)('an existing resource whose %s tag does not match is a contradiction', (tag) => {
    for (const value of ['other', null]) expect(judge({ ...mine, tags: { ...mine.tags, [tag]: value } }).kind).toBe('contradiction')
  })

  it.each(['going', 'gone'] as const)(
    'a resource that is %s and has no tags is identified by its immutable token, and cannot be adopted',
    (existence) => {
      const going: Candidate = { ...mine, existence, tags: { ref: null, installation: null, attempt: null } }
      expect(judge(going)).toEqual({ kind: 'one', candidate: going, adoptable: false })
      expect(judge({ ...mine, existence })).toMatchObject({ kind: 'one', adoptable: false })
    },
  )

  it('the order in which a provider lists them changes nothing', () => {
    const candidate = fc.record({
      tags: fc.record({
        ref: fc.constantFrom('rabcdefghijk', 'other', null),
        installation: fc.constantFrom('inst0001', 'other', null),
        attempt: fc.constantFrom('token-1', 'token-2', null),
      }),
      fixedAttemptToken: fc.constantFrom('token-1', 'token-2', null),
      existence: fc.constantFrom('exists' as const, 'going' as const, 'gone' as const),
    })
    fc.assert(
      fc.property(fc.array(candidate, { maxLength: 5 }), (found) => {
        const verdict = judge(...found)
        expect(judge(...found.toReversed())).toEqual(verdict)
        if (verdict.kind === 'one') expect(verdict.candidate.fixedAttemptToken).toBe('token-1')
        if (verdict.kind === 'one' && verdict.adoptable) expect(verdict.candidate).toEqual(mine)
      }),
    )
  })
})

describe('when an attempt counts as absent', () => {
  const looked = { absentSince: t0, absentCount: 2, deadlineAt: t0 + 60_000 }
  const visibility = 10
  const settled = t0 + visibility * 6000

  it.each([
    ['never looked for', { ...looked, absentSince: null, absentCount: 0 }, true, settled, false],
    ['looked for once', { ...looked, absentCount: 1 }, true, settled, false],
    ['twice, 1 ms before the settle time ends', looked, true, settled - 1, false],
    ['twice, when it ends', looked, true, settled, true],
    ['the create may continue, at the deadline', { ...looked, deadlineAt: settled + 1000 }, false, settled + 1000, false],
    ['1 ms before its result must be visible', { ...looked, deadlineAt: settled + 1000 }, false, settled + 10_999, false],
    ['one visibility window after the deadline', { ...looked, deadlineAt: settled + 1000 }, false, settled + 11_000, true],
    ['the create ended with its caller, before the deadline', { ...looked, deadlineAt: settled + 1000 }, true, settled, true],
  ] as const)('%s', (_what, own, dead, now, absent) => {
    expect(isAbsenceVerified(own, visibility, dead, now)).toBe(absent)
  })

  it('without a consistency window, two look-ups are enough, and one is not', () => {
    expect(isAbsenceVerified(looked, 0, true, t0)).toBe(true)
    expect(isAbsenceVerified({ ...looked, absentCount: 1 }, 0, true, t0 + 86_400_000)).toBe(false)
  })

  it.each([
    [0, 500],
    [1, 1000],
    [10, 10_000],
    [300, 300_000],
    [900, 300_000],
  ])('with a visibility of %d s, it is looked up again after %d ms', (seconds, ms) => {
    expect(nextLookUpMs(seconds)).toBe(ms)
  })
})
