/** The dashboard in Chromium on an API in this process: Swarm applications on a fake Swarm, and a large database. */
import { expect, it, onTestFinished } from 'vitest'
import { makeBench } from '../api/support.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { compose, pruneController, pruneScratch, releaseFile, stopClock } from '../support/prune-world.ts'
import { testScope } from '../support/scripted-provider.ts'
import { seedLeases } from '../support/seed.ts'
import { FakeSwarm } from '../support/swarm-engine.ts'
import { browserSuite, checkLooks, useBrowser } from './browser.ts'

browserSuite('the dashboard', () => {
  const open = useBrowser()
  const newStore = async () => {
    const database = sqliteDatabase()
    const store = await database.open()
    onTestFinished(() => store.close().then(() => database.drop()))
    return store
  }
  const signIn = async (store, options = {}) => {
    const bench = await makeBench(store, { start: false, ...options })
    onTestFinished(() => bench.close())
    const url = await bench.api.listen({ host: '127.0.0.1', port: 0 })
    const opened = await open(`${url}/${(await bench.call('POST', '/v1/sign-in-links', {})).body.fragment}`)
    await opened.page.getByText('Time to verified deletion').waitFor()
    return { ...opened, bench }
  }

  it('shows a Swarm application, and applies only the plan that it has shown', async () => {
    const [store, scratch] = [await newStore(), pruneScratch()]
    await stopClock(store)
    const repository = scratch.repository('repo')
    repository.commit({ 'edge.releases.yaml': releaseFile({ web: {}, old: {} }), 'web.yml': compose(), 'old.yml': compose() })
    scratch.appSet({ name: 'edge', automated: false })
    const controller = await pruneController(scratch, store, { swarms: { '': new FakeSwarm().engine } })
    onTestFinished(async () => (await controller.prune.stop(0), scratch.remove()))
    const { page, bench } = await signIn(store, { prune: controller.prune })
    await controller.round()
    await bench.call('POST', '/v1/prune/applications/edge/apply', {})
    await controller.round()
    repository.commit({ 'edge.releases.yaml': releaseFile({ web: {} }), 'web.yml': compose('app:2') })
    await controller.later(3_600_000)

    await page.getByRole('link', { name: 'Applications' }).click()
    await page.getByRole('row', { name: /edge.*out of sync/ }).waitFor()
    const problems = await checkLooks(page, 'applications')
    await page.getByRole('link', { name: 'edge', exact: true }).click()
    expect([await page.locator('del').last().textContent(), await page.locator('ins').last().textContent()]).toEqual(['− app:1', '+ app:2'])
    const rowsOf = (name) =>
      page
        .locator('section', { has: page.getByRole('heading', { name }) })
        .locator('tbody tr')
        .allInnerTexts()
    problems.push(...(await checkLooks(page, 'application')))
    expect(await rowsOf('Services')).toEqual([expect.stringMatching(/web_.*app:1\s+\d of 1\s+pending/s)])
    expect(await rowsOf('Waiting to be pruned')).toEqual([expect.stringMatching(/service old_/)])

    const dialog = page.getByRole('dialog')
    const apply = async (image, meanwhile) => {
      await page.getByRole('button', { name: 'Apply' }).click()
      await dialog.getByText(`+ ${image}`).first().waitFor()
      await meanwhile()
      await dialog.getByRole('button', { name: 'Apply' }).click()
      await expect.poll(() => dialog.allInnerTexts()).toEqual([])
      await controller.round()
      await page.reload()
    }
    await apply('app:2', () => repository.commit({ 'web.yml': compose('app:3') }))
    await page.getByRole('alert').getByText('Nothing was applied').waitFor()
    await apply('app:3', async () => problems.push(...(await checkLooks(page, 'apply'))))
    await expect.poll(async () => (await rowsOf('Recent commits'))[0]).toMatch(/web, revision 2\s+current/)
    expect([problems, await page.getByRole('button', { name: 'Apply' }).count()]).toEqual([[], 0])

    repository.commit({ 'web.yml': 'services: {app: {image: x, pid: host}}' })
    await controller.later(3_600_000)
    await page.getByRole('navigation').getByRole('link', { name: 'Overview' }).click()
    await page.reload()
    await page.getByText('Application edge is failing').getByRole('link').click()
    await page.getByText(/^web\.yml:1:\d+: /).waitFor()
  })

  it('shows that a plan starts a service empty, and approves it', async () => {
    const [store, scratch] = [await newStore(), pruneScratch()]
    await stopClock(store)
    const mounting = (key) => JSON.stringify({ services: { db: { image: 'db:1', volumes: [`${key}:/data`] } }, volumes: { [key]: {} } })
    scratch.repository('repo').commit({ 'edge.releases.yaml': releaseFile({ pg: {} }), 'pg.yml': mounting('data') })
    scratch.appSet({ name: 'edge' })
    const controller = await pruneController(scratch, store, { swarms: { '': new FakeSwarm().engine } })
    onTestFinished(async () => (await controller.prune.stop(0), scratch.remove()))
    const { page } = await signIn(store, { prune: controller.prune })
    await controller.round()
    scratch.repository('repo').commit({ 'pg.yml': mounting('fresh') })
    await controller.later(3_600_000)
    await page.getByRole('link', { name: 'Applications' }).click()
    await page.getByRole('link', { name: 'edge', exact: true }).click()
    await page.getByRole('button', { name: 'Apply' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText('loses its volume pg_data').waitFor()
    await dialog.getByRole('button', { name: 'Apply' }).click()
    await expect.poll(() => dialog.allInnerTexts()).toEqual([])
    await controller.round()
    expect(await controller.shown('edge')).toMatchObject({ sync: 'synced', ended: { outcome: 'applied' } })
  })

  it('loads no more leases than it shows, however many there are', async () => {
    const store = await newStore()
    const { page, responses } = await signIn(store)
    const seeding = { owner: 'ci', provider: 'process', backend: 'local', scope: testScope, createdAgoMs: 1000, endsInMs: 3_600_000 }
    await seedLeases(store, { count: 2000, ...seeding })
    const shown = () => page.locator('tbody small.mono').allTextContents()
    for (const name of ['Machines', 'Usage', 'Review', 'Backends', 'Fleets', 'Events', 'Overview']) {
      await page.getByRole('navigation').getByRole('link', { name }).click()
      await page.getByRole('heading', { name, exact: true }).waitFor()
    }
    await page.getByRole('link', { name: 'Live leases 2,000' }).click()
    await page.getByRole('link', { name: 'Older' }).waitFor()
    const newest = await shown()
    await page.getByRole('link', { name: 'Older' }).click()
    await expect.poll(async () => new Set([...newest, ...(await shown())]).size).toBe(100)
    await page.getByLabel('Mine').check()
    await page.getByText('No lease matches').waitFor()
    const answers = await Promise.all(responses.filter((one) => one.url().includes('/v1/')).map((one) => one.text()))
    const leases = answers.map((text) => JSON.parse(text).leases?.length ?? 0)
    expect([newest.length, Math.max(...leases), Math.max(...answers.map(({ length }) => length)) < 150_000]).toEqual([50, 51, true])
  })
})
