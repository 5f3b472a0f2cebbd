/** A monthly cap counts what live leases can still cost. */
import { expect, it } from 'vitest'
import { createProject, setMonthlyCap } from '../../src/engine/admin/access/projects.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { createPricer } from '../../src/engine/cost/pricer.ts'
import { extendLease } from '../../src/engine/leases/extend.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { parseDuration } from '../../src/lib/duration.ts'
import { drain } from '../support/drain.ts'
import { ann, manualEngine, root } from '../support/engine.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { statementsOf } from '../support/statements.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'

const minute = 60_000
const hour = 60 * minute
const february = Date.UTC(2031, 1, 1)
const prices = { small: 2, large: 30 }

const pricedProvider = () =>
  Object.assign(scriptedProvider(), {
    machineChoices: () => ({ types: Object.keys(prices) }),
    placements: ({ type = 'large' }) => [{ location: 'default', choice: { type } }],
    price: async ({ choice }) => ({ perHour: prices[choice.type], currency: 'USD' }),
  })

const lasting = (hours, more = {}) => ({ ttlSeconds: Math.round(hours * 3600), idleTimeoutSeconds: 86_400, ...more })

eachStore('a monthly cap', (openStore, database) => {
  const world = async ({ at = Date.UTC(2031, 0, 10), amount = 500, provider = pricedProvider(), opening = openStore() } = {}) => {
    const store = await opening
    await setClock(store, at)
    const engine = await manualEngine(store, provider)
    const { context } = engine
    await setMonthlyCap(context, root, 'default', { amount, currency: 'USD' })
    const pricer = createPricer(context)
    const settle = async () => {
      await drain(engine)
      await pricer.run()
    }
    /** The lease, or the refusal. */
    const ask = (input, by = context) =>
      createLease(by, ann, input).then(
        ({ lease }) => lease,
        (error) => (error.code === 'cap_reached' ? error : Promise.reject(error)),
      )
    const isGranted = async (input, by) => !((await ask(input, by)) instanceof Error)
    const release = (id) => releaseLease(context, ann, id, {})
    const alerts = async () =>
      (await store.read(({ db }) => db.selectFrom('events').select('code').where('code', 'like', 'project.cap-%').execute()))
        .map(({ code }) => code.slice('project.cap-'.length))
        .toSorted()
    return { store, context, provider, settle, ask, isGranted, release, alerts }
  }

  it('refuses a lease that could exceed it, with three figures and a TTL that is then granted', async () => {
    const { store, settle, ask, isGranted } = await world()
    expect(await ask(lasting(24))).toMatchObject({ details: { spent: 0, committed: 0, leaseCost: 720, fittingTtlSeconds: 60_000 } })
    expect(await isGranted(lasting(10))).toBe(true)
    await settle()
    await advance(store, hour)
    const { message, details } = await ask(lasting(24))
    expect(message).toContain('30.00 USD is spent, live leases can still cost 270.00 USD, and this one can cost 720.00 USD')
    const fitting = details.fittingTtlSeconds * 1000
    expect(await isGranted(lasting((fitting + minute) / hour))).toBe(false)
    expect(await isGranted(lasting(fitting / hour))).toBe(true)
    expect((await ask(lasting(1))).message).toContain('No TTL fits')
  })

  it('frees the room of a released lease at once, and not that of a live one', async () => {
    const { store, settle, ask, isGranted, release } = await world()
    for (let round = 0; round < 25; round++) {
      const { id } = await ask(lasting(1))
      await settle()
      await advance(store, 4 * minute)
      await release(id)
    }
    const { id } = await ask(lasting(14))
    expect(await isGranted(lasting(14))).toBe(false)
    await release(id)
    expect(await isGranted(lasting(14))).toBe(true)
  })

  it('counts each month that the lease touches by itself', async () => {
    const { ask, isGranted } = await world({ at: february - 6 * hour })
    expect(await ask(lasting(24))).toMatchObject({
      message: expect.stringContaining('in 2031-02'),
      details: { leaseCost: 540, fittingTtlSeconds: 6 * 3600 + 60_000 },
    })
    expect(await isGranted(lasting(22))).toBe(true)
    expect(await isGranted(lasting(7))).toBe(false)
    expect(await isGranted(lasting(6))).toBe(true)
    expect((await ask(lasting(6))).message).toContain('in 2031-01')
  })

  it('advises a TTL that still fits minutes later, when more of it falls in the next month', async () => {
    const { store, ask, isGranted } = await world({ at: february - 6 * hour })
    const { message, details } = await ask(lasting(24))
    await advance(store, 5 * minute)
    expect(await isGranted(lasting(details.fittingTtlSeconds / 3600))).toBe(false)
    expect(await isGranted(lasting(parseDuration(/--ttl (\S+)/.exec(message)[1]).milliseconds / hour))).toBe(true)
  })

  it('refuses no extension, and counts it for the next lease', async () => {
    const { context, settle, ask, isGranted } = await world()
    const { id } = await ask(lasting(1))
    await settle()
    expect(await isGranted(lasting(1))).toBe(true)
    await extendLease(context, ann, id, 20 * 3600)
    expect(await isGranted(lasting(1))).toBe(false)
  })

  it("alerts at the month's first refusal, and still at 80%", async () => {
    const { store, settle, ask, alerts } = await world()
    await ask(lasting(16))
    await settle()
    expect(await alerts()).toEqual([])
    await ask(lasting(24))
    await ask(lasting(24))
    expect(await alerts()).toEqual(['reached'])
    await advance(store, 14 * hour)
    await settle()
    expect(await alerts()).toEqual(['reached', 'warning'])
    await setClock(store, february + hour)
    await ask(lasting(24))
    expect(await alerts()).toEqual(['reached', 'reached', 'warning'])
  })

  it('counts a lease without a price in time as nothing, until it is priced', async () => {
    const { promise: price, resolve } = Promise.withResolvers()
    const { settle, isGranted } = await world({ provider: Object.assign(pricedProvider(), { price: () => price }) })
    expect(await isGranted(lasting(16))).toBe(true)
    resolve({ perHour: 30, currency: 'USD' })
    await settle()
    expect(await isGranted(lasting(1))).toBe(false)
    expect(await isGranted(lasting(0.5))).toBe(true)
  })

  it.each([
    ['no price', async () => null, true],
    ['a price of zero', async () => ({ perHour: 0, currency: 'USD' }), true],
    ['a price that cannot be read', () => Promise.reject(new Error('503')), false],
  ])('decides on a lease with %s once an extension has taken all the room', async (_, priceOfSmall, expected) => {
    const provider = pricedProvider()
    const working = pricedProvider()
    provider.price = (placement) => (placement.choice.type === 'small' ? priceOfSmall() : working.price(placement))
    const { store, context, settle, ask, isGranted } = await world({ provider })
    const small = lasting(1, { machine: { type: 'small' } })
    const { id } = await ask(lasting(1))
    await settle()
    await extendLease(context, ann, id, 20 * 3600)
    expect(await isGranted(small)).toBe(expected)
    await advance(store, 17 * hour)
    await settle()
    expect(await isGranted(small)).toBe(false)
  })

  it('reads a price again a minute after a failure', async () => {
    const provider = pricedProvider()
    const working = pricedProvider()
    provider.price = () => Promise.reject(new Error('503'))
    const { store, isGranted } = await world({ provider })
    expect(await isGranted(lasting(24))).toBe(true)
    provider.price = (placement) => working.price(placement)
    expect(await isGranted(lasting(24))).toBe(true)
    await advance(store, minute)
    expect(await isGranted(lasting(24))).toBe(false)
  })

  it('counts no other currency, and no other project', async () => {
    const { context, isGranted } = await world()
    await setMonthlyCap(context, root, 'default', { amount: 1, currency: 'EUR' })
    await createProject(context, root, 'other')
    await setMonthlyCap(context, root, 'other', { amount: 1, currency: 'USD' })
    expect(await isGranted(lasting(24))).toBe(true)
  })

  it('gives the last room to one of many parallel creates on two replicas', async () => {
    const shared = await database()
    const { store, context, provider, isGranted } = await world({ opening: shared.open() })
    const second = await createEngine({
      store: store.dialect === 'sqlite' ? store : await shared.open(),
      providers: [provider],
      log: silentLog,
      version: 'test',
    })
    const granted = await Promise.all(Array.from({ length: 8 }, (_, at) => isGranted(lasting(10), at % 2 ? context : second.context)))
    expect(granted.filter(Boolean)).toHaveLength(1)
  })

  it('grants a lease without reading the live ones, unless the cap is near', async () => {
    const { store, settle, ask } = await world()
    const countsLeases = async (input) => (await statementsOf(store, () => ask(input))).some((text) => /sum\(|count\(/.test(text))
    await ask(lasting(1))
    for (let round = 0; round < 3; round++) {
      await settle()
      expect(await countsLeases(lasting(1))).toBe(false)
    }
    expect(await countsLeases(lasting(16))).toBe(true)
  })

  // The oracle is the provider's own bill. Every lease is deleted at the moment when it ends, so deletions add nothing to it.
  it.each([1, 2])('is never exceeded by random leases and releases (seed %i)', async (seed) => {
    let state = seed * 7919
    const below = (limit) => {
      state = (state * 48_271) % 2_147_483_647
      return state % limit
    }
    let now = february - (20 + below(30)) * hour
    const { store, provider, settle, ask, release } = await world({ at: now })
    const hourly = new Map()
    provider.onCreate = (request) => {
      const { nativeId } = provider.make(request)
      hourly.set(nativeId, prices[request.choice.type])
    }
    const bills = { before: 0, after: 0 }
    let live = []
    const passUntil = async (end) => {
      while (now < end) {
        const next = Math.min(end, now < february ? february : end, ...live.map(({ endsAt }) => endsAt))
        const perHour = [...provider.boxes.keys()].reduce((sum, id) => sum + hourly.get(id), 0)
        bills[now < february ? 'before' : 'after'] += (perHour * (next - now)) / hour
        now = next
        live = live.filter(({ endsAt }) => endsAt > now)
        await setClock(store, now)
        await settle()
      }
    }
    for (let step = 0; step < 60; step++) {
      const wishes = Array.from({ length: 1 + below(3) }, () => lasting(1 + below(12), { machine: { type: below(2) ? 'small' : 'large' } }))
      for (const lease of await Promise.all(wishes.map((wish) => ask(wish))))
        if (!(lease instanceof Error)) live.push({ id: lease.id, endsAt: now + lease.ttlSeconds * 1000 })
      await settle()
      if (live.length > 0 && below(2)) await release(live.splice(below(live.length), 1)[0].id)
      await settle()
      await passUntil(now + (below(3) ? below(240) * minute : below(50) * 1000))
    }
    await passUntil(now + 13 * hour)
    expect(provider.boxes.size).toBe(0)
    for (const bill of Object.values(bills)) {
      expect(bill).toBeLessThanOrEqual(500.001)
      expect(bill).toBeGreaterThan(400)
    }
  })
})
