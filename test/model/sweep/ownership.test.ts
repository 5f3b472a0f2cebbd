import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formGroups } from './groups.ts'
import { classifyGroup } from '../../../src/model/sweep/verdict.ts'
import type { Verdict } from '../../../src/model/sweep/verdict-case.ts'
import type { VerdictReason } from '../../../src/model/sweep/verdict-reasons.ts'
import {
  attempt,
  clock,
  ended,
  evidence,
  hour,
  internal,
  inventory,
  location,
  machine,
  ownerGone,
  policy,
  scope,
  T,
  token,
  unbound,
  verdictOn,
  type Situation,
} from './build.ts'

const reason = (situation: Situation): VerdictReason => verdictOn({ known: evidence({ instance: ended() }), ...situation }).reason
const orphan = 'orphan.owner-ended'

describe('ownership by two facts, one of them immutable (I6)', () => {
  it.each<[string, Situation, VerdictReason]>([
    ['recorded id and agreeing tags', {}, orphan],
    ['recorded id, no token of its own', { listed: [machine({ fixedAttemptToken: null })] }, orphan],
    ['recorded id, but no installation tag', { listed: [machine({ tags: { installation: null } })] }, 'contradiction.tags-disagree'],
    ['recorded id, but no attempt tag', { listed: [machine({ tags: { attempt: null } })] }, 'contradiction.tags-disagree'],
    [
      'recorded id, but another attempt’s tag',
      { listed: [machine({ fixedAttemptToken: null, tags: { attempt: 'token-2' } })] },
      'contradiction.tags-disagree',
    ],
    [
      'recorded id, but a conflicting immutable token',
      { listed: [machine({ fixedAttemptToken: 'token-2' })] },
      'contradiction.tags-disagree',
    ],
    [
      'immutable token of an attempt whose id was never recorded',
      { known: evidence({ instance: ended(), attempts: [unbound()] }) },
      orphan,
    ],
    [
      'immutable token and a conflicting tag',
      { known: evidence({ instance: ended(), attempts: [unbound()] }), listed: [machine({ tags: { attempt: 'token-2' } })] },
      'contradiction.tags-disagree',
    ],
    [
      'immutable token of an attempt in another location',
      { known: evidence({ instance: ended(), attempts: [unbound({ location: 'sim-b' })] }) },
      'contradiction.attempt-elsewhere',
    ],
    [
      'immutable token of an attempt in another account',
      { known: evidence({ instance: ended(), attempts: [unbound({ scope: 'simulated:two' })] }) },
      'contradiction.attempt-elsewhere',
    ],
    [
      'a token that no attempt of the ref has',
      { known: evidence({ instance: ended(), attempts: [unbound({ token: 'token-7' })] }) },
      'contradiction.unknown-attempt',
    ],
    [
      'immutable token of an attempt that recorded another id',
      { known: evidence({ instance: ended(), attempts: [attempt({ immutableId: 'uid-0' })] }) },
      'contradiction.another-identity',
    ],
    [
      'tags alone',
      { known: evidence({ instance: ended(), attempts: [unbound()] }), listed: [machine({ fixedAttemptToken: null })] },
      'contradiction.tags-only',
    ],
    [
      'a name alone: the recorded native id with another immutable id',
      { listed: [machine({ fixedAttemptToken: null, resource: { immutableId: 'uid-9' } })] },
      'contradiction.tags-only',
    ],
    [
      'listed in another account than the one swept',
      { listed: [machine({ resource: { scope: 'simulated:two' } })] },
      'contradiction.other-scope',
    ],
  ])('%s', (_, situation, expected) => {
    expect(reason(situation)).toBe(expected)
  })
})

