import { expect, it } from 'vitest'
import { findingCodes } from '../../src/model/codes.ts'
import { isForgotten } from '../../src/model/host.ts'
import { dispositionOf } from '../../src/model/reports/disposition.ts'
import { parseSweeps } from '../../src/model/settings/declared-sweeps.ts'
import { verdictReasons } from '../../src/model/sweep/verdict-reasons.ts'

const day = 86_400_000
const ofFinding = (code, evidence = {}, mode = 'delete') => dispositionOf({ kind: 'finding', code, evidence, mode, firstSeenAt: 0 })
const protectedBy = (reason, more = {}) => ({ verdict: { reason: `protected.${reason}`, until: null, ...more } })
const orphan = { verdict: { reason: 'orphan.owner-ended' } }

it.each([
  ['orphan', orphan, 'scheduled'],
  ['orphan', { ...orphan, unlisted: 'it has lost its ref' }, 'review'],
  ['orphan', {}, 'review'],
  ['protected', protectedBy('hold'), 'kept'],
  ['protected', protectedBy('keep', { signs: ['keep-label', 'possible-keep-label'] }), 'kept'],
  ['protected', protectedBy('keep', { signs: ['keep-annotation'] }), 'kept'],
  ['protected', protectedBy('keep', { signs: ['possible-keep-label', 'protection'] }), 'kept'],
  ['protected', protectedBy('keep', { signs: ['possible-keep-label'] }), 'review'],
  ['protected', protectedBy('keep', { signs: ['possible-keep-label', 'saved', 'foreign-cascade'] }), 'review'],
  ['protected', protectedBy('keep'), 'review'],
  ['protected', protectedBy('expiry', { until: 30 * day }), 'scheduled'],
  ['protected', protectedBy('expiry', { until: 30 * day + 1 }), 'review'],
  ['protected', protectedBy('expiry'), 'review'],
  ['protected', protectedBy('saved', { signs: ['saved'] }), 'kept'],
  ['protected', protectedBy('saved', { signs: ['saved', 'survived'] }), 'review'],
  ['protected', protectedBy('removal-held'), 'kept'],
  ['protected', protectedBy('removal-held', { guessedLabels: ['keep=yes'] }), 'review'],
  ['protected', protectedBy('labels-unreadable'), 'review'],
  ['protected', protectedBy('member-not-listed'), 'review'],
  ['protected', protectedBy('of-a-later-version'), 'review'],
  ['kept', { signs: ['keep-label'] }, 'kept'],
  ['kept', { signs: ['saved'] }, 'kept'],
  ['kept', { signs: ['foreign-cascade'] }, 'review'],
  ['kept', { signs: ['attached-elsewhere'] }, 'review'],
  ['kept', { signs: ['used-elsewhere', 'saved'] }, 'review'],
  ['kept', { signs: ['used-elsewhere', 'protection'] }, 'kept'],
  ['protected', protectedBy('removal-held', { signs: ['keep-label'] }), 'kept'],
  ['protected', protectedBy('removal-held', { signs: ['survived'] }), 'review'],
  ['kept', { signs: ['survived'] }, 'review'],
  ['kept-overdue', { signs: [] }, 'review'],
  ['removal-stuck', {}, 'review'],
  ['missing', { untagged: ['ip-1'] }, 'review'],
  ['missing', {}, 'scheduled'],
  ['not-seen', {}, 'in-use'],
  ['undeclared', { mode: 'delete', stoppedBy: null }, 'scheduled'],
  ['undeclared', { mode: 'delete', stoppedBy: 'a declared service uses it' }, 'review'],
  ['undeclared', { mode: 'report', stoppedBy: null }, 'review'],
  ['of-a-later-version', {}, 'review'],
])('a %s finding with %j is %s', (code, evidence, disposition) => {
  expect(ofFinding(code, evidence)).toBe(disposition)
})

it.each(['report', 'off'])('an orphan needs review in mode %s', (mode) => {
  expect(ofFinding('orphan', orphan, mode)).toBe('review')
  expect(ofFinding('protected', protectedBy('expiry', { until: day }), mode)).toBe('review')
})

it('asks for a review of no verdict that opens no finding, so that a sweep and the queue agree', () => {
  const reasons = Object.keys(verdictReasons).filter((reason) => !verdictReasons[reason].finding)
  const dispositions = reasons.map((reason) => dispositionOf({ kind: 'group', verdict: { reason }, mode: 'delete', firstSeenAt: 0 }))
  expect(dispositions).not.toContain('review')
})

it('accounts for only four codes without any evidence', () => {
  const accounted = Object.keys(findingCodes).filter((code) => ofFinding(code) !== 'review')
  expect(accounted).toEqual(['backstop-lost', 'prune-unfinished', 'not-seen', 'missing'])
})

it.each([
  [{ expiredAt: day + 1 }, 'in-use'],
  [{}, 'review'],
  [{ isKept: true }, 'kept'],
  [{ deletion: { orderedAt: day - 3_599_999, hasFailed: false } }, 'scheduled'],
  [{ deletion: { orderedAt: day - 3_600_000, hasFailed: false } }, 'review'],
  [{ deletion: { orderedAt: day, hasFailed: true } }, 'review'],
  [{ deletion: { orderedAt: 0, hasFailed: true }, isKept: true }, 'kept'],
])('a direct machine with %j is %s', (facts, disposition) => {
  expect(dispositionOf({ kind: 'direct', isKept: false, expiredAt: day, deletion: null, now: day, ...facts })).toBe(disposition)
})

it.each([
  [{}, true],
  [{ releasableAt: day + 1 }, false],
  [{ idleSince: day + 1 }, false],
  [{ idleSince: null }, false],
  [{ lastAttemptEndedAt: day + 1 }, false],
  [{ hasOpenAttempt: true }, false],
])('a host with %j counts as forgotten on its fourth day: %s', (facts, expected) => {
  expect(isForgotten({ releasableAt: day, idleSince: 0, hasOpenAttempt: false, lastAttemptEndedAt: null, ...facts }, 4 * day)).toBe(
    expected,
  )
})

const policy = (policyLabels) => parseSweeps(JSON.stringify({ policyLabels })).policyLabels

it('sweeps.policyLabels takes exact pairs', () => {
  expect(policy(['autoShutdown=false', 'ops:retention=', 'a=b=c'])).toEqual(['autoShutdown=false', 'ops:retention=', 'a=b=c'])
})

it.each([
  'keep=true',
  'Keep=yes',
  'DoNotDelete=true',
  'team/do-not-delete=false',
  'keep-from-leasehold=saved',
  'expires_at=1',
  'leasehold_ref=x',
])('sweeps.policyLabels refuses %s', (pair) => expect(() => policy([pair])).toThrow(/cannot list/))

it.each([['autoShutdown'], ['=false'], [7], 'a=b', { a: 'b' }].map((value) => [value]))('sweeps.policyLabels refuses %j', (value) => {
  expect(() => policy(value)).toThrow(/a list of KEY=VALUE pairs/)
})
