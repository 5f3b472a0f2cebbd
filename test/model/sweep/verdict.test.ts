import { describe, expect, it } from 'vitest'
import { isSettled, classifyGroup } from '../../../src/model/sweep/verdict.ts'
import { reasonOf, verdictReasons, type VerdictReason } from '../../../src/model/sweep/verdict-reasons.ts'
import { formGroups } from './groups.ts'
import {
  attempt,
  clock,
  ended,
  evidence,
  hour,
  instance,
  internal,
  inventory,
  ledger,
  location,
  machine,
  ownerGone,
  policy,
  T,
  token,
  unbound,
  verdictOn,
  type Situation,
} from './build.ts'

const reason = (situation: Situation): VerdictReason => verdictOn(situation).reason
/** A duplicate of the machine, with its own identity. */
const double = (patch: Parameters<typeof machine>[0] = {}) =>
  machine({ ...patch, resource: { nativeId: 'i-2', immutableId: 'uid-2', ...patch.resource } })
const second = { fixedAttemptToken: 'token-2', tags: { attempt: 'token-2' } }
const failedAttempt = unbound({ id: 'at_2', number: 2, token: 'token-2' })
const live = { id: 'lh_000000000001', state: 'active', retained: false } as const
const retained = { id: 'lh_000000000001', state: 'released', retained: true } as const

describe('who owns the resource', () => {
  const bare = (tags: NonNullable<Parameters<typeof machine>[0]>['tags'] = {}) => machine({ fixedAttemptToken: null, tags })
  it.each<[string, Situation, VerdictReason]>([
    ['no ledger row: never touched', { known: null, listed: [bare()] }, 'foreign.unknown-ref'],
    [
      'a ref that was looked up and not found',
      { known: evidence({ ledger: null, instance: null, attempts: [] }), listed: [bare()] },
      'foreign.unknown-ref',
    ],
    ['another installation’s, unknown here', { known: null, listed: [bare({ installation: 'inst0002' })] }, 'foreign.other-installation'],
    [
      'another installation’s tag on a known ref',
      { listed: [double({ tags: { installation: 'inst0002' } })] },
      'foreign.other-installation',
    ],
    [
      'a recorded resource under another installation’s tag',
      { listed: [machine({ tags: { installation: 'inst0002' } })] },
      'contradiction.other-installation',
    ],
    ['another project of this installation', { known: evidence({ ledger: ledger({ project: 'other' }) }) }, 'held.other-project'],
    ['the same, ended long ago', { known: evidence({ ledger: ledger({ project: 'other' }), instance: ended() }) }, 'held.other-project'],
    [
      'no readable ref',
      { listed: [machine({ tags: { ref: null, installation: null, attempt: null }, labels: null })], known: null },
      'protected.labels-unreadable',
    ],
  ])('%s', (_, situation, expected) => {
    expect(reason(situation)).toBe(expected)
  })

  it.each(['x', ' r000000abcd1', 'R000000ABCD1', 'r000000abcd12', '1000000abcd1', ''])(
    'the malformed ref %j is ignored and reported',
    (bad) => {
      const verdict = verdictOn({ listed: [machine({ tags: { ref: bad } })], known: null })
      expect(verdict).toMatchObject({ kind: 'foreign', reason: 'foreign.malformed-ref' })
      expect(reasonOf(verdict.reason).finding).toBe(true)
      expect(isSettled(verdict)).toBe(true)
    },
  )

  it('an unknown ref with this installation’s id and a matching immutable token shows that the database may be a copy', () => {
    expect(reason({ known: null, listed: [machine()] })).toBe('contradiction.unknown-ref-of-ours')
    expect(reason({ known: null, listed: [machine({ fixedAttemptToken: null })] })).toBe('foreign.unknown-ref')
    expect(reason({ known: null, listed: [machine({ tags: { installation: null } })] })).toBe('foreign.unknown-ref')
  })
})