describe('internal resources', () => {
  const created = attempt().openedAt + 10_000
  const disk = (patch: Parameters<typeof internal>[1] = {}) => internal('disk', { createdAt: created, ...patch })

  it('are part of the orphan if attached to a verified owner and created during its attempt', () => {
    const verdict = verdictOn({ known: evidence({ instance: ended() }), listed: [machine(), disk()] })
    expect(verdict).toMatchObject({ reason: orphan, proofs: [{ by: 'recorded-id' }, { by: 'made-with-its-owner', kind: 'disk' }] })
  })

  const { openedAt, deadlineAt } = attempt()
  it.each([
    [openedAt - policy.marginMs - 1, 'contradiction.tags-only'],
    [openedAt - policy.marginMs, orphan],
    [deadlineAt + policy.marginMs, orphan],
    [deadlineAt + policy.marginMs + 1, 'contradiction.tags-only'],
    [null, 'contradiction.tags-only'],
  ] as const)('created at %s: %s; one unverified member protects the group', (createdAt, expected) => {
    expect(reason({ listed: [machine(), disk({ createdAt })] })).toBe(expected)
  })

  it('without a creation time are part of it only if the owner cascades to them', () => {
    const timeless = disk({ createdAt: null })
    const owner = (takesAlong: string[]) => ({ ...machine(), takesAlong })
    expect(reason({ listed: [owner([timeless.resource.nativeId]), timeless] })).toBe(orphan)
    expect(reason({ listed: [owner([]), timeless] })).toBe('contradiction.tags-only')
  })

  it('with a conflicting immutable token cannot rely on their owner', () => {
    expect(reason({ listed: [machine(), disk({ fixedAttemptToken: 'token-9', tags: { attempt: 'token-9' } })].slice(1) })).toBe(
      'contradiction.unknown-attempt',
    )
  })

  it('without an owner or an immutable attribute are reported, and never an orphan', () => {
    expect(reason({ listed: [disk({ attachedTo: [] })] })).toBe('contradiction.tags-only')
  })

  it('without an owner are verified by an earlier removal that bound them', () => {
    const bound = [{ scope, location, kind: 'disk', nativeId: 'disk-1', immutableId: 'uid-disk-1' }]
    const removals = [{ id: 'rm_1', attemptId: 'at_1', open: false, bound }]
    const known = evidence({ instance: ended(), removals })
    expect(verdictOn({ known, listed: [disk({ attachedTo: [] })] })).toMatchObject({ reason: orphan, proofs: [{ by: 'bound-by-removal' }] })
    expect(reason({ known, listed: [disk({ attachedTo: [], resource: { immutableId: 'uid-disk-2' } })] })).toBe('contradiction.tags-only')
  })

  it.each([
    ['disk', 'contradiction.another-identity'],
    ['nic', orphan],
  ])('with the token of an attempt that recorded another %s: %s', (kind, expected) => {
    const companions = [internal(kind, { resource: { nativeId: 'other', immutableId: 'uid-other' } }).resource]
    const known = evidence({ instance: ended(), attempts: [attempt({ companions })] })
    expect(reason({ known, listed: [disk({ attachedTo: [], fixedAttemptToken: token })] })).toBe(expected)
  })

  it('shared by two owner resources belong to neither', () => {
    const listed = [
      machine(),
      machine({ fixedAttemptToken: null, resource: { nativeId: 'i-9', immutableId: 'uid-9' } }),
      disk({ attachedTo: ['i-1', 'i-9'] }),
    ]
    const group = formGroups(listed, 'machine').find((one) => one.owner === null)
    expect(group && classifyGroup(group, evidence({ instance: ended() }), inventory(), clock, policy).reason).toBe('contradiction.shared')
  })
})

