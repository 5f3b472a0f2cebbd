import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { blockedBy, type HoldFacts } from '../../src/model/removal/blocks.ts'
import { resourceKey, sameResource, type Identity } from '../../src/model/removal/identity.ts'
import { preflight, type Bound } from '../../src/model/removal/ownership.ts'
import {
  budgetSince,
  exhaustedCheckMs,
  givesUp,
  giveUpCode,
  nextTryMs,
  pollDelayMs,
  removalKind,
  retryDelayMs,
} from '../../src/model/removal/retry.ts'
import { cleanupState, isOpenRemoval } from '../../src/model/removal/state.ts'
import { forkStop } from '../../src/model/installation/stop.ts'

describe('the retry delay of a failed removal', () => {
  it.each<[number, number]>([
    ...Array.from({ length: 12 }, (_, i): [number, number] => [i + 1, 300]),
    [13, 600],
    [14, 1200],
    [15, 2400],
    [16, 3600],
    [17, 3600],
    [100, 3600],
    [100_000, 3600],
  ])('after %d failures in a row: exactly %d s later', (failures, seconds) => {
    expect(retryDelayMs(failures)).toBe(seconds * 1000)
  })
})

describe('the cause of a removal decides how long it is retried', () => {
  it.each([
    ['released', 'lh_1', 'leased'],
    ['expired', 'lh_1', 'leased'],
    ['cancelled', 'lh_1', 'leased'],
    ['leftover', 'lh_1', 'leased'],
    ['leftover', null, 'unleased'],
    ['admin', null, 'unleased'],
    // The lease of an interrupted create has failed, so it is linked but did not order the removal.
    ['create-interrupted', 'lh_1', 'unleased'],
    ['create-interrupted', null, 'unleased'],
    ['orphan.owner-ended', null, 'orphan'],
    ['orphan.gave-up', 'lh_1', 'orphan'],
  ] as const)('cause %s, lease %s: %s', (cause, leaseId, kind) => {
    expect(removalKind({ cause, leaseId })).toBe(kind)
  })

  it('only an unleased resource is retried every 30 s; others back off from 300 s and never stop', () => {
    for (const failures of [1, 12, 100]) {
      expect(nextTryMs('unleased', failures)).toBe(30_000)
      expect(nextTryMs('leased', failures)).toBe(retryDelayMs(failures))
      expect(nextTryMs('orphan', failures)).toBe(retryDelayMs(failures))
    }
  })

  it('retries are exhausted when the next one would come at or after 15 min', () => {
    const first = 1_000_000
    expect(givesUp(first, first)).toBe(false)
    expect(givesUp(first, first + 869_999)).toBe(false)
    expect(givesUp(first, first + 870_000)).toBe(true)
    expect(givesUp(first, first + 870_001)).toBe(true)
  })

  it('the retry window starts with the first failure or acceptance, whichever was earlier', () => {
    expect(budgetSince({ firstFailedAt: null, acceptedAt: null })).toBeNull()
    expect(budgetSince({ firstFailedAt: 5, acceptedAt: null })).toBe(5)
    expect(budgetSince({ firstFailedAt: null, acceptedAt: 7 })).toBe(7)
    expect(budgetSince({ firstFailedAt: 5, acceptedAt: 7 })).toBe(5)
    expect(budgetSince({ firstFailedAt: 9, acceptedAt: 7 })).toBe(7)
  })

  it('cleanup is promised only in delete mode, for a verified resource that sweeps can list and nothing blocks', () => {
    const promised: unknown[] = []
    for (const mode of ['report', 'delete', 'off'] as const)
      for (const lists of [true, false])
        for (const protectedBy of [null, 'hold hd_1', 'keep'])
          for (const contradiction of [true, false]) {
            const facts = { mode, lists, protectedBy, contradiction }
            if (giveUpCode(facts) === 'terminate.gave-up.cleanup-retries') promised.push(facts)
          }
    expect(promised).toEqual([{ mode: 'delete', lists: true, protectedBy: null, contradiction: false }])
  })

  it('after retries are exhausted, it is checked after a minute, then less often, but at least hourly', () => {
    expect([0, 1, 2, 5, 6, 1000].map(exhaustedCheckMs)).toEqual([60_000, 120_000, 240_000, 1_920_000, 3_600_000, 3_600_000])
  })

  it('a removal with exhausted retries is not gone, and blocks no other', () => {
    expect((['preparing', 'removing', 'verifying', 'gone', 'gave-up'] as const).filter(isOpenRemoval)).toEqual([
      'preparing',
      'removing',
      'verifying',
    ])
  })
})

