/** How a sweep treats signed tags, resources from before a fork, and signs that the ledger was rewound. */
import { describe, expect, it } from 'vitest'
import type { MacVerdict } from '../../../src/model/labels/mac.ts'
import { rewindOf, type OwnIdentity } from '../../../src/model/sweep/own-identity.ts'
import { isPlainlyTracked } from '../../../src/model/sweep/plainly-tracked.ts'
import { reasonOf, type VerdictReason } from '../../../src/model/sweep/verdict-reasons.ts'
import {
  attempt,
  ended,
  evidence,
  groupOf,
  hour,
  internal,
  ledger,
  machine,
  ours,
  own,
  policy,
  T,
  unbound,
  verdictOn,
  type Situation,
} from './build.ts'

/** Every signed tag verifies to this result, whatever its value. */
const proving = (verdict: MacVerdict, more: Partial<OwnIdentity> = {}): { own: OwnIdentity } => ({
  own: { ...own, verifyMac: ({ mac }) => (mac === null ? { kind: 'none' } : verdict), ...more },
})
const valid = proving({ kind: 'valid', epoch: own.epoch })
const tagged = (mac: string | null, patch: Parameters<typeof machine>[0] = {}) => machine({ ...patch, tags: { ...patch.tags, mac } })
const reason = (situation: Situation): VerdictReason => verdictOn(situation).reason
/** Created with the machine, without an immutable attribute of its own. */
const disk = (patch: Parameters<typeof machine>[0] = {}) => internal('disk', patch)
const orphaned = evidence({ instance: ended(), attempts: [attempt({ macKey: 'a1b2c3' })] })

describe('a ref that this database never issued, under this installation’s id', () => {
  const bare = { fixedAttemptToken: null }
  const since = { macSince: T - 2 * hour }
  it.each<[string, Situation, VerdictReason]>([
    ['a valid signed tag verifies the installation', { listed: [tagged('x', bare)], policy: valid }, 'contradiction.unknown-ref-of-ours'],
    [
      'also without the installation tag',
      { listed: [tagged('x', { ...bare, tags: { installation: null } })], policy: valid },
      'contradiction.unknown-ref-of-ours',
    ],
    ['a wrong signed tag is reported', { listed: [tagged('x')], policy: proving({ kind: 'wrong' }) }, 'contradiction.wrong-mac'],
    [
      'with an unknown key, the immutable token decides',
      { listed: [tagged('x')], policy: proving({ kind: 'unknown-key', keyId: 'k' }) },
      'contradiction.unknown-ref-of-ours',
    ],
    [
      'with an unknown key and no immutable token, it is reported',
      { listed: [tagged('x', bare)], policy: proving({ kind: 'unknown-key', keyId: 'k' }) },
      'contradiction.wrong-mac',
    ],
    ['no signed tag, and no room for one: the immutable token decides', { listed: [machine()] }, 'contradiction.unknown-ref-of-ours'],
    [
      'no signed tag, and created before there were keys: the immutable token decides',
      { listed: [machine({ createdAt: T - 3 * hour })], policy: proving({ kind: 'wrong' }, since) },
      'contradiction.unknown-ref-of-ours',
    ],
    [
      'no signed tag, and an unknown creation time: the immutable token decides',
      { listed: [machine({ createdAt: null })], policy: proving({ kind: 'wrong' }, since) },
      'contradiction.unknown-ref-of-ours',
    ],
    ['no signed tag although one is expected', { listed: [machine()], policy: proving({ kind: 'wrong' }, since) }, 'contradiction.no-mac'],
    ['only the tags: ignored', { listed: [machine(bare)], policy: proving({ kind: 'wrong' }, since) }, 'foreign.unknown-ref'],
  ])('%s', (_, situation, expected) => {
    expect(reason({ ...situation, known: null })).toBe(expected)
    expect(reasonOf(expected).finding).toBe(expected !== 'foreign.unknown-ref')
  })
})

