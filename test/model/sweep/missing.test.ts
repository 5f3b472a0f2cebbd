import { describe, expect, it } from 'vitest'
import { completeCell } from '../../../src/model/sweep/inventory.ts'
import {
  advanceAbsence,
  missing,
  type Absence,
  type AbsencePolicy,
  type BoundResource,
  type ExactRead,
} from '../../../src/model/sweep/missing.ts'
import { denied, ended, hour, instance, inventory, location, margin, partial, T } from './build.ts'

const policy: AbsencePolicy = { visibilityMs: 10_000, marginMs: margin }
const bound: BoundResource = { instance: instance(), kind: 'machine', location, nativeId: 'i-1', immutableId: 'uid-1', boundAt: T - hour }
const cellAt = (at: number, states: Parameters<typeof inventory>[0] = {}) => completeCell(inventory(states, { at }), location, 'machine')
const unseen = (before: Absence | null, at: number, states: Parameters<typeof inventory>[0] = {}) =>
  advanceAbsence(before, bound, false, cellAt(at, states), policy)
const twice = unseen(unseen(null, T), T + 10_000)

describe('a box that vanished', () => {
  it('is missing after two spaced complete inventories and a lookup by id that does not find it', () => {
    expect(twice).toEqual({ firstAt: T, lastAt: T + 10_000, count: 2 })
    expect(missing(bound, twice, null, policy)).toEqual({ kind: 'read' })
    expect(missing(bound, twice, 'absent', policy)).toMatchObject({ kind: 'missing', verdict: { reason: 'missing.proved' } })
  })

  it.each<ExactRead>(['present', 'unknown', 'replaced'])('is not missing if the lookup by id says %s', (read) => {
    expect(missing(bound, twice, read, policy).kind).toBe('nothing')
  })

  it.each([
    ['no inventory missed it', null],
    ['only one did', unseen(null, T)],
    ['the two are too close', unseen(unseen(null, T), T + 9999)],
  ] as const)('is not missing, whatever a lookup says, when %s', (_, absence) => {
    expect(missing(bound, absence, 'absent', policy).kind).toBe('nothing')
    expect(missing(bound, absence, null, policy).kind).toBe('nothing')
  })

  it.each([
    ['partial', partial],
    ['denied', denied],
  ])('a %s cell neither counts nor resets the absence (I5)', (_, state) => {
    const states = { [`${location}/machine`]: state }
    expect(unseen(null, T, states)).toBeNull()
    const once = unseen(null, T)
    expect(unseen(once, T + 10_000, states)).toEqual(once)
    expect(unseen(unseen(once, T + 5000, states), T + 10_000)).toEqual(twice)
  })

  it('an implausible inventory does nothing', () => {
    const sealed = inventory({}, { at: T, expectation: { expected: 10, seen: 0 } })
    expect(advanceAbsence(null, bound, false, completeCell(sealed, location, 'machine'), policy)).toBeNull()
  })

  it('a complete cell of another location or kind proves nothing', () => {
    expect(advanceAbsence(null, { ...bound, location: 'sim-b' }, false, cellAt(T), policy)).toBeNull()
    expect(advanceAbsence(null, { ...bound, kind: 'disk' }, false, cellAt(T), policy)).toBeNull()
  })

  it('a sighting ends the absence, even in an incomplete inventory', () => {
    expect(advanceAbsence(twice, bound, true, null, policy)).toBeNull()
  })

  it('the same inventory never counts twice', () => {
    const once = unseen(null, T)
    expect(unseen(once, T)).toEqual(once)
    expect(missing(bound, unseen(once, T), 'absent', { ...policy, visibilityMs: 0 }).kind).toBe('nothing')
  })

  it.each([
    [T - 10_000, null],
    [T - 10_001, { firstAt: T, lastAt: T, count: 1 }],
  ])('a listing that began at T proves nothing about a resource bound at %d, just after its create', (boundAt, expected) => {
    expect(advanceAbsence(null, { ...bound, boundAt }, false, cellAt(T), policy)).toEqual(expected)
  })

  it('is not checked for an instance that has ended', () => {
    expect(missing({ ...bound, instance: ended() }, twice, 'absent', policy).kind).toBe('nothing')
  })
})
