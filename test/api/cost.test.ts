/** Prices, totals, usage and monthly caps, with the clock and the background work under the test's control. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { compactOld } from '../../src/engine/background/retention.ts'
import { createPricer } from '../../src/engine/cost/pricer.ts'
import { wakeFleet } from '../../src/engine/fleet/wake.ts'
import { reportFinding } from '../../src/engine/record.ts'
import { unswept } from '../../src/store/findings.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'
import { until } from '../support/until.ts'
import { makeBench } from './support.ts'

const hour = 3_600_000
const day = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }

eachStore('cost', (openStore) => {
  let bench, pricer
  beforeEach(async () => {
    const store = await openStore()
    await setClock(store, Date.UTC(2031, 0, 31, 18))
    bench = await makeBench(store, { start: false })
    await bench.engine.start('manual')
    pricer = createPricer(bench.engine.context)
  })
  afterEach(() => bench.close())

  const get = async (path, token?) => Object.values<object>((await bench.call('GET', `/v1/${path}`, undefined, { token })).body)[0] as never
  const read: (path: string, token?: string) => Promise<Record<string, never>> = get
  const settle = async () => {
    while (await bench.engine.runDue());
  }
  const ask = async (body = {}, token?) => {
    const asking = { done: false }
    const reply = bench.call('POST', '/v1/leases', { ...day, ...body }, { token }).finally(() => (asking.done = true))
    await until(async () => (await settle(), asking.done), 'the create is answered')
    return reply
  }
  const lease = async (body = {}, token?) => (await ask(body, token)).body.lease.id
  const release = async (id) => (await bench.call('POST', `/v1/leases/${id}/release`, {}), settle())
  const configure = (config) => bench.call('PATCH', '/v1/backends/local', { config })
  const priceOf = async (id) => (await read(`leases/${id}`)).price
  const table = { prices: { default: 2 }, currency: 'USD' }
  const usd = (amount) => [{ currency: 'USD', amount }]

  it('has no price without a source, takes a later table, and then keeps that price', async () => {
    const id = await lease()
    await pricer.run()
    expect(await priceOf(id)).toBeNull()
    await configure(table)
    await pricer.run()
    await configure({ prices: { default: 9 } })
    await pricer.run()
    expect(await priceOf(id)).toEqual({ perHour: 2, currency: 'USD', source: 'table' })
  })

  it.each([{ prices: { a: 1 } }, { ...table, prices: { a: -1 } }, { ...table, prices: { a: '1' } }, { ...table, currency: '$' }])(
    'refuses the table %j',
    async (config) => expect((await configure(config)).status).toBe(400),
  )

  it("prefers the cloud's price, asks once and not during a create, and keeps currencies and projects apart", async () => {
    await configure(table)
    await lease()
    await pricer.run()
    await advance(bench.store, hour)
    bench.provider.price = vi.fn<() => Promise<object>>(async () => ({ perHour: 0.1, currency: 'EUR' }))
    const ids = [await lease(), await lease(), await lease()]
    expect(bench.provider.price).not.toHaveBeenCalled()
    await pricer.run()
    await lease({ project: 'other' })
    expect(bench.provider.price).toHaveBeenCalledOnce()
    expect(await priceOf(ids[2])).toEqual({ perHour: 0.1, currency: 'EUR', source: 'cloud' })
    expect((await read('costs')).leases).toEqual({ count: 5, unknown: 1, perHour: [{ currency: 'EUR', amount: 0.3 }, ...usd(2)] })
    expect((await read('machines')).map(({ price }) => price?.currency)).toEqual(['EUR', 'USD', 'EUR', 'EUR', undefined])
    const reader = await bench.token('reader', 'other')
    expect((await read('costs', reader)).leases).toEqual({ count: 1, unknown: 1, perHour: [] })
    expect((await read('usage', reader)).rows).toEqual([])
  })

  it("splits usage by a label, also one that was added later, and leaves a fleet's own time unlabelled", async () => {
    await configure(table)
    await bench.call('POST', '/v1/fleets', { name: 'warm', size: 0 })
    const pooled = await lease({ fleet: 'warm', ttlSeconds: 5400 })
    await bench.call('POST', `/v1/leases/${pooled}/labels`, { labels: { 'ci.job': 'build' } })
    for (const labels of [{ 'ci.job': 'build' }, { 'ci.job': 'test' }, { other: 'x' }]) await lease({ labels })
    await pricer.run()
    await advance(bench.store, hour)
    expect((await read('usage?by=ci.job')).rows).toMatchObject([
      { label: null, hours: 1, cost: usd(2) },
      { label: 'build', hours: 2, cost: usd(4) },
      { label: 'test', hours: 1, cost: usd(2) },
    ])
    expect((await read('usage')).rows).toEqual([{ project: 'default', owner: 'admin', hours: 4, unpricedHours: 0, cost: usd(8) }])
  })

  it('names a clone as unverified, but not a listed machine', async () => {
    const { provider, location, cloudID } = await read(`leases/${await lease()}`)
    const [own, clone] = [cloudID, 'clone'].map((id) => `${provider}/${location}/${id}`)
    for (const id of [own, clone]) {
      const finding = { code: 'contradiction', project: 'default', scope: null, message: 'A conflict.', evidence: {} }
      await bench.store.write((tx) => reportFinding(tx, { ...finding, target: { type: 'resource', id, name: id } }))
    }
    expect((await bench.call('GET', '/v1/machines')).body.unverified).toMatchObject([{ target: clone }])
  })

  it('retries a failed lookup after an hour', async () => {
    bench.provider.price = vi
      .fn<() => Promise<object>>()
      .mockRejectedValueOnce(new Error('down'))
      .mockResolvedValue({ perHour: 1, currency: 'EUR' })
    const id = await lease()
    await pricer.run()
    await pricer.run()
    expect(await priceOf(id)).toBeNull()
    await advance(bench.store, hour)
    await pricer.run()
    expect(await priceOf(id)).toMatchObject({ perHour: 1 })
  })

  it.each(['orphan', 'protected'])('prices a machine with the finding %s, but not a leftover disk', async (code) => {
    await configure(table)
    await lease()
    await pricer.run()
    await bench.store.write(async (tx) => {
      const { id: attempt_id, scope } = await tx.db.selectFrom('attempts').selectAll().executeTakeFirstOrThrow()
      for (const [has_machine, id] of ['disk', 'machine'].entries()) {
        const about = { target: { type: 'resource', id, name: id }, sweep: { ...unswept, attempt_id, has_machine } }
        await reportFinding(tx, { code, project: 'default', scope, message: 'm', evidence: {}, ...about })
      }
    })
    const { findings } = (await bench.call('GET', '/v1/findings')).body
    expect(Object.fromEntries(findings.map(({ target, price }) => [target.id, price?.perHour]))).toEqual({ disk: undefined, machine: 2 })
    expect((await read('costs')).orphans).toEqual({ count: 2, unknown: 1, perHour: usd(2) })
  })

  it('counts machines until their deletion, by month and owner, also after compaction', async () => {
    await configure(table)
    const id = await lease({}, await bench.token('user', 'default', 'ann'))
    await lease({ project: 'other' })
    await pricer.run()
    await advance(bench.store, 9 * hour)
    await release(id)
    await advance(bench.store, hour)
    const ann = (hours) => ({ project: 'default', owner: 'ann', hours, unpricedHours: 0, cost: usd(2 * hours) })
    expect((await read('usage')).rows).toEqual([ann(3), { project: 'other', owner: 'admin', hours: 4, unpricedHours: 4, cost: [] }])
    const january = 'usage?from=2031-01&to=2031-02&owner=ann'
    expect((await read(january)).rows).toEqual([ann(6)])
    expect((await compactOld(bench.engine.context, { leasesMs: 1, findingsMs: 1, sweepsMs: 1 })).instances).toBe(1)
    expect((await read(january)).rows).toEqual([ann(6)])
    for (const query of ['from=2031-02-30', 'to=soon', 'from=2031-01&to=2031-01'])
      expect((await bench.call('GET', `/v1/usage?${query}`)).status).toBe(400)
  })

  it("splits a fleet's machine between the fleet and its holder", async () => {
    await configure(table)
    await bench.call('POST', '/v1/fleets', { name: 'ci', size: 1, ttlSeconds: 86_400 })
    await settle()
    await pricer.run()
    await advance(bench.store, 2 * hour)
    await lease({ fleet: 'ci', ttlSeconds: 7200 })
    await wakeFleet(bench.engine.context, 'default', 'ci')
    await settle()
    await pricer.run()
    await advance(bench.store, hour)
    const { byKind, byOwner } = (await read('costs')).running
    expect([byKind, byOwner]).toMatchObject([
      [{ kind: 'lease' }, { kind: 'pool' }],
      [{ owner: 'admin' }, { owner: 'fleet:ci' }],
    ])
    expect(await read('machines?kind=pool')).toMatchObject([{ owner: 'fleet:ci', price: { perHour: 2 }, subject: { type: 'instance' } }])
    expect((await read('usage')).rows).toMatchObject([
      { owner: 'admin', hours: 1, cost: usd(2) },
      // Two idle hours, and one of the machine that refilled the fleet.
      { owner: 'fleet:ci', hours: 3, cost: usd(6) },
    ])
  })

  it('reports 80% and 100% of a cap once a month each, and again for a changed cap', async () => {
    await configure(table)
    const cap = (amount) => bench.call('PATCH', '/v1/projects/default', { monthlyCap: { amount, currency: 'USD' } })
    await lease()
    await cap(5)
    const after = async (hours) => {
      await advance(bench.store, hours * hour)
      await pricer.run()
      return (await read('events?code=project.cap-*')).map(({ code }) => code.slice('project.cap-'.length)).join()
    }
    const twice = 'warning,reached'
    expect([await after(1.9), await after(0.1), await after(0.2), await after(0.3), await after(1)]).toEqual([
      '',
      'warning',
      'warning',
      twice,
      twice,
    ])
    expect((await read('status')).caps).toEqual([{ project: 'default', amount: 5, currency: 'USD', spent: 7 }])
    await cap(5)
    expect(await after(0.5)).toBe(twice)
    await cap(10)
    expect([await after(0.5), await after(2), await after(4)]).toEqual([`${twice},warning`, `${twice},warning`, `${twice},warning,warning`])
  })

  it('names the range of a limit that may also be null', async () => {
    const { body } = await bench.call('PATCH', '/v1/projects/default', { maxTtlSeconds: 259_200 })
    expect(body.message).toBe('maxTtlSeconds: must be an integer from 1 to 86400 or null, not 259200')
  })

  it('refuses new leases at the cap, but not a replay, another project or the next month, and ends none', async () => {
    await configure(table)
    const request = { createAttemptID: `cat_${'1'.repeat(32)}` }
    const id = await lease(request)
    await bench.call('PATCH', '/v1/projects/default', { monthlyCap: { amount: 5, currency: 'USD' } })
    await advance(bench.store, 4 * hour)
    await pricer.run()
    expect(await ask()).toMatchObject({ status: 429, body: { error: 'cap_reached', cap: 'monthlyCap', limit: 5, spent: 8 } })
    expect((await ask(request)).body.lease).toMatchObject({ id, state: 'active' })
    expect((await ask({ project: 'other' })).status).toBe(201)
    await advance(bench.store, 2 * hour)
    await release(id)
    expect((await ask({ ttlSeconds: 3600 })).status).toBe(201)
    await bench.call('PATCH', '/v1/projects/default', { monthlyCap: { amount: 0, currency: 'USD' } })
    expect((await ask()).status).toBe(429)
    await bench.call('PATCH', '/v1/projects/default', { monthlyCap: null })
    expect((await ask()).status).toBe(201)
  })
})
