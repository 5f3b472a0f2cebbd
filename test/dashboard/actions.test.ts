/** Lost answers, wrong clocks and the ends of lists, in Chromium. */
import { expect, it, onTestFinished } from 'vitest'
import { makeBench } from '../api/support.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { testScope } from '../support/scripted-provider.ts'
import { seedLeases } from '../support/seed.ts'
import { browserSuite, useBrowser } from './browser.ts'

browserSuite('the dashboard', () => {
  const open = useBrowser()
  const start = async () => {
    const database = sqliteDatabase()
    const store = await database.open()
    const bench = await makeBench(store)
    onTestFinished(async () => {
      await bench.close()
      await store.close()
      await database.drop()
    })
    const url = await bench.api.listen({ host: '127.0.0.1', port: 0 })
    const { page } = await open(`${url}/${(await bench.call('POST', '/v1/sign-in-links', {})).body.fragment}`)
    await page.getByText('Time to verified deletion').waitFor()
    const leaseOf = async (id) => (await bench.call('GET', `/v1/leases/${id}`)).body.lease
    return { bench, store, page, leaseOf, go: (address) => page.goto(`${url}/#/${address}`) }
  }
  const button = (within, name) => within.getByRole('button', { name, exact: true })
  const extend = async (page, meanwhile = async (_dialog) => {}) => {
    const dialog = page.getByRole('dialog')
    await button(page, 'Extend').click()
    await meanwhile(dialog)
    await button(dialog, 'Extend').click()
    await dialog.waitFor({ state: 'detached' })
  }

  it('forgets a session that it could not revoke, and says so', async () => {
    const { page } = await start()
    await page.route('**/v1/session', (route) => route.abort())
    await button(page, 'Sign out').click()
    await page.getByText('it was not revoked').waitFor()
    expect(await page.evaluate(() => localStorage.getItem('leasehold.session'))).toBeNull()
  })

  it('extends once if an answer is lost, and moves the deletion', async () => {
    const { bench, page, go, leaseOf } = await start()
    const { lease } = await bench.lease()
    await go(`leases/${lease.id}`)
    await page.route('**/extend', (route) => route.fetch().then(() => route.abort()), { times: 1 })
    await extend(page, async (dialog) => {
      await button(dialog, 'Extend').click()
      await dialog.getByText('may or may not have been applied').waitFor()
      await page.getByText('2 h 30 min from creation').waitFor()
    })
    const { ttlSeconds, expiresAt } = await leaseOf(lease.id)
    expect([ttlSeconds, (Date.parse(expiresAt) - Date.parse(lease.createdAt)) / 1000]).toEqual([9000, 9000])
  })

  it('extends again before the page has refreshed', async () => {
    const { bench, page, go, leaseOf } = await start()
    const { lease } = await bench.lease()
    await go(`leases/${lease.id}`)
    await page.getByText('1 h 30 min from creation').waitFor()
    const refreshed = Promise.withResolvers()
    await page.route(`**/v1/leases/${lease.id}`, (route) => refreshed.promise.then(() => route.continue()))
    await extend(page)
    await page.route('**/extend', async (route) => {
      // The second request is already made, and a refused one must be able to read the lease.
      refreshed.resolve()
      await route.continue()
    })
    await extend(page)
    expect((await leaseOf(lease.id)).ttlSeconds).toBe(lease.ttlSeconds + 2 * 3600)
  })

  it('warns of the idle timeout only if it ends the lease earlier, and only on the page of that lease', async () => {
    const { bench, page, go } = await start()
    const notice = page.getByText(/idle timeout still ends the lease earlier/)
    await go(`leases/${(await bench.lease({ ttlSeconds: 3600, idleTimeoutSeconds: 3600 })).lease.id}`)
    await extend(page, async (dialog) => expect(await dialog.innerText()).not.toContain('earlier'))
    expect(await notice.count()).toBe(0)
    await go(`leases/${(await bench.lease({ slug: 'sleepy' })).lease.id}`)
    await page.getByRole('heading', { name: 'sleepy' }).waitFor()
    await extend(page, (dialog) => dialog.getByLabel('Raise the idle timeout').uncheck())
    expect(await notice.innerText()).toContain('sleepy')
    await go('fleets')
    await notice.waitFor({ state: 'hidden' })
  })

  it("offers only the extension that the project's maximum leaves", async () => {
    const { bench, page, go, leaseOf } = await start()
    await bench.call('PATCH', '/v1/projects/default', { maxTtlSeconds: 7200 })
    const { lease } = await bench.lease()
    await go(`leases/${lease.id}`)
    await extend(page, (dialog) => expect.poll(() => dialog.getByRole('option').allTextContents()).toEqual(['30 min']))
    expect((await leaseOf(lease.id)).ttlSeconds).toBe(7200)
    await button(page, 'Extend').click()
    await page.getByText('The TTL is at its maximum of 2 h').waitFor()
    expect(await button(page.getByRole('dialog'), 'Extend').isDisabled()).toBe(true)
  })

  it("counts down by the coordinator's clock", async () => {
    const { bench, page } = await start()
    await bench.lease({ ttlSeconds: 900, idleTimeoutSeconds: 900 })
    await page.clock.install({ time: Date.now() + 20 * 60_000 })
    await page.reload()
    expect(await page.locator('[data-label=When]').innerText()).toMatch(/^in 1\d min/)
  })

  it('retries a failed read of the usage, and repeats it after a minute', async () => {
    const { bench, page, go } = await start()
    await page.clock.install()
    await page.route('**/v1/usage*', (route) => route.fulfill({ status: 503, json: { error: 'unavailable', message: 'busy' } }), {
      times: 1,
    })
    await go('usage')
    await page.getByRole('alert').getByText('Busy').waitFor()
    const wake = async (ms) => {
      await page.clock.fastForward(ms)
      await page.evaluate(() => dispatchEvent(new Event('visibilitychange')))
    }
    await wake(11_000)
    await page.getByText('No machine ran in this month').first().waitFor()
    await bench.lease()
    await wake(61_000)
    await page.getByText(/machine hours/).waitFor()
  })

  it('offers no page after the last, returns to a search, and leads back from an unknown id', async () => {
    const { store, page, go } = await start()
    const seeding = { owner: 'ci', provider: 'process', backend: 'local', scope: testScope, createdAgoMs: 1000, endsInMs: 3_600_000 }
    await seedLeases(store, { count: 50, ...seeding })
    for (const list of ['machines', 'leases']) {
      await go(`${list}?search=ci`)
      await page.getByRole('heading', { name: list }).waitFor()
      await expect.poll(() => page.locator('tbody tr').count()).toBe(50)
      expect(await page.getByRole('link', { name: /^(Next|Older)$/ }).count()).toBe(0)
    }
    await go('leases/lh_000000000000')
    await page.getByRole('heading', { name: 'Not found' }).waitFor()
    await page.getByRole('link', { name: '← Leases' }).click()
    expect(await page.getByRole('searchbox').inputValue()).toBe('ci')

    await page.setViewportSize({ width: 390, height: 800 })
    await page.locator('tbody tr').last().scrollIntoViewIfNeeded()
    await page.route('**/v1/**', (route) => route.abort())
    await page.evaluate(() => dispatchEvent(new Event('visibilitychange')))
    expect((await page.getByText('The connection to the coordinator is lost').boundingBox()).y).toBe(0)
  })
})
