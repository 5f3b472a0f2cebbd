import { describe, expect, it } from 'vitest'
import { findingCodes, type FindingCode } from '../../src/model/codes.ts'
import { reviewCodes, reviewCommand, waitsForOperator, type ReviewFacts } from '../../src/model/reports/review.ts'

const facts: ReviewFacts = {
  id: 'fd_1',
  code: 'contradiction',
  project: 'default',
  target: { id: 'lh_1', name: 'ci' },
  reason: null,
  mode: 'delete',
  plan: null,
  removal: null,
}

describe('waitsForOperator', () => {
  it.each<[Partial<ReviewFacts>, untagged: number, waits: boolean]>([
    [{ code: 'contradiction' }, 0, true],
    [{ code: 'not-seen' }, 0, false],
    [{ code: 'orphan', mode: 'report' }, 0, true],
    [{ code: 'orphan', mode: 'delete' }, 0, false],
    [{ code: 'protected', reason: 'protected.attached-outside' }, 0, true],
    [{ code: 'protected', reason: 'protected.hold' }, 0, false],
    [{ code: 'missing' }, 1, true],
    [{ code: 'missing' }, 0, false],
  ])('%j with %i untagged leftovers: %s', (given, untagged, waits) => {
    expect(waitsForOperator({ ...facts, ...given }, untagged)).toBe(waits)
  })

  it('accepts exactly the codes that the queue reads', () => {
    const codes = Object.keys(findingCodes) as FindingCode[]
    const accepted = codes.filter((code) => waitsForOperator({ code, reason: 'protected.report-only', mode: 'report' }, 1))
    expect(new Set(accepted)).toEqual(new Set(reviewCodes))
  })
})

it.each<[Partial<ReviewFacts>, string]>([
  [{}, 'leasehold findings dismiss fd_1 --reason TEXT'],
  [{ code: 'elsewhere' }, 'leasehold admin installation adopt --original-is-stopped --reason TEXT'],
  [{ code: 'rewound' }, 'leasehold admin installation adopt --original-is-stopped --reason TEXT'],
  [{ code: 'retained-overdue' }, 'leasehold stop lh_1'],
  [{ code: 'fleet-held' }, 'leasehold fleet scale ci --resume'],
  [{ code: 'counts-implausible', project: 'web' }, 'leasehold sweep --override ci --project web --reason TEXT'],
  [{ code: 'orphan' }, 'leasehold explain fd_1'],
  [{ code: 'plan-waiting', plan: 'pl_0123456789abcdef' }, 'leasehold plans approve pl_0123456789ab --reason TEXT'],
  [{ removal: { id: 'rm_1', fingerprint: null } }, 'leasehold admin removals close rm_1 --reason TEXT'],
  [
    { removal: { id: 'rm_1', fingerprint: '0123456789abcdef' } },
    'leasehold admin removals acknowledge rm_1 --fingerprint 0123456789ab --reason TEXT',
  ],
])('the command for %j is %s', (given, command) => {
  expect(reviewCommand({ ...facts, ...given })).toBe(command)
})