describe('an orphan’s signed tag (I6)', () => {
  it('a valid one allows the deletion', () => {
    expect(reason({ known: orphaned, listed: [tagged('x')], policy: valid })).toBe('orphan.owner-ended')
  })

  it.each<[string, Situation, VerdictReason]>([
    ['a wrong one', { listed: [tagged('x')], policy: proving({ kind: 'wrong' }) }, 'contradiction.wrong-mac'],
    ['one with an unknown key', { listed: [tagged('x')], policy: proving({ kind: 'unknown-key', keyId: 'k' }) }, 'contradiction.wrong-mac'],
    ['none where one was written', { listed: [machine()], policy: valid }, 'contradiction.no-mac'],
    ['a disk beside it that has none', { listed: [tagged('x'), disk()], policy: valid }, 'contradiction.no-mac'],
    [
      'a disk beside it with a wrong one',
      { listed: [machine(), disk({ tags: { mac: 'x' } })], policy: proving({ kind: 'wrong' }) },
      'contradiction.no-mac',
    ],
  ])('%s is a contradiction, and never deleted', (_, situation, expected) => {
    expect(reason({ ...situation, known: orphaned })).toBe(expected)
  })

  it('is no contradiction if none was written, or if the disk has it too (negative twins)', () => {
    expect(reason({ known: evidence({ instance: ended() }), listed: [machine()], policy: valid })).toBe('orphan.owner-ended')
    expect(reason({ known: orphaned, listed: [tagged('x'), disk({ tags: { mac: 'x' } })], policy: valid })).toBe('orphan.owner-ended')
  })

  it('is required however the attempt is identified', () => {
    const known = evidence({ instance: ended(), attempts: [unbound({ macKey: 'a1b2c3' })] })
    expect(reason({ known, listed: [machine()], policy: valid })).toBe('contradiction.no-mac')
    expect(reason({ known, listed: [tagged('x')], policy: proving({ kind: 'wrong' }) })).toBe('contradiction.wrong-mac')
    expect(reason({ known, listed: [tagged('x')], policy: valid })).toBe('orphan.owner-ended')
  })
})

describe('an epoch newer than any that this database issued', () => {
  const newer = proving({ kind: 'valid', epoch: own.epoch + 1 })
  it('under a valid signed tag is a contradiction, even for a resource in use', () => {
    for (const known of [evidence(), orphaned])
      expect(reason({ known, listed: [tagged('x')], policy: newer })).toBe('contradiction.newer-epoch')
    expect(reason({ listed: [tagged('x')], policy: valid })).toBe('tracked.bound')
  })

  it('keeps a resource off the plainly tracked fast path, and is then verified', () => {
    const claims = (epoch: number) => tagged(`1-a1b2c3-${epoch}-${'0'.repeat(40)}`)
    expect(isPlainlyTracked(claims(own.epoch), evidence(), policy)).toBe(true)
    expect(isPlainlyTracked(claims(own.epoch + 1), evidence(), policy)).toBe(false)
    expect(reason({ listed: [claims(own.epoch + 1)], policy: proving({ kind: 'wrong' }) })).toBe('tracked.bound')
  })
})

describe('after a fork', () => {
  const forked = { own: { ...own, former: ['oldinst1'], heldSince: T - hour / 2 } }
  it('a resource with a former id, or a ref issued earlier, belongs to that installation regardless of other evidence', () => {
    const former = machine({ tags: { installation: 'oldinst1' } })
    for (const known of [null, evidence(), orphaned])
      expect(reason({ known, listed: [former], policy: forked })).toBe('foreign.former-installation')
    for (const installation of [ours, null])
      expect(reason({ known: orphaned, listed: [machine({ tags: { installation } })], policy: forked })).toBe('foreign.former-installation')
    expect(reasonOf('foreign.former-installation')).toMatchObject({ settled: true, finding: false })
  })

  it('a ref issued since is classified as usual (negative twin)', () => {
    const since = evidence({ instance: ended(), ledger: ledger({ issuedAt: T - hour / 4 }) })
    expect(reason({ known: since, policy: forked })).toBe('orphan.owner-ended')
  })
})

describe('a sign that the ledger was rewound', () => {
  const group = groupOf(machine({ createdAt: T - hour }))
  const unknown = 'contradiction.unknown-ref-of-ours'
  const sees = (more: Partial<OwnIdentity>, seen = group, why: VerdictReason = unknown) => rewindOf(why, seen, { ...own, ...more }) !== null

  it('is only a verifiably managed resource that the ledger lacks', () => {
    expect([sees({}), sees({}, group, 'contradiction.newer-epoch')]).toEqual([true, true])
    for (const other of ['contradiction.wrong-mac', 'contradiction.no-mac', 'foreign.unknown-ref', 'orphan.owner-ended'] as const)
      expect(sees({}, group, other)).toBe(false)
  })

  it('an adoption acknowledges resources created before it, and none that appear later', () => {
    expect(sees({ adoptedAt: T })).toBe(false)
    expect(sees({ adoptedAt: T - 2 * hour })).toBe(true)
    const undated = groupOf(machine({ createdAt: null }))
    expect(sees({ adoptedAt: T }, undated)).toBe(false)
    // The creation time is unknown, but the epoch in its tag is after the adoption.
    const verifyMac = (): MacVerdict => ({ kind: 'valid', epoch: own.epoch + 1 })
    expect(sees({ adoptedAt: T, verifyMac }, undated)).toBe(true)
  })
})