describe('the delay between verification checks', () => {
  it.each([
    [0, 2],
    [1, 4],
    [2, 8],
    [3, 16],
    [4, 30],
    [5, 30],
    [5000, 30],
  ])('after %d checks: %d s', (polls, seconds) => {
    expect(pollDelayMs(polls)).toBe(seconds * 1000)
  })
})

const resource: Identity = { scope: 'machine:one', location: 'here', kind: 'box', nativeId: 'abc-1', immutableId: 'ns#4026531836' }
const bound: Bound = { resource, ref: 'rabcdefghijk', installation: 'inst0001', attemptToken: 'token-1' }
const fresh = {
  resource: { ...resource },
  tags: { ref: bound.ref, installation: bound.installation, attempt: bound.attemptToken },
}

describe('the fresh read before a destructive call (I6)', () => {
  it('proceeds when identity and tags both match', () => {
    expect(preflight(bound, fresh, true)).toEqual({ kind: 'go' })
  })

  it.each(['scope', 'location', 'kind', 'nativeId', 'immutableId'] as const)(
    'stops when the %s differs, even with all tags copied',
    (fact) => {
      const other = { ...fresh, resource: { ...resource, [fact]: 'other' } }
      expect(sameResource(resource, other.resource)).toBe(false)
      expect(preflight(bound, other, true).kind).toBe('contradiction')
      // The same holds if the provider has no tags left to read, so that only the identity counts.
      expect(preflight(bound, other, false).kind).toBe('contradiction')
    },
  )

  it.each(['ref', 'installation', 'attempt'] as const)('stops when the %s tag is different, truncated or unreadable', (tag) => {
    for (const value of ['other', '', ` ${fresh.tags[tag] as string}`, (fresh.tags[tag] as string).toUpperCase(), null]) {
      const verdict = preflight(bound, { ...fresh, tags: { ...fresh.tags, [tag]: value } }, true)
      expect(verdict).toEqual({ kind: 'contradiction', why: expect.stringContaining(`its ${tag} tag`) })
    }
  })

  it('names every tag that is wrong', () => {
    const verdict = preflight(bound, { ...fresh, tags: { ref: null, installation: null, attempt: null } }, true)
    expect(verdict).toMatchObject({ why: expect.stringContaining('ref, installation, attempt tag') })
  })

  it('proceeds without tags only if the provider has none left to read and the identity matches', () => {
    const untagged = { ...fresh, tags: { ref: null, installation: null, attempt: null } }
    expect(preflight(bound, untagged, false)).toEqual({ kind: 'go' })
    expect(preflight(bound, untagged, true).kind).toBe('contradiction')
  })

  it('proceeds only on an exactly matching read', () => {
    const text = fc.constantFrom<(string | null)[]>(
      'abc-1',
      'machine:one',
      'here',
      'box',
      'ns#4026531836',
      'rabcdefghijk',
      'inst0001',
      'token-1',
      '',
      null,
    )
    const facts = fc.record({
      scope: text,
      location: text,
      kind: text,
      nativeId: text,
      immutableId: text,
      ref: text,
      installation: text,
      attempt: text,
    })
    fc.assert(
      fc.property(facts, ({ ref, installation, attempt, ...identity }) => {
        const read = { resource: identity as Identity, tags: { ref, installation, attempt } }
        expect(preflight(bound, read, true).kind === 'go').toBe(JSON.stringify(read) === JSON.stringify(fresh))
      }),
      { examples: [[{ ...resource, ...fresh.tags }]] },
    )
  })
})

