import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { decideFleet, decideReturned, isReady, type FleetFacts, type MemberFacts } from '../../src/model/fleet/index.ts'
import { retryAt } from '../../src/model/fleet/retry.ts'

const hour = 3_600_000
const now = 100 * hour
const fleet = (over: Partial<FleetFacts> = {}): FleetFacts => ({
  size: 2,
  ttlSeconds: 3600,
  changedAt: now - 10 * hour,
  paused: false,
  heldAt: null,
  retriedAt: null,
  deleted: false,
  ...over,
})
let serial = 0
const member = (over: Partial<MemberFacts> = {}): MemberFacts => ({
  id: `in_${++serial}`,
  state: 'idle',
  taken: false,
  wiping: false,
  createdAt: now - 2 * hour,
  changedAt: now - 2 * hour,
  deadAt: now + 24 * hour,
  checkedAt: now - 60_000,
  served: 0,
  aside: false,
  ...over,
})
const taken = (over: Partial<MemberFacts> = {}): MemberFacts => member({ state: 'busy', taken: true, served: 1, ...over })
const youngEnd = (agoMs: number, over: Partial<MemberFacts> = {}): MemberFacts =>
  member({ state: 'terminated', createdAt: now - agoMs - 60_000, changedAt: now - agoMs, ...over })

