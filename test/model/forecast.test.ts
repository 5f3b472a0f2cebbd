import { describe, expect, it } from 'vitest'
import { directOutlook } from '../../src/model/explain/direct-outlook.ts'
import { fleetCauses } from '../../src/model/explain/fleet-outlook.ts'
import { enders, forecastOf } from '../../src/model/explain/forecast.ts'
import { forecastText } from '../../src/model/explain/forecast-text.ts'
import { decideFleet } from '../../src/model/fleet/index.ts'
import { approvalOutlook, undecided, verdictOutlook } from '../../src/model/explain/sweep-outlook.ts'

const [now, minute, hour] = [Date.UTC(2026, 5, 1, 12), 60_000, 3_600_000]
const endsOf = (outlook) => forecastOf(outlook).ends.map(({ condition, earliest }) => [condition, earliest && (earliest - now) / minute])
const backstop = { at: now + 8 * hour, onlyStops: false, moves: true, isPostponed: false }

describe('a forecast', () => {
  const orphan = { ...undecided({ mode: 'delete', graceMs: minute, now }), backstop }

  it('promises no postponement of a machine that is not identified yet', () => {
    const blocks = [{ kind: 'freeze', what: 'a freeze', until: null }]
    const { ends, notes } = forecastOf({ blocks, backstop: { ...backstop, isUnidentified: true }, next: [] })
    expect(ends).toMatchObject([{ condition: 'still-running', earliest: backstop.at, latest: null }])
    expect(notes).toEqual([expect.stringContaining('identified the machine')])
  })

  it('leads with a sweep that may come before the backstop', () => {
    expect(endsOf(orphan)).toEqual([
      ['found-orphaned', 1],
      ['still-running', 480],
    ])
    expect(forecastText(forecastOf(orphan), now)[0]).toMatch(/^May be deleted at \S+12:01:00.000Z at the earliest/)
  })

  it.each([
    [
      'a lasting hold',
      null,
      true,
      [
        ['found-orphaned', null],
        ['coordinator-down', 480],
      ],
    ],
    [
      'a hold that cannot move the backstop',
      null,
      false,
      [
        ['still-running', 480],
        ['found-orphaned', null],
      ],
    ],
    [
      'an hour of hold',
      now + hour,
      true,
      [
        ['found-orphaned', 60],
        ['block-ended', 480],
        ['coordinator-down', 480],
      ],
    ],
  ])('applies %s', (_, until, moves, ends) => {
    expect(endsOf({ ...orphan, backstop: { ...backstop, moves }, blocks: [{ kind: 'hold', what: 'hold', until }] })).toEqual(ends)
  })

  it.each([
    ['well after the hold', 90, 1440, 90],
    ['during the hold', 30, 1440, 120],
    ['just after the hold', 62, 1440, 120],
    ['just after the hold, and not postponed yet', 62, 62, 62],
  ])('restores a backstop that was due %s', (_, original, current, restored) => {
    const timer = { ...backstop, at: now + current * minute, originalAt: now + original * minute }
    const blocks = [{ kind: 'hold', what: 'hold', until: now + hour }]
    expect(endsOf({ ...orphan, backstop: timer, blocks })[1]).toEqual(['block-ended', restored])
  })

  it('requires approval for a running machine too', () => {
    const text = forecastText(forecastOf({ ...approvalOutlook('pl_1', now), backstop }), now)
    expect(text[1]).toMatch(/^Apart from its backstop, it will be deleted only after plan/)
  })

  it.each([
    [{ kind: 'wait', limit: 'sweep', id: '' }, 'or keep the resource'],
    [null, 'keep the resource; otherwise no action is needed'],
  ])('says that no action is needed only if no approval is (plan: %j)', (plan, text) => {
    const input = { mode: 'delete', graceMs: minute, now, target: 'm', verdict: { kind: 'orphan' }, quarantine: null, plan }
    expect(verdictOutlook(input, [], []).next.find(({ holds }) => holds).text).toBe(text)
  })
})

it('gives the time at which a pool deletes the older of two returned boxes', () => {
  const fleet = { size: 1, ttlSeconds: 600, changedAt: now - hour, paused: false, heldAt: null, retriedAt: null, deleted: false }
  const idle = { state: 'idle', taken: false, wiping: false, aside: false, served: 1, changedAt: now, checkedAt: now, deadAt: now + hour }
  const boxes = ['old', 'new'].map((id, at) => ({ ...idle, id, createdAt: now - hour + at }))
  expect([...fleetCauses(fleet, boxes, true, now)]).toMatchObject([['old', { condition: 'fleet-surplus', dueAt: now + 10 * minute }]])
  expect(fleetCauses({ ...fleet, size: 2 }, boxes, true, now).size).toBe(0)
  const outdated = [{ ...boxes[0], replace: 'fleet-outdated' }, boxes[1]]
  expect([...fleetCauses({ ...fleet, size: 2 }, outdated, true, now)]).toEqual([
    ['old', { condition: 'fleet-outdated', dueAt: now, latest: null }],
  ])
  const paused = { ...fleet, size: 2, paused: true }
  expect(fleetCauses(paused, outdated, true, now).get('old').blockedBy).toMatchObject([{ kind: 'pause' }])
  const booting = { ...boxes[1], id: 'booting', state: 'provisioning' }
  expect(fleetCauses(paused, [...outdated, booting], true, now).get('old').blockedBy).toBeUndefined()
})