describe('the resources of an active instance', () => {
  it.each(['provisioning', 'idle', 'busy'] as const)('a %s instance’s resource is tracked', (state) => {
    expect(reason({ known: evidence({ instance: instance({ state }) }) })).toBe('tracked.bound')
  })

  it('stays tracked with unreadable labels, while being deleted, and just after a change', () => {
    expect(reason({ listed: [machine({ labels: null })] })).toBe('tracked.bound')
    expect(reason({ listed: [machine({ existence: 'going' })] })).toBe('tracked.bound')
    expect(reason({ known: evidence({ instance: instance({ changedAt: T + 100 }) }) })).toBe('tracked.bound')
  })

  it.each([
    ['scope', { scope: 'simulated:two' }],
    ['location', { location: 'sim-b' }],
    ['immutable id', { immutableId: 'uid-2' }],
  ])('a different %s means a different resource, whatever its name', (_, resource) => {
    const verdict = verdictOn({ listed: [machine({ resource })] })
    expect(verdict.kind).not.toBe('tracked')
  })

  it('a duplicate from another attempt is an orphan, and the bound one is tracked', () => {
    const known = evidence({ attempts: [attempt(), failedAttempt] })
    expect(reason({ known, listed: [double(second)] })).toBe('orphan.not-the-bound-one')
    expect(reason({ known })).toBe('tracked.bound')
  })

  it('of four creates under one ref, three of which returned 503, the bound one is kept and three are orphans', () => {
    const tokens = ['token-1', 'token-2', 'token-3', 'token-4']
    const known = evidence({
      instance: instance({ boundAttemptId: 'at_4' }),
      attempts: tokens.map((one, i) =>
        i === 3
          ? attempt({ id: 'at_4', number: 4, token: one, nativeId: 'i-4', immutableId: 'uid-4' })
          : unbound({ id: `at_${i + 1}`, number: i + 1, token: one }),
      ),
    })
    const listed = tokens.map((one, i) =>
      machine({ fixedAttemptToken: one, tags: { attempt: one }, resource: { nativeId: `i-${i + 1}`, immutableId: `uid-${i + 1}` } }),
    )
    const verdicts = formGroups(listed, 'machine').map((group) => classifyGroup(group, known, inventory(), clock, policy).reason)
    expect(verdicts.toSorted()).toEqual([
      'orphan.not-the-bound-one',
      'orphan.not-the-bound-one',
      'orphan.not-the-bound-one',
      'tracked.bound',
    ])
  })

  it('a resource in this account is an orphan if its owner is active in another account', () => {
    const known = evidence({ attempts: [attempt({ scope: 'simulated:two' }), failedAttempt] })
    expect(reason({ known, listed: [double(second)] })).toBe('orphan.lives-elsewhere')
  })

  it('an active owner without provisioning data is a contradiction, and unsettled', () => {
    for (const known of [
      evidence({ instance: instance({ boundAttemptId: null }) }),
      evidence({ attempts: [attempt({ immutableId: null })] }),
      evidence({ attempts: [] }),
    ]) {
      const verdict = verdictOn({ known })
      expect(verdict.reason).toBe('contradiction.no-provisioning-data')
      expect(isSettled(verdict)).toBe(false)
    }
  })

  it('a box retained by a release is held', () => {
    expect(reason({ known: evidence({ lease: retained }) })).toBe('held.retained')
  })

  it('a lease takes precedence over an instance that has ended (I10)', () => {
    expect(reason({ known: evidence({ instance: ended(), lease: live }) })).toBe('held.live-lease')
    expect(reason({ known: evidence({ instance: ended(), lease: retained }) })).toBe('held.retained')
    expect(reason({ known: evidence({ instance: ended(), lease: { ...live, state: 'expired' } }) })).toBe('orphan.owner-ended')
  })

  it('an expired lease whose removal keeps failing is not a contradiction (I10)', () => {
    const ending = instance({ state: 'terminating' })
    const removal = { id: 'rm_1', attemptId: 'at_1', open: true, bound: [] }
    const verdict = verdictOn({ known: evidence({ instance: ending, lease: live, removals: [removal] }) })
    expect(verdict.reason).toBe('inFlight.terminating')
    expect(reasonOf(verdict.reason).finding).toBe(false)
    // Negative twins: it has no removal, its removal has ended, or its retries are exhausted.
    for (const [patch, removals] of [
      [ending, []],
      [ending, [{ ...removal, open: false }]],
      [ending, [{ ...removal, attemptId: 'at_2' }]],
      [instance({ state: 'terminating', gaveUpAt: T - hour }), [removal]],
    ] as const)
      expect(reason({ known: evidence({ instance: patch, lease: live, removals }) })).toBe('held.live-lease')
  })

  it('a resource attached to the bound machine is tracked, whether or not the machine is listed', () => {
    expect(reason({ listed: [internal('disk')] })).toBe('tracked.attached')
    expect(reason({ listed: [machine(), internal('disk')] })).toBe('tracked.bound')
  })

  it('a resource created with the bound machine and listed without it is never an orphan while its owner is active (I10)', () => {
    const alone = internal('disk', { attachedTo: [], fixedAttemptToken: token })
    const verdict = verdictOn({ listed: [alone] })
    expect(verdict.reason).toBe('missing.owner')
    expect(isSettled(verdict)).toBe(false)
    // Negative twin: it is an orphan once the owner has ended.
    expect(reason({ listed: [alone], known: evidence({ instance: ended() }) })).toBe('orphan.owner-ended')
  })

  it('the remains of a failed attempt without an owner resource are an orphan', () => {
    const left = internal('disk', { attachedTo: [], ...second })
    expect(reason({ listed: [left], known: evidence({ attempts: [attempt(), failedAttempt] }) })).toBe('orphan.not-the-bound-one')
  })
})

