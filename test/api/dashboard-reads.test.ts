/** The reads that the dashboard pages through. */
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { reportFinding } from '../../src/engine/record.ts'
import { slackBody } from '../../src/model/notify/messages.ts'
import { testScope } from '../support/scripted-provider.ts'
import { seedLeases } from '../support/seed.ts'
import { eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'
import { makeBench } from './support.ts'

eachStore('reads for the dashboard', (openStore) => {
  let bench
  beforeEach(async () => void (bench = await makeBench(await openStore())))
  afterEach(() => bench.close())
  const leases = async (query) => (await bench.call('GET', `/v1/leases?${query}`)).body.leases

  it('searches leases as plain text, and pages through them without a gap or a repeat', async () => {
    await Promise.all(['web-1', 'web-2', 'web-3', 'db-1'].map((slug) => bench.lease({ slug })))
    const all = await leases('search=WEB-')
    expect(all.map(({ slug }) => slug).toSorted()).toEqual(['web-1', 'web-2', 'web-3'])
    expect(await leases(`search=web&before=${all[0].id}`)).toEqual(all.slice(1))
    expect([await leases('search=%25'), await leases('search=web_1'), await leases('search=!')]).toEqual([[], [], []])
  })

  it.each([
    ['default', null, [200, 404]],
    [null, 'scripted:two', [404, 200]],
    [null, null, [200, 200]],
  ])('shows a finding of project %s and account %s only to the projects that it concerns', async (project, scope, statuses) => {
    const target = { type: 'scope', id: 's', name: 's' }
    await bench.store.write((tx) => reportFinding(tx, { code: 'rewound', project, scope, target, message: 'm', evidence: {} }))
    const [{ id }] = (await bench.call('GET', '/v1/findings')).body.findings
    const read = async (own) =>
      (await bench.call('GET', `/v1/findings/${id}`, undefined, { token: await bench.token('reader', own) })).status
    expect([await read('default'), await read('other')]).toEqual(statuses)
  })

  it.each([
    [10, 11],
    [5000, 5000],
  ])('with %i live leases and one more, reports the cost of %i until 30 s have passed', async (count, reused) => {
    const seeding = { owner: 'ci', provider: 'process', backend: 'local', scope: testScope, createdAgoMs: 0, endsInMs: 3_600_000 }
    const counted = async () => (await bench.call('GET', '/v1/costs')).body.costs.leases.count
    await bench.engine.stop(0)
    await seedLeases(bench.store, { ...seeding, count })
    let now = performance.now()
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => now)
    onTestFinished(() => clock.mockRestore())
    await counted()
    await seedLeases(bench.store, { ...seeding, count: 1 })
    expect(await counted()).toBe(reused)
    now += 31_000
    expect(await counted()).toBe(count + 1)
  })

  const get = async (path, token?) => (await bench.call('GET', `/v1/${path}`, undefined, { token })).body

  it('sorts machines by their deletion, which a hold postpones or removes', async () => {
    for (const [slug, ttlSeconds] of Object.entries({ held: 600, postponed: 700, late: 900, soon: 800 }))
      await bench.lease({ slug, ttlSeconds })
    await bench.call('POST', '/v1/holds', { targetType: 'lease', targetID: 'held', reason: 'r' })
    await bench.call('POST', '/v1/holds', { targetType: 'lease', targetID: 'postponed', reason: 'r', durationSeconds: 850 })
    const titles = async (query) => (await get(`machines?sort=end&${query}`)).machines.map(({ title }) => title)
    expect(await titles('order=asc')).toEqual(['soon', 'postponed', 'late', 'held'])
    expect(await titles('order=desc')).toEqual(['late', 'postponed', 'soon', 'held'])
    expect(await titles('order=asc&offset=2&limit=5')).toEqual(['late', 'held'])
    const { machines } = await get('machines?sort=name&order=asc')
    const listed = (await leases('forecast=true')).toSorted((a, b) => a.slug.localeCompare(b.slug))
    expect(listed.map(({ forecast }) => forecast.deletion)).toEqual(machines.map(({ forecast }) => forecast.deletion))
    expect(listed.map(({ held }) => held)).toEqual([true, undefined, true, undefined])
    expect((await get('holds')).holds.map(({ targetName }) => targetName).toSorted()).toEqual(['held', 'postponed'])
  })

  it('pages by deletion through more machines than it compares, without a gap or a repeat', async () => {
    const { lease } = await bench.lease({ ttlSeconds: 600 })
    await bench.call('POST', '/v1/holds', { targetType: 'lease', targetID: lease.id, reason: 'r' })
    await bench.engine.stop(0)
    const seeding = {
      owner: 'ci',
      provider: lease.provider,
      backend: lease.backend,
      scope: testScope,
      createdAgoMs: 0,
      endsInMs: 3_600_000,
    }
    await seedLeases(bench.store, { ...seeding, count: 104 })
    const ids = []
    for (let offset = 0; offset < 120; offset += 10)
      ids.push(...(await get(`machines?sort=end&order=asc&limit=10&offset=${offset}`)).machines.map(({ subject }) => subject.id))
    expect([ids.length, new Set(ids).size, ids.at(-1)]).toEqual([105, 105, lease.id])
  })

  it('finds the next deletion behind more frozen machines than it compares', async () => {
    const { lease } = await bench.lease({ ttlSeconds: 7200, idleTimeoutSeconds: 7200 })
    await bench.engine.stop(0)
    const scope = 'scripted:frozen'
    const seeding = { owner: 'ci', provider: lease.provider, backend: lease.backend, scope, createdAgoMs: 0, endsInMs: 3_600_000 }
    await seedLeases(bench.store, { ...seeding, count: 104 })
    const next = async () => (await get('machines?sort=end&order=asc&limit=5')).machines[0].subject.id
    expect(await next()).not.toBe(lease.id)
    await bench.store.write((tx) =>
      tx.db.insertInto('freezes').values({ scope, reason: 'outage', created_by: 'root', created_at: tx.now }).execute(),
    )
    expect(await next()).toBe(lease.id)
  })

  it("gives equal findings one row, the most expensive first, in the token's project only", async () => {
    const report = (code, target, message, evidence = {}) =>
      bench.store.write((tx) => reportFinding(tx, { code, project: 'default', scope: null, target, message, evidence }))
    const resource = (id) => ({ type: 'resource', id: `scripted/a/${id}`, name: `scripted/a/${id}` })
    await report('denied-kind', { type: 'backend', id: 'default/b', name: 'b' }, 'denied')
    for (const perHour of [1, 4, 2, 3])
      await report('untracked', resource(`i-${perHour}`), 'untracked', { price: { perHour, currency: 'USD', source: 'table' } })
    const { groups } = await get('review')
    expect(groups).toMatchObject([
      {
        code: 'untracked',
        findings: 4,
        perHour: [{ amount: 10 }],
        subjects: [{ name: 'i-4' }, { name: 'i-3' }, { name: 'i-2' }],
        moreSubjects: 1,
      },
      { code: 'denied-kind', findings: 1, perHour: [], subjects: [{ name: 'b' }] },
    ])
    expect((await get('review', await bench.token('reader', 'other'))).groups).toEqual([])
  })

  it("lists the live leases of a revoked token's owner, and no others", async () => {
    const { token, secret } = (await bench.call('POST', '/v1/tokens', { name: 'ana', role: 'user' })).body
    const create = async (slug) => (await bench.call('POST', '/v1/leases', { slug }, { token: secret })).body.lease
    await Promise.all([create('live'), bench.lease({ slug: 'of-another' })])
    await bench.call('POST', `/v1/leases/${(await create('ended')).id}/release`, {})
    expect((await bench.call('DELETE', `/v1/tokens/${token.id}`)).body.liveLeases).toMatchObject([{ slug: 'live' }])
  })

  it('names the lease in the Slack messages about its hold', async () => {
    await bench.lease({ slug: 'web-1' })
    const { hold } = (await bench.call('POST', '/v1/holds', { targetType: 'lease', targetID: 'web-1', reason: 'debugging' })).body
    await bench.call('DELETE', `/v1/holds/${hold.id}`)
    const texts = (await get('events?code=hold.*')).events.map((event) => JSON.parse(slackBody({ ...event, url: '' })).text)
    expect(texts).toEqual(['[lease web-1] Hold added: debugging', '[lease web-1] Hold removed'])
  })

  it("counts leases and deletions by hour, in the token's project only", async () => {
    const { lease } = await bench.lease()
    await bench.lease({ project: 'other' })
    await bench.call('POST', `/v1/leases/${lease.id}/release`, {})
    await until(async () => (await leases('state=released'))[0].cleanup.state === 'gone', 'the deletion is verified')
    const totals = async (token) => {
      const { activity } = (await bench.call('GET', '/v1/activity?hours=3', undefined, { token })).body
      const sum = (value) => activity.reduce((total, hour) => total + value(hour), 0)
      return [
        activity.length,
        sum((hour) => hour.leasesCreated),
        sum((hour) => hour.deletions),
        sum((hour) => hour.meanDeletionSeconds !== null),
      ]
    }
    expect(await totals(bench.admin)).toEqual([3, 2, 1, 1])
    expect(await totals(await bench.token('reader', 'other'))).toEqual([3, 1, 0, 0])
  })
})