describe('without a coordinator', () => {
  const claim = { leaseID: 'lh_000000000001', slug: 'dev', provider: 'docker', cloudID: 'c', labels: { state: 'ready' } }
  const ask = ({ labels = {}, guard = { kind: 'armed' }, ...rest }) => {
    const all = {
      leasehold: 'true',
      created_by: 'leasehold',
      leasehold_door: 'direct',
      lease: claim.leaseID,
      slug: 'dev',
      provider: 'docker',
      state: 'ready',
      expires_at: String(now / 1000 + 600),
      ...labels,
    }
    const facts = {
      claim,
      removal: 'none',
      keepsFiles: true,
      nowMs: now,
      backstop: 'stops',
      ttlEndsAt: now + hour,
      autoCleanupAt: now + 2 * hour,
    }
    return endsOf(directOutlook({ ...facts, reasons: [], sight: { kind: 'present', labels: all, guard }, ...rest })).map(
      ([one, at]) => `${one} ${Math.floor(at)}`,
    )
  }

  const attached = { labels: { state: 'running' }, liveRun: true }

  it.each([
    ['an idle box', {}, ['box-expired 10', 'cleanup-run 10', 'next-box 120']],
    ['a running command', { labels: { state: 'running' } }, ['box-expired 730', 'cleanup-run 730', 'next-box 730']],
    ['an attached command', attached, ['still-attached 60', 'cleanup-run 60', 'next-box 120']],
    ['an attached command on a cloud', { ...attached, keepsFiles: false }, ['still-attached 60']],
    ['an attached command under a hold', { ...attached, isBlocked: true }, ['box-expired 730', 'cleanup-run 730', 'next-box 730']],
    ['an unarmed guard', { guard: { kind: 'unarmed', why: 'paused' } }, ['cleanup-run 10']],
    ['a watched machine', { keepsFiles: false, hasWatcher: true, guard: null }, ['cleanup-run 10', 'watcher-lives 120']],
    ['no automatic cleanup', { autoCleanupAt: null }, ['box-expired 10', 'cleanup-run 10']],
    [
      'unsaved results',
      { reasons: [{ reason: 'unsaved_results', until: now + 168 * hour }] },
      ['box-expired 10', 'cleanup-run 10080', 'next-box 10080'],
    ],
    ['a kept box', { labels: { keep: 'true' }, isKept: true }, []],
  ])('foresees %s', (_, facts, ends) => expect(ask(facts)).toEqual(ends))
})

it('gives one line to the cleanups behind one hold', () => {
  const causes = ['cleanup-run', 'next-box'].map((condition) => ({ condition, dueAt: 1000 }))
  const forecast = forecastOf({ causes, blocks: [{ kind: 'hold', what: 'a hold', until: 9000 }], next: [] })
  expect(forecastText(forecast, 0)).toEqual([expect.stringMatching(/when the hold expires.*automatic cleanup/)])
})

it.each([
  ['next-box', 'Before that'],
  ['watcher-lives', 'Otherwise'],
])('introduces a typed cleanup after %s with "%s"', (automatic, leadIn) => {
  const causes = ['cleanup-run', automatic].map((condition) => ({ condition, dueAt: 1000 }))
  expect(forecastText(forecastOf({ causes, next: [] }), 0)[1]).toContain(leadIn)
})

it('does not threaten a missing machine with its backstop, which stays in the JSON', () => {
  const backstop = { at: 9000, onlyStops: false, moves: true, isPostponed: false }
  const forecast = forecastOf({ causes: [{ condition: 'machine-missing', dueAt: 0 }], backstop, next: [] })
  expect([forecast.ends.length, forecastText(forecast, 0)]).toEqual([2, [expect.stringContaining('probably gone')]])
})

it.each(Object.keys(enders))('names the event that %s depends on, wherever it says "may"', (condition) => {
  for (const dueAt of [now - minute, now + minute])
    for (const more of [{}, { latest: dueAt + minute }, { dependsOn: 'another box returns' }]) {
      const [line = ''] = forecastText(forecastOf({ causes: [{ condition, dueAt, ...more }], next: [] }), now)
      if (/\bmay\b/i.test(line)) expect(line).toMatch(/\b(?:if|once) \w/)
    }
})

describe('a pool with one box too many', () => {
  const fleet = { size: 1, ttlSeconds: 600, changedAt: now - hour, paused: false, heldAt: null, retriedAt: null, deleted: false }
  const idle = { state: 'idle', taken: false, wiping: false, aside: false, served: 1, checkedAt: now, deadAt: now + hour }
  const older = { ...idle, id: 'older', createdAt: now - hour, changedAt: now }
  const longerIdle = { ...idle, id: 'longer idle', createdAt: now - 2 * minute, changedAt: now - 5000 }

  it('names the one box that is deleted, however late the pool decides', () => {
    const boxes = [older, longerIdle]
    expect([...fleetCauses(fleet, boxes, true, now)]).toMatchObject([['longer idle', { latest: expect.any(Number), dependsOn: undefined }]])
    for (const lateMs of [-5000, 0, minute])
      expect(decideFleet(fleet, boxes, now + 10 * minute + lateMs).remove).toMatchObject([{ id: 'longer idle' }])
  })

  it('says that the surplus depends on a leased box, if it does', () => {
    const cause = fleetCauses(fleet, [{ ...older, state: 'busy', taken: true }, longerIdle], true, now).get('longer idle')
    expect(forecastText(forecastOf({ causes: [cause], next: [] }), now)[0]).toMatch(/^May be deleted .* if another box joins or returns/)
  })
})