describe('a fleet', () => {
  it('creates missing boxes, counting those being created or wiped but not leased ones', () => {
    expect(decideFleet(fleet(), [], now)).toMatchObject({ create: 2, remove: [], hold: null })
    expect(decideFleet(fleet(), [taken(), taken()], now).create).toBe(2)
    expect(decideFleet(fleet(), [member({ state: 'pending' }), taken({ wiping: true })], now).create).toBe(0)
    expect(decideFleet(fleet({ size: 50 }), [], now)).toMatchObject({ create: 20, recheckMs: 0 })
  })

  it('does not count set-aside boxes, does not delete them as old or surplus, and replaces each only once', () => {
    const aside = () => member({ aside: true, deadAt: now, changedAt: now - 20 * hour })
    expect(decideFleet(fleet(), [aside(), aside()], now)).toMatchObject({ create: 2, remove: [] })
    expect(decideFleet(fleet(), [taken({ wiping: true, aside: true })], now).create).toBe(2)
    expect(decideFleet(fleet(), [aside(), aside(), aside()], now).create).toBe(1)
    expect(decideFleet(fleet(), [aside(), aside(), aside(), aside()], now).create).toBe(0)
    expect(decideFleet(fleet({ size: 0 }), [aside()], now)).toMatchObject({ create: 0, remove: [] })
  })

  it('neither creates boxes nor deletes old ones while it is paused or held', () => {
    const old = member({ deadAt: now + 10 })
    for (const over of [{ paused: true }, { heldAt: now }])
      expect(decideFleet(fleet(over), [old], now)).toMatchObject({ create: 0, remove: [] })
    expect(decideFleet(fleet(), [old], now)).toMatchObject({ create: 2, remove: [{ id: old.id, cause: 'fleet-old' }] })
  })

  it('does not call a returned box old before its first check has extended its backstop', () => {
    const back = member({ served: 1, changedAt: now - 10, checkedAt: now - 10, deadAt: now + 60_000 })
    expect(decideFleet(fleet({ size: 1 }), [back], now).remove).toEqual([])
    const looked = { ...back, checkedAt: now - 5 }
    expect(decideFleet(fleet({ size: 1 }), [looked], now).remove).toEqual([{ id: back.id, cause: 'fleet-old' }])
  })

  it('scales down at once, oldest first, but keeps a surplus of returned boxes for a while', () => {
    const [older, newer] = [member({ createdAt: now - 3 * hour }), member()]
    expect(decideFleet(fleet({ size: 1, changedAt: now }), [newer, older], now).remove).toEqual([{ id: older.id, cause: 'fleet-surplus' }])
    const back = member({ changedAt: now - 599_999, served: 1 })
    const enough = [member({ state: 'pending' }), member({ state: 'pending' })]
    expect(decideFleet(fleet(), [...enough, back], now).remove).toEqual([])
    expect(decideFleet(fleet(), [...enough, back], now + 1).remove).toEqual([{ id: back.id, cause: 'fleet-surplus' }])
  })

  it('drains when deleted: deletes unleased boxes, settles creates in progress, and checks until none is left', () => {
    const [idle, pending] = [member(), member({ state: 'pending' })]
    expect(decideFleet(fleet({ deleted: true }), [idle, pending, taken()], now)).toMatchObject({
      create: 0,
      remove: [{ id: idle.id, cause: 'fleet-deleted' }],
      settle: [pending.id],
    })
    expect(decideFleet(fleet({ deleted: true }), [], now).recheckMs).toBeNull()
  })

  it('is held after three boxes in 30 min ended early without being leased', () => {
    const two = [youngEnd(1_000_000), youngEnd(500_000)]
    expect(decideFleet(fleet(), two, now)).toMatchObject({ create: 2, hold: null })
    expect(decideFleet(fleet(), [...two, youngEnd(0)], now)).toMatchObject({
      create: 0,
      hold: expect.stringContaining('3 of its boxes') as string,
    })
  })

  it('is not held for boxes that were leased, lived long, ended long ago, or predate its last change', () => {
    const two = [youngEnd(1_000_000), youngEnd(500_000)]
    for (const other of [
      youngEnd(0, { served: 1 }),
      youngEnd(0, { createdAt: now - hour }),
      youngEnd(1_800_000),
      youngEnd(0, { createdAt: now - 11 * hour }),
    ])
      expect(decideFleet(fleet(), [...two, other], now).hold).toBeNull()
    expect(decideFleet(fleet({ changedAt: now }), [...two, youngEnd(0)], now).hold).toBeNull()
  })

  it('waits one minute after a box ended early, and two after the second', () => {
    expect(decideFleet(fleet(), [youngEnd(59_999)], now).create).toBe(0)
    expect(decideFleet(fleet(), [youngEnd(60_000)], now).create).toBe(2)
    expect(decideFleet(fleet(), [youngEnd(60_000), youngEnd(119_999)], now).create).toBe(0)
    expect(decideFleet(fleet(), [youngEnd(120_000), youngEnd(300_000)], now).create).toBe(2)
  })

  it('never deletes a box that is leased or being wiped, whatever its state and size (I10)', () => {
    const facts = fc.record({
      size: fc.nat(5),
      ttlSeconds: fc.constantFrom(60, 3600, 80_000),
      changedAt: fc.integer({ min: now - 20 * hour, max: now }),
      paused: fc.boolean(),
      heldAt: fc.option(fc.constant(now)),
      retriedAt: fc.constant(null),
      deleted: fc.boolean(),
    })
    const members = fc.array(
      fc.record({
        id: fc.uuid(),
        state: fc.constantFrom('pending', 'provisioning', 'idle', 'busy', 'terminating', 'terminated'),
        taken: fc.boolean(),
        wiping: fc.boolean(),
        createdAt: fc.integer({ min: now - 20 * hour, max: now }),
        changedAt: fc.integer({ min: now - 20 * hour, max: now }),
        deadAt: fc.option(fc.integer({ min: now - hour, max: now + 24 * hour })),
        served: fc.nat(3),
        replace: fc.constantFrom(undefined, 'fleet-outdated', 'fleet-replaced'),
      }),
      { maxLength: 12 },
    )
    fc.assert(
      fc.property(facts, members, (of, all) => {
        const decision = decideFleet(of, all as MemberFacts[], now)
        const byId = new Map(all.map((one) => [one.id, one]))
        for (const { id } of decision.remove) expect(byId.get(id)).toMatchObject({ state: 'idle', taken: false })
        if (of.deleted || of.paused || of.heldAt !== null) expect(decision.create).toBe(0)
        expect(decision.create).toBeLessThanOrEqual(of.size)
      }),
    )
  })
})