describe('what blocks a removal', () => {
  const target = {
    resourceKeys: [resourceKey('process', 'here', 'abc-1'), resourceKey('process', 'here', 'its-disk')],
    instanceId: 'in_1',
    leaseId: 'lh_0123456789ab',
    project: 'default',
    scope: 'machine:one',
  }
  const hold = (targetType: HoldFacts['targetType'], targetId: string): HoldFacts => ({ id: 'hd_1', targetType, targetId })

  it.each([
    ['resource', 'process/here/abc-1'],
    ['instance', 'in_1'],
    ['lease', 'lh_0123456789ab'],
    ['project', 'default'],
    ['scope', 'machine:one'],
  ] as const)('a hold on its %s, but not one on another', (type, id) => {
    expect(blockedBy(target, [hold(type, id)], [])).toBe('hold hd_1')
    expect(blockedBy(target, [hold(type, `${id}x`)], [])).toBeNull()
  })

  it('a hold applies only to its own target type', () => {
    expect(blockedBy(target, [hold('project', 'in_1'), hold('instance', 'default'), hold('lease', 'machine:one')], [])).toBeNull()
  })

  it('without a lease no hold on a lease applies', () => {
    expect(blockedBy({ ...target, leaseId: null }, [hold('lease', 'null'), hold('lease', '')], [])).toBeNull()
  })

  it('a freeze of everything or of its scope, and not of another scope', () => {
    expect(blockedBy(target, [], ['*'])).toBe('freeze')
    expect(blockedBy(target, [], ['machine:one'])).toBe('freeze of machine:one')
    expect(blockedBy(target, [], ['machine:two'])).toBeNull()
    expect(blockedBy(target, [], [])).toBeNull()
  })

  it('a stop blocks everything or its scope, ahead of any freeze; a fork blocks only what was created before it', () => {
    const stop = { scope: '*', by: 'a stop' }
    expect(blockedBy(target, [hold('instance', 'in_1')], ['*', stop])).toBe('a stop')
    expect(blockedBy(target, [], [{ ...stop, scope: 'machine:one' }])).toBe('a stop')
    expect(blockedBy(target, [], [{ ...stop, scope: 'machine:two' }])).toBeNull()
    const [fork] = forkStop(['k3f9a1bc'], 1000)
    if (!fork) throw new Error('a fork stops what was made before it')
    expect(blockedBy({ ...target, madeAt: 999 }, [], [fork])).toContain('it belongs to installation k3f9a1bc')
    expect(blockedBy({ ...target, madeAt: 1000 }, [], [fork])).toBeNull()
    // The creation time is unknown.
    expect(blockedBy(target, [], [fork])).not.toBeNull()
    expect(forkStop([], 0)).toEqual([])
  })

  it('a block is found among any number of others', () => {
    const others = Array.from({ length: 50 }, (_, i) => hold('instance', `in_${i + 2}`))
    expect(blockedBy(target, [...others, { ...hold('instance', 'in_1'), id: 'hd_9' }], ['elsewhere'])).toBe('hold hd_9')
  })
})

describe('cleanup.state', () => {
  it.each([
    [null, 'none'],
    [{ state: 'preparing', failedAt: null, heldBy: null }, 'preparing'],
    [{ state: 'removing', failedAt: null, heldBy: null }, 'removing'],
    [{ state: 'verifying', failedAt: null, heldBy: null }, 'verifying'],
    [{ state: 'removing', failedAt: 1, heldBy: null }, 'failed'],
    [{ state: 'verifying', failedAt: 1, heldBy: null }, 'verifying'],
    [{ state: 'preparing', failedAt: 1, heldBy: 'freeze' }, 'held'],
    [{ state: 'gone', failedAt: 1, heldBy: 'freeze' }, 'gone'],
    [{ state: 'gave-up', failedAt: 1, heldBy: null }, 'gave-up'],
  ] as const)('%j: %s', (removal, state) => {
    expect(cleanupState(removal)).toBe(state)
  })
})