describe('a kind that no attempt creates', () => {
  const volume = internal('volume', { attachedTo: [], fixedAttemptToken: null })
  const listed = [machine(), internal('disk', { createdAt: T - hour }), internal('nic', { createdAt: T - hour }), volume]
  const judged = (resources: typeof listed): Map<string, Verdict> =>
    new Map(
      formGroups(resources, 'machine').map((group) => [
        group.members.map((member) => member.resource.nativeId).join(),
        classifyGroup(group, evidence(), inventory(), clock, policy),
      ]),
    )

  it('is a contradiction, whatever the state of its instance', () => {
    expect(reason({ listed: [volume] })).toBe('contradiction.wrong-kind')
    expect(reason({ listed: [volume], known: evidence() })).toBe('contradiction.wrong-kind')
    expect(reason({ listed: [volume], known: ownerGone() })).toBe('contradiction.wrong-kind')
  })

  it('gets the same verdict in every order: 100 shuffles', () => {
    const expected = judged(listed)
    expect([...expected.values()].map((verdict) => verdict.kind).toSorted()).toEqual(['contradiction', 'tracked'])
    fc.assert(
      fc.property(fc.shuffledSubarray(listed, { minLength: listed.length }), (shuffled) => {
        expect(judged(shuffled)).toEqual(expected)
      }),
      { numRuns: 100 },
    )
  })
})

describe('protection', () => {
  const hold = (targetType: 'resource' | 'instance' | 'lease' | 'project' | 'scope', targetId: string) => ({
    policy: { holds: [{ id: 'hd_1', targetType, targetId }] },
  })
  const lease = { id: 'lh_000000000001', state: 'expired', retained: false } as const
  const known = evidence({ instance: ended(), lease })

  it.each([
    ['resource', `simulated/${location}/i-1`],
    ['instance', 'in_1'],
    ['lease', lease.id],
    ['project', 'default'],
    ['scope', scope],
  ] as const)('a hold on its %s protects it, and one on another does not', (type, id) => {
    expect(reason({ known, ...hold(type, id) })).toBe('protected.hold')
    expect(reason({ known, ...hold(type, `${id}x`) })).toBe(orphan)
  })

  it('a hold on the instance still applies after the instance’s row is gone', () => {
    expect(reason({ known: ownerGone(), ...hold('instance', 'in_1') })).toBe('protected.hold')
  })

  it('a hold on one member protects the group', () => {
    expect(
      reason({ listed: [machine(), internal('disk', { createdAt: T - hour })], ...hold('resource', `simulated/${location}/disk-1`) }),
    ).toBe('protected.hold')
  })

  it('a keep label on one member protects the group', () => {
    const disk = internal('disk', { createdAt: T - hour, labels: { 'leasehold.keep': 'until friday' } })
    expect(reason({ listed: [machine(), disk] })).toBe('protected.keep')
    expect(reason({ listed: [machine(), { ...disk, labels: { keep: 'no' } }] })).toBe(orphan)
  })

  it('an unreadable or future expiry on one member protects the group, and a past one does not', () => {
    const disk = (value: string) => internal('disk', { createdAt: T - hour, labels: { delete_after: value } })
    expect(reason({ listed: [machine(), disk('7 days')] })).toBe('protected.expiry')
    expect(reason({ listed: [machine(), disk('2h')] })).toBe('protected.expiry')
    expect(reason({ listed: [machine(), disk('59m')] })).toBe(orphan)
  })

  it('unreadable labels of one member protect the group, and are checked again', () => {
    expect(reason({ listed: [machine(), internal('disk', { createdAt: T - hour, labels: null })] })).toBe('protected.labels-unreadable')
    expect(reason({ listed: [machine({ labels: null })] })).toBe('protected.labels-unreadable')
  })

  it('a resource that the provider forbids deleting is kept', () => {
    expect(reason({ listed: [machine({ reportOnly: 'it has a data disk' })] })).toBe('protected.report-only')
  })

  it('a resource attached to an unmanaged one is kept', () => {
    expect(reason({ listed: [machine(), internal('disk', { createdAt: T - hour, attachedTo: ['i-1', 'i-foreign'] })] })).toBe(
      'protected.attached-outside',
    )
    expect(reason({ listed: [internal('disk', { fixedAttemptToken: token, attachedTo: ['i-foreign'] })] })).toBe(
      'protected.attached-outside',
    )
  })
})
