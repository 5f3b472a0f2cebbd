import fc from 'fast-check'
import { expect, it } from 'vitest'
import { automaticAt, dueAt } from '../../src/model/direct/auto-cleanup.ts'
import { isFirstReport, laterHolds, shortWaitWarnings, waitNotes, waitsOf } from '../../src/model/direct/wait.ts'
import { listStays } from '../../src/model/lease/stay.ts'
import { treeName } from '../../src/model/lease/tree-name.ts'

const hour = 3_600_000
const day = 24 * hour
const week = 7 * day
const tree = treeName('place', {})
const [unset, off] = [{ kind: 'default' }, { kind: 'off' }]
const timed = (ms) => ({ kind: 'timed', ms })

/** @param settings those of the commands that asked for the box, in order */
const deadlines = ({ stored = {}, settings = [unset], reuse, expiredAt = 0, graceMs, holdEndsAt, replacedAt, reportedAt, ...results }) => {
  const labels = { state: 'ready', ...stored, replacedAt: replacedAt?.toString(), reportedAt: reportedAt?.toString() }
  for (const setting of settings) Object.assign(labels, waitNotes(labels, setting, { reuse }), { autoCleanup: 'true' })
  const waits = waitsOf(labels, { expiredAt, reuse, graceMs })
  const stays = listStays({ use: 'none', detached: 'none', unsavedAt: [], ...results, waits: waits && { ...waits, holdEndsAt } })
  const facts = { claim: { labels, provider: 'docker' }, expiredAt, isBeingDeleted: false, stays }
  return { automatic: automaticAt(facts), overdue: dueAt(facts, 'automatic'), typed: dueAt(facts, 'cleanup') }
}

it.each([
  ['a plain box', {}, hour],
  ['a named box', { reuse: 'dev' }, hour],
  ["a work tree's box", { reuse: tree }, week],
  ['a shorter setting', { reuse: tree, settings: [timed(day)] }, day],
  ['a setting that was removed', { reuse: tree, settings: [timed(day), unset] }, week],
  ['a setting that was added', { reuse: tree, settings: [unset, timed(day)] }, week],
  ['off', { settings: [off, unset] }, null],
  ['an adopted box', { settings: [] }, null],
  ['results from before the expiry', { settings: [timed(1000)], unsavedAt: [-hour] }, week],
  ['a later failure to save', { unsavedAt: [-hour, day] }, day + week],
  ['results with a longer setting', { settings: [timed(2 * week)], unsavedAt: [day] }, day + 2 * week],
  ['reported results', { unsavedAt: [0], reportedAt: 8 * day }, 8 * day + week],
  ['detached output', { detached: 'read' }, week],
  ['a replaced box', { replacedAt: day }, day + hour],
  ["a work tree's replaced box", { reuse: tree, replacedAt: 9 * day }, 9 * day + week],
  ['a box after its hold', { holdEndsAt: 2 * day }, 2 * day + week],
])('the deadline for %s', (_name, box, expected) => expect(deadlines(box).automatic).toBe(expected))

it.each([
  ['removed after the expiry', {}, [{ removedAt: 150 }], [150]],
  ['removed at the expiry', {}, [{ removedAt: 100 }], [100]],
  ['removed before the expiry', {}, [{ removedAt: 99, untilAt: 150 }], []],
  ['removed between the replacement and the expiry', { replacedAt: '50' }, [{ removedAt: 99 }], [99]],
  ['that ran out before the expiry and was removed later', {}, [{ untilAt: 99, removedAt: 150 }], []],
  ['that will run out', {}, [{ untilAt: 300 }], [300]],
  ['without an end', {}, [{}], [200]],
  ['among others', {}, [{ removedAt: 150 }, { untilAt: 300 }, {}], [300, 200, 150]],
])('the end of a hold %s', (_name, notes, times, expected) => {
  const holds = times.map((one) => ({ untilAt: null, removedAt: null, ...one }))
  expect(laterHolds(notes, holds, { expiredAt: 100, nowMs: 200 }).map(({ endsAt }) => endsAt)).toEqual(expected)
})

