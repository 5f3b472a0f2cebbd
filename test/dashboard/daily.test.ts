/** The dashboard's sweeps, fleet changes and stops of several leases, in Chromium. */
import { expect, it, onTestFinished } from 'vitest'
import { makeBench } from '../api/support.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { browserSuite, checkLooks, useBrowser } from './browser.ts'

browserSuite('daily work in the dashboard', () => {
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
    const pageOf = async (token, address) => {
      const { page } = await open(`${url}/${(await bench.call('POST', '/v1/sign-in-links', {}, { token })).body.fragment}`)
      await page.getByText('Time to verified deletion').waitFor()
      await page.goto(`${url}/#/${address}`)
      return page
    }
    const [operator, member] = [await bench.token('operator', 'default', 'ops'), await bench.token('user', 'default', 'ann')]
    return { bench, pageOf, operator, member }
  }
  const button = (within, name) => within.getByRole('button', { name, exact: true })
  const confirm = async (page, name, meanwhile = async () => {}) => {
    await button(page, name).click()
    await meanwhile(page.getByRole('dialog'))
    await button(page.getByRole('dialog'), name).click()
    await page.getByRole('dialog').waitFor({ state: 'detached' })
  }

  it('lets an operator start a sweep, and no user', async () => {
    const { bench, pageOf, operator, member } = await start()
    expect(await button(await pageOf(member, 'backends/default/local'), 'Sweep now').isDisabled()).toBe(true)
    const page = await pageOf(operator, 'backends/default/local')
    await confirm(page, 'Sweep now')
    await page.getByRole('heading', { name: 'Sweep of local' }).waitFor()
    expect(page.url()).toContain((await bench.call('GET', '/v1/sweeps')).body.sweeps[0].id)
  })

  it('says that a freeze postpones backstops', async () => {
    const { pageOf, operator } = await start()
    const page = await pageOf(operator, 'review')
    await button(page, 'Freeze all deletions').click()
    await page.getByRole('dialog').getByText('Backstops are postponed').waitFor()
  })

  it('lets an operator scale, pause and resume a fleet, and no user', async () => {
    const { bench, pageOf, operator, member } = await start()
    await bench.call('POST', '/v1/fleets', { name: 'ci', size: 1 })
    const fleet = async () => (await bench.call('GET', '/v1/fleets')).body.fleets[0]
    const denied = await pageOf(member, 'fleets/default/ci')
    for (const name of ['Scale', 'Pause']) expect(await button(denied, name).isDisabled()).toBe(true)
    const page = await pageOf(operator, 'fleets/default/ci')
    await confirm(page, 'Scale', (dialog) => dialog.getByLabel('Number of ready boxes').fill('3'))
    await confirm(page, 'Pause')
    expect(await fleet()).toMatchObject({ size: 3, state: 'paused' })
    expect(await button(denied, 'Resume').isDisabled()).toBe(true)
    await confirm(page, 'Resume')
    expect(await fleet()).toMatchObject({ size: 3, state: 'running' })
  })

  it("says why a fleet's box is set aside, and that currencies are ranked apart", async () => {
    const { bench, pageOf, operator } = await start()
    await bench.call('POST', '/v1/fleets', { name: 'ci', size: 0 })
    const page = await pageOf(operator, '')
    const amend = (path, change) =>
      page.route(path, async (route) => {
        const json = await (await route.fetch()).json()
        change(json)
        await route.fulfill({ json })
      })
    await amend('**/v1/fleets?*', ({ fleets }) => Object.assign(fleets[0], { setAside: 1, setAsideWhy: 'hold hd_1' }))
    await amend('**/v1/costs', ({ costs }) => {
      costs.running.perHour = ['EUR', 'USD'].map((currency) => ({ currency, amount: 9 }))
    })
    await page.evaluate(() => location.assign('#/fleets/default/ci'))
    await page.getByText('1 box is set aside: hold hd_1').waitFor()
    await page.evaluate(() => location.assign('#/machines'))
    await page.getByText('Currencies are not converted').waitFor()
    await page.unrouteAll({ behavior: 'ignoreErrors' })
  })

  it('says that a held machine keeps running, and still lists its lease after the stop', async () => {
    const { bench, pageOf, operator } = await start()
    await bench.lease({ slug: 'wanted' })
    const [{ id }] = (await bench.call('GET', '/v1/leases')).body.leases
    await bench.call('POST', '/v1/holds', { targetType: 'lease', targetID: id, reason: 'debugging' })
    const page = await pageOf(operator, 'leases')
    await page.getByLabel('Select wanted').check()
    await confirm(page, 'Stop 1 lease', (dialog) => dialog.getByText(/Will not be deleted until.*Blocked by: hold.*debugging/).waitFor())
    await page.getByRole('row', { name: /wanted lh_\w+ released, held .*Not scheduled.*blocked by: hold/ }).waitFor()
    expect(await page.getByRole('link', { name: 'wanted' }).count()).toBe(1)
  })

  it('stops the selected leases after one confirmation that names them, and a user only their own', async () => {
    const { bench, pageOf, operator, member } = await start()
    await bench.lease({ slug: 'anns' }, { token: member })
    for (const slug of ['one', 'two', 'spared']) await bench.lease({ slug })
    const active = async () => (await bench.call('GET', '/v1/leases?state=active')).body.leases.map(({ slug }) => slug).toSorted()
    const reader = await pageOf(await bench.token('reader', 'default'), 'leases')
    await reader.getByLabel('Select one').check()
    expect(await button(reader, 'Stop 1 lease').isDisabled()).toBe(true)
    const own = await pageOf(member, 'leases')
    await own.getByLabel('Select anns').check()
    await confirm(own, 'Stop 1 lease')

    const page = await pageOf(operator, 'leases')
    for (const slug of ['one', 'two']) await page.getByLabel(`Select ${slug}`).check()
    const refuse = (route) => route.fulfill({ status: 503, json: { error: 'unavailable', message: 'try again' } })
    await page.route('**/release', refuse, { times: 1 })
    await button(page, 'Stop 2 leases').click()
    const dialog = page.getByRole('dialog')
    expect((await dialog.getByRole('listitem').allInnerTexts()).map((text) => text.split(' ')[0]).toSorted()).toEqual(['one', 'two'])
    expect([await checkLooks(page, 'stop-many'), await active()]).toEqual([[], ['one', 'spared', 'two']])
    await button(dialog, 'Stop 2 leases').click()
    await dialog.getByText(/^Stopped 1 of 2 leases. Not stopped: \w+: try again/).waitFor()
    await button(dialog, 'Stop 1 lease').click()
    await expect.poll(active).toEqual(['spared'])
  })
})
