/** The decisions that follow from the keep rule, and those that feed it. */
import { expect, it } from 'vitest'
import {
  hasMoved,
  isLaterThanRecorded,
  listedSigns,
  nextLookAt,
  postponesBackstop,
  restartedDeadline,
  restoredDeadline,
  retryLookAt,
} from '../../../src/model/keeping/backstop.ts'
import { explicitKeepLabel, explicitKeepPattern } from '../../../src/model/keeping/explicit-label.ts'
import { isLaunchedWith, wasInCascade } from '../../../src/model/keeping/launch.ts'
import { nextPowerHistory, possibleSurvivors, requestedOf } from '../../../src/model/keeping/record.ts'
import { decideReopen } from '../../../src/model/keeping/reopen.ts'
import { whyNotReusable } from '../../../src/model/keeping/reuse.ts'
import { effects, signsWith } from '../../../src/model/keeping/signs.ts'
import { isUnderReview, leavesMachine } from '../../../src/model/removal/backstop.ts'
import { isHeldOrFrozen } from '../../../src/model/removal/blocks.ts'
import { address, disk, factsOf, keep, machine, now, recorded } from './build.ts'

const stopped = [machine({ power: 'stopped' }), disk()]

it('postpones a backstop for a sign on the group, a review and a stopped orphan', () => {
  const postpones = (signs, more = {}) =>
    postponesBackstop(signs, { members: [machine()], standing: 'orphan', isUnderReview: false, ...more })
  const others = Object.keys(effects)
    .map((code) => ({ code }))
    .filter((sign) => !postpones([sign]))
  expect([others.length, signsWith(others, 'member').length, signsWith(others, 'doubt').length]).toEqual([8, 2, 6])
  expect([{ isUnderReview: true }, { members: stopped }, { members: stopped, standing: 'own' }].map((more) => postpones([], more))).toEqual(
    [true, true, false],
  )
  const removals = [{ phase: 'review' }, { phase: 'unreadable' }, { refusal: 'blocked' }, { awaitsProvider: true }, { refusal: 'denied' }]
  expect(removals.map((one) => isUnderReview({ awaitsProvider: false, ...one }))).toEqual([true, true, true, true, false])
  const steps = [
    { kind: 'review' },
    { kind: 'wait', reason: 'blocked' },
    { kind: 'wait', reason: 'failed', refusal: 'blocked' },
    { kind: 'wait', reason: 'failed' },
  ]
  expect(steps.map(leavesMachine)).toEqual([true, true, true, false])
})

it('counts a hold or freeze only where it applies', () => {
  const target = { resourceKeys: [], leaseId: 'lh', scope: 'a' }
  expect(['*', 'a', 'b'].map((scope) => isHeldOrFrozen(target, [], [scope]))).toEqual([true, true, false])
  expect(isHeldOrFrozen(target, [{ targetType: 'lease', targetId: 'lh' }], [])).toBe(true)
})

it('looks before a backstop is due, and never restores one to the next minutes', () => {
  expect([1_000_000, 150_000, -599_999, -600_000].map((left) => nextLookAt(now + left, now) - now)).toEqual([
    850_000, 60_000, 60_000, 3_600_000,
  ])
  expect([3_200_000, 64_000, 1, 0].map((left) => retryLookAt(now + left, now) - now)).toEqual([30_000, 2000, 1000, 30_000])
  expect([300_001, 300_000, -1].map((left) => restoredDeadline(now + left, now) - now)).toEqual([300_001, 3_600_000, 3_600_000])
  expect([undefined, now, now + 1].map((after) => hasMoved({ before: now, after, wanted: now + 86_400_000 }))).toEqual([false, false, true])
  expect([undefined, now + 150_000, now + 150_001].map((at) => isLaterThanRecorded(at, now))).toEqual([false, false, true])
  expect([undefined, now + 150_000, now + 150_001].map((at) => restartedDeadline(now, at) - now)).toEqual([0, 0, 150_001])
})

it('tells the signs of a listing apart', () => {
  const hashes = [{}, keep, { protection: 'on' }].map((more) => listedSigns(machine(more), factsOf([]), now))
  expect([hashes[0], new Set(hashes).size]).toEqual([null, 3])
})

it('wipes only an unchanged box', () => {
  for (const members of [stopped, [machine(keep)], [machine({ leavesBehind: ['x'] })]])
    expect(whyNotReusable(factsOf(members))).toMatch(/\w/)
  expect(whyNotReusable(factsOf([machine(), disk()], { block: 'hold' }))).toBeNull()
})

it.each(['DoNotDelete', 'team/dont_delete', 'keep-from-leasehold', 'DoNotDeleteUntil'])(
  'the coordinator and the guest agree on %s',
  (key) => {
    const keeps = key !== 'DoNotDeleteUntil'
    expect([explicitKeepLabel({ [key]: '' }) === key, new RegExp(explicitKeepPattern, 'i').test(`${key}=`)]).toEqual([keeps, keeps])
  },
)

it('records a label that both the backend and the lease ask for once', () => {
  const facts = { labels: keep.labels, config: { tags: { donotdelete: 'true' } }, hasFixedLabels: false, cascadeKinds: ['disk'] }
  expect(requestedOf(facts)).toEqual({ keepLabels: ['donotdelete'], cascadeKinds: ['disk'] })
})

it('remembers what may have been saved or restarted', () => {
  expect([nextPowerHistory(null, 'stopped'), nextPowerHistory('stopped', undefined), nextPowerHistory(null, 'running')]).toEqual([
    'stopped',
    'stopped',
    null,
  ])
  const records = [recorded(), recorded({ cascade: false, isSaved: true }), recorded({ cascade: false }), recorded(address())]
  expect(records.map((more) => possibleSurvivors(factsOf([], more)))).toEqual([['d'], ['d'], [], []])
  const bound = disk({ outlivesMachine: false })
  expect(
    [
      [disk(), false],
      [bound, true],
      [bound, false],
      [address(), true],
    ].map(([one, hasMachine]) => wasInCascade(one, ['disk'], hasMachine)),
  ).toEqual([true, true, false, false])
})

it.each([
  [{}, {}, [], true],
  [{ takesAlong: [], leavesBehind: ['d'] }, {}, [], true],
  [{ takesAlong: [], leavesBehind: ['x'] }, {}, [], false],
  [{}, {}, [{ ...address(), cascade: true }, ...recorded().companions], false],
  [{}, { attachedAt: now - 30_001 }, [], false],
])(
  'a disk belongs to the launch only if it was attached then, and no other is recorded (case %#)',
  (ofMachine, ofDisk, companions, belongs) => {
    expect(isLaunchedWith(machine({ launchedAt: now, ...ofMachine }), disk({ attachedAt: now, ...ofDisk }), companions, 'later')).toBe(
      belongs,
    )
  },
)

it('reopens only a kept box', () => {
  const facts = { block: null, hasSign: true, caller: 'owner', allowsRetain: true }
  const changes = [
    {},
    { hasSign: false },
    { block: 'hold' },
    { block: 'hold', hasSign: false, caller: 'operator' },
    { caller: 'lease-token' },
  ]
  expect(changes.map((more) => decideReopen({ ...facts, ...more }))).toEqual([
    'reopen',
    'not-kept',
    'needs-operator',
    'reopen',
    'needs-owner',
  ])
})