describe('a replacement', () => {
  const outdated = (over = {}) => member({ replace: 'fleet-outdated', ...over })

  it('creates one box above the size, and deletes the oldest only when that box is ready', () => {
    const [newer, older] = [outdated(), outdated({ createdAt: now - 3 * hour })]
    expect(decideFleet(fleet(), [newer, older], now)).toMatchObject({ create: 1, remove: [] })
    expect(decideFleet(fleet(), [newer, older, member({ state: 'provisioning' })], now)).toMatchObject({ create: 0, remove: [] })
    expect(decideFleet(fleet(), [newer, older, member({ checkedAt: now - hour })], now)).toMatchObject({ create: 0, remove: [] })
    expect(decideFleet(fleet(), [newer, older, member()], now)).toMatchObject({
      create: 0,
      remove: [{ id: older.id, cause: 'fleet-outdated' }],
    })
  })

  it('waits until the previous box is gone or kept, unless an operator asked for it', () => {
    const leaving = (over = {}) => outdated({ state: 'terminating', ...over })
    expect(decideFleet(fleet(), [outdated(), member(), leaving()], now).create).toBe(0)
    expect(decideFleet(fleet(), [outdated(), member(), leaving({ keeping: 'kept' })], now).create).toBe(1)
    const asked = member({ replace: 'fleet-replaced' })
    expect(decideFleet(fleet(), [outdated(), asked, leaving()], now).create).toBe(1)
    expect(decideFleet(fleet(), [outdated(), asked, member()], now).remove).toEqual([{ id: asked.id, cause: 'fleet-replaced' }])
  })

  it('does not start when paused, at the monthly cap, with too many kept boxes, or for a box that is set aside', () => {
    for (const over of [{ paused: true }, { atCap: true }]) expect(decideFleet(fleet(over), [outdated(), member()], now).create).toBe(0)
    const kept = Array.from({ length: 4 }, () => outdated({ state: 'terminating', keeping: 'kept' }))
    expect(decideFleet(fleet(), [outdated(), ...kept], now).create).toBe(0)
    expect(decideFleet(fleet(), [outdated({ aside: true }), member(), member()], now)).toMatchObject({ create: 0, remove: [] })
  })

  it('does not count as an early failure', () => {
    const replaced = [0, 1, 2].map(() => youngEnd(0, { replace: 'fleet-outdated' }))
    expect(decideFleet(fleet(), replaced, now)).toMatchObject({ create: 2, hold: null })
  })
})

describe('a suspended fleet', () => {
  it('waits 5 min, then as long as it has been suspended, up to 4 h', () => {
    const times = [0]
    for (let tries = 0; tries < 9; tries++) times.push(retryAt(fleet({ heldAt: 0, retriedAt: times.at(-1) })))
    expect(times.map((ms) => ms / 60_000)).toEqual([0, 5, 10, 20, 40, 80, 160, 320, 560, 800])
  })

  it('tries one box when that is due, unless it is paused or at its cap', () => {
    const held = { heldAt: now - 300_000 }
    expect(decideFleet(fleet(held), [], now).create).toBe(1)
    expect(decideFleet(fleet(held), [], now - 1).create).toBe(0)
    for (const over of [{ paused: true }, { atCap: true }]) expect(decideFleet(fleet({ ...held, ...over }), [], now).create).toBe(0)
  })

  it('resumes when the trial box has passed a later check or is leased, and tries no second one meanwhile', () => {
    const held = fleet({ heldAt: now - 900_000, retriedAt: now - 600_000 })
    const trial = { createdAt: now - 600_000, changedAt: now - 500_000 }
    expect(decideFleet(held, [member({ ...trial, checkedAt: trial.changedAt })], now)).toMatchObject({ create: 0, resume: false })
    expect(decideFleet(held, [member(trial)], now).resume).toBe(true)
    expect(decideFleet(held, [taken(trial)], now).resume).toBe(true)
    expect(decideFleet(held, [member(), taken()], now).resume).toBe(false)
    expect(decideFleet({ ...held, paused: true }, [member(trial)], now).resume).toBe(false)
  })
})

describe('a box', () => {
  it('is ready while it lives long enough for the lease and was seen alive within 10 min', () => {
    const box = { state: 'idle' as const, deadAt: now + hour, checkedAt: now - 599_999 }
    expect(isReady(box, 3600, now)).toBe(true)
    expect(isReady(box, 3601, now)).toBe(false)
    expect(isReady(box, 3600, now + 1)).toBe(false)
    expect(isReady({ ...box, state: 'busy' }, 3600, now)).toBe(false)
    expect(isReady({ ...box, deadAt: null }, 1, now)).toBe(false)
    expect(isReady({ ...box, checkedAt: null }, 1, now)).toBe(false)
  })

  it('returns to its fleet only if the fleet exists, its provider can wipe, and it would live long enough', () => {
    const living = { deleted: false, ttlSeconds: 3600 }
    const can = { wipes: true, rearms: true }
    expect(decideReturned(living, can, now, now)).toBe('wipe')
    expect(decideReturned(null, can, now, now)).toBe('remove')
    expect(decideReturned({ ...living, deleted: true }, can, now, now)).toBe('remove')
    expect(decideReturned(living, { wipes: false, rearms: true }, now, now)).toBe('remove')
    expect(decideReturned(living, { wipes: true, rearms: false }, now + hour - 1, now)).toBe('remove')
    expect(decideReturned(living, { wipes: true, rearms: false }, now + hour, now)).toBe('wipe')
  })
})