it('counts only the first report after each expiry', () => {
  const counts = (reportedAt, now) => isFirstReport({ autoCleanup: 'true', reportedAt }, 100, now)
  expect([counts(undefined, 99), counts(undefined, 200), counts('50', 200), counts('150', 200)]).toEqual([false, true, true, false])
})

it("warns only of a setting that shortens a work tree's week", () => {
  expect([timed(day), timed(week), off, unset].map((setting) => shortWaitWarnings(setting, { reuse: tree }).length)).toEqual([1, 0, 0, 0])
  expect(shortWaitWarnings(timed(day), { reuse: 'dev' })).toEqual([])
})

/** What version 0.6 stored. Only a work tree's Docker box `wakes`. */
const notesIn06 = (before, settings, wakes) => {
  const notes = { ...before }
  for (const { kind, ms } of settings) {
    const earlierMs = Number(notes.waitMs ?? (notes.autoCleanup ? hour : 0))
    notes.waitMs = String(Math.max(earlierMs, { default: hour, off: Infinity, timed: ms }[kind]))
    notes.autoCleanup = 'true'
    if (wakes && kind === 'default') notes.wakeMs = String(week)
  }
  return notes
}

const deadlinesIn06 = (notes, wakes, { expiredAt, graceMs, replacedAt = -Infinity, holdEndsAt = -Infinity, unsavedAt, detached }) => {
  if (!notes.autoCleanup) return { automatic: null, overdue: expiredAt, typed: expiredAt }
  const waitMs = Math.max(graceMs, Number(notes.waitMs ?? hour))
  const isOff = waitMs === Infinity
  const waits = isOff ? [expiredAt + (wakes ? week : 0)] : [expiredAt + Number(notes.wakeMs ?? 0), expiredAt + waitMs, replacedAt + waitMs]
  const typed = Math.max(expiredAt, Math.max(...unsavedAt) + week)
  const overdue = Math.max(typed, ...waits, holdEndsAt + week, detached === 'none' ? 0 : expiredAt + week)
  return { automatic: isOff ? null : overdue, overdue, typed }
}

it("gives no deadline before version 0.6's, whichever version stored the wait", () => {
  const time = fc.integer({ min: 0, max: 30 * 24 }).map((hours) => hours * hour)
  const maybe = fc.option(time, { nil: undefined, freq: 2 })
  const duration = fc.constantFrom(1000, hour, day, week, 3 * week)
  const settings = fc.array(fc.oneof(fc.constantFrom(unset, unset, off), duration.map(timed)), { maxLength: 2 })
  const boxes = fc.record({
    first: fc.constantFrom({}, { autoCleanup: 'true' }),
    earlierSettings: settings,
    settings,
    isDocker: fc.boolean(),
    reuse: fc.constantFrom(undefined, 'dev', tree),
    expiredAt: time,
    graceMs: fc.oneof(fc.constant(0), duration),
    replacedAt: maybe,
    reportedAt: maybe,
    holdEndsAt: maybe,
    unsavedAt: fc.array(time, { maxLength: 2 }),
    detached: fc.constantFrom('none', 'none', 'unread', 'read'),
  })
  const isNoEarlier = (box) => {
    const wakes = box.isDocker && box.reuse === tree
    const stored = notesIn06(box.first, box.earlierSettings, wakes)
    const before = deadlinesIn06(notesIn06(stored, box.settings, wakes), wakes, box)
    const now = deadlines({ ...box, stored })
    expect(now.overdue).toBeGreaterThanOrEqual(before.overdue)
    expect([now.automatic, now.typed]).toEqual([before.automatic === null ? null : now.overdue, before.typed])
  }
  fc.assert(fc.property(boxes, isNoEarlier), { numRuns: 5000 })
})