describe('a clone of a live box', () => {
  it('with all tags copied is a contradiction, never an orphan', () => {
    const verdict = verdictOn({ listed: [double({ fixedAttemptToken: null })] })
    expect(verdict).toMatchObject({ kind: 'contradiction', reason: 'contradiction.tags-only' })
    expect(isSettled(verdict)).toBe(true)
    expect(reasonOf(verdict.reason).finding).toBe(true)
  })

  it('with the token of an attempt that recorded another identity is a contradiction too', () => {
    expect(reason({ listed: [double()] })).toBe('contradiction.another-identity')
  })

  it('stays a contradiction after the original has ended', () => {
    expect(reason({ listed: [double({ fixedAttemptToken: null })], known: evidence({ instance: ended() }) })).toBe(
      'contradiction.tags-only',
    )
    expect(reason({ listed: [double({ fixedAttemptToken: null })], known: ownerGone() })).toBe('contradiction.tags-only')
  })

  it('a cloned disk is a contradiction even if it is unattached', () => {
    expect(reason({ listed: [internal('disk', { attachedTo: [] })] })).toBe('contradiction.tags-only')
  })
})

describe('owners that are gone, have ended or exhausted their retries', () => {
  it.each<[string, Situation, VerdictReason]>([
    ['the row is gone, the ledger’s is not', { known: ownerGone() }, 'orphan.owner-gone'],
    ['the row was deleted by hand, so its end is not recorded', { known: ownerGone({ ledger: ledger() }) }, 'orphan.owner-gone'],
    ['it is terminated', { known: evidence({ instance: ended() }) }, 'orphan.owner-ended'],
    [
      'its removal exhausted its retries',
      { known: evidence({ instance: instance({ state: 'terminating', gaveUpAt: T - hour }) }) },
      'orphan.gave-up',
    ],
  ])('%s', (_, situation, expected) => {
    const verdict = verdictOn(situation)
    expect(verdict.reason).toBe(expected)
    expect(verdict).toMatchObject({ proofs: [{ immutableId: 'uid-1', attemptId: 'at_1', by: 'recorded-id' }] })
  })

  it('verifies ownership by the immutable token if the id was never recorded', () => {
    const known = ownerGone({ attempts: [unbound()] })
    expect(verdictOn({ known })).toMatchObject({ kind: 'orphan', proofs: [{ by: 'fixed-token', attemptId: 'at_1' }] })
  })

  it('lists each fact of the verdict with its source', () => {
    const facts = verdictOn({ known: ownerGone() }).facts
    expect(facts.map((one) => one.source)).toEqual(['listing', 'ledger', 'attempt'])
    expect(facts[1]?.fact).toContain('box-1')
    expect(facts[0]?.at).toBe(T)
  })
})

