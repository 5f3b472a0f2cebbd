/** The reads that the dashboard pages through. */
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { reportFinding } from '../../src/engine/record.ts'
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