describe('operations in progress', () => {
  const pending = instance({ state: 'pending', boundAttemptId: null })
  const open = attempt({ outcome: 'open', openedAt: T - 40_000, deadlineAt: T + 20_000, kind: null, nativeId: null, immutableId: null })

  it('a pending owner’s resource is kept, and the sweep is unsettled', () => {
    const verdict = verdictOn({ known: evidence({ instance: pending, attempts: [attempt({ ...open, number: 2 })] }) })
    expect(verdict).toMatchObject({ reason: 'inFlight.pending', until: T - 40_000 + 120_000 })
    expect(isSettled(verdict)).toBe(false)
  })

  it.each([
    [119_999, 'inFlight.pending'],
    [120_000, 'inFlight.stuck'],
  ] as const)('%d ms after an attempt of 60 s was opened, its owner is %s', (age, expected) => {
    const known = evidence({ instance: pending, attempts: [{ ...open, openedAt: clock.now - age, deadlineAt: clock.now - age + 60_000 }] })
    expect(reason({ known })).toBe(expected)
    expect(reasonOf('inFlight.stuck').level).toBe('error')
  })

  it('a pending owner without an open attempt is stuck after twice the attempt time', () => {
    const known = (age: number) => evidence({ instance: { ...pending, changedAt: clock.now - age }, attempts: [unbound()] })
    expect(reason({ known: known(119_999) })).toBe('inFlight.pending')
    expect(reason({ known: known(120_000) })).toBe('inFlight.stuck')
  })

  it('a pending owner’s leftovers are not deleted either', () => {
    const known = evidence({ instance: pending, attempts: [unbound(), { ...open, id: 'at_2', number: 2, token: 'token-2' }] })
    expect(reason({ known })).toBe('inFlight.pending')
  })

  it('a terminating owner’s resource is in flight unless its removal exhausted its retries', () => {
    expect(reason({ known: evidence({ instance: instance({ state: 'terminating' }) }) })).toBe('inFlight.terminating')
  })

  it('an open removal of this attempt, or of this very resource, is in flight; one of another attempt, or a closed one, is not', () => {
    const removal = { id: 'rm_1', attemptId: 'at_1', open: true, bound: [] }
    const known = (one: typeof removal | object) => evidence({ instance: ended(), removals: [{ ...removal, ...one }] })
    expect(reason({ known: known({}) })).toBe('inFlight.removal-open')
    const bound = [{ scope: policy.scope, location, kind: 'machine', immutableId: 'uid-1' }]
    expect(reason({ known: known({ attemptId: 'at_9', bound }) })).toBe('inFlight.removal-open')
    expect(reason({ known: known({ attemptId: 'at_9' }) })).toBe('orphan.owner-ended')
    expect(reason({ known: known({ open: false }) })).toBe('orphan.owner-ended')
  })

  it('an open attempt is in flight until it is stuck, even if its owner is gone', () => {
    const known = (age: number) => ownerGone({ attempts: [{ ...open, openedAt: clock.now - age, deadlineAt: clock.now - age + 60_000 }] })
    expect(reason({ known: known(119_999) })).toBe('inFlight.attempt-open')
    expect(reason({ known: known(120_000) })).toBe('orphan.owner-gone')
  })

  it('a resource that the provider reports as being deleted is not a candidate', () => {
    expect(reason({ listed: [machine({ existence: 'going' })], known: evidence({ instance: ended() }) })).toBe('inFlight.going')
  })

  it('a stopped local box is an orphan, unless a label keeps it', () => {
    const stopped = (labels) => ({
      listed: [machine({ existence: 'going', labels })],
      known: evidence({ instance: ended() }),
      policy: { staysWhenStopped: true },
    })
    expect([reason(stopped({})), reason(stopped({ team_keep: 'yes' }))]).toEqual(['orphan.owner-ended', 'protected.keep'])
  })
})

describe('the registry of reasons', () => {
  it('gives each a text, a level and what would change it', () => {
    for (const [code, entry] of Object.entries(verdictReasons)) {
      expect(code).toMatch(/^[a-zA-Z]+\.[a-z-]+$/)
      expect(entry.text).toMatch(/\.$/)
    }
  })

  it('only an orphan has ownership proofs', () => {
    expect(verdictOn({})).not.toHaveProperty('proofs')
    expect(verdictOn({ known: ownerGone() })).toHaveProperty('proofs')
  })
})
