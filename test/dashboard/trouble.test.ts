/** What the dashboard shows when something is wrong, in Chromium. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { reportFinding } from '../../src/engine/record.ts'
import { secret } from '../../src/lib/ids.ts'
import { addStop } from '../../src/store/stops.ts'
import { makeBench } from '../api/support.ts'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { startPostgres } from '../support/services/postgres.ts'
import { advance } from '../support/stores.ts'
import { until } from '../support/until.ts'
import { browserSuite, useBrowser } from './browser.ts'

browserSuite('the dashboard, when something is wrong,', () => {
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
    const overview = async () => {
      const { page } = await open(`${url}/${(await bench.call('POST', '/v1/sign-in-links', {})).body.fragment}`)
      await page.getByText('Time to verified deletion').waitFor()
      return page
    }
    return { bench, store, overview, url }
  }

  it('says that it is out of date 30 s after PostgreSQL has stopped, and stops its countdowns', { timeout: 120_000 }, async () => {
    const server = await startPostgres()
    const data = mkdtempSync(join(tmpdir(), 'leasehold-trouble-'))
    onTestFinished(async () => {
      await killCoordinators()
      await server.stop()
      rmSync(data, { recursive: true, force: true })
    })
    const token = secret('lhx_')
    writeFileSync(join(data, 'token'), token)
    const backends = JSON.stringify({ sim: { provider: 'simulated', default: true, config: { path: join(data, 'cloud') } } })
    const env = { LEASEHOLD_ADMIN_TOKEN_FILE: join(data, 'token'), LEASEHOLD_LOCAL_BACKEND: 'off', LEASEHOLD_BACKENDS: backends }
    const coordinator = await startCoordinator({ data, port: await freePort(), databaseUrl: server.url, env })
    const call = async (method, path, body?) => (await request(coordinator, token, method, path, body)).body
    const { lease } = await call('POST', '/v1/leases', { ttlSeconds: 600, idleTimeoutSeconds: 600 })
    await until(async () => (await call('GET', `/v1/leases/${lease.id}`)).lease.state === 'active', 'the lease is active')
    const { page } = await open(`${coordinator.url}/${(await call('POST', '/v1/sign-in-links', {})).fragment}`)
    await page.getByText('Time to verified deletion').waitFor()
    await page.clock.install()
    await page.reload()
    const countdown = page.locator('[data-label=When]')
    await countdown.waitFor()
    const banner = page.getByText('This page is out of date')
    expect(await banner.count()).toBe(0)

    await server.stop()
    await page.clock.fastForward(31_000)
    await banner.waitFor()
    const shown = await countdown.innerText()
    await page.clock.fastForward(3_600_000)
    await page.clock.runFor(2000)
    expect([shown, await countdown.innerText()]).toEqual([expect.stringMatching(/^in \d/), shown])
  })

  it('shows stopped removals, and what is not counted', async () => {
    const { store, overview } = await start()
    const page = await overview()
    expect(await page.getByText(/Removals were stopped|not listed or counted/).count()).toBe(0)
    await store.write((tx) => addStop(tx, { scope: '*', code: 'elsewhere', why: 'the database was restored', evidence: '{}', epoch: null }))
    await page.reload()
    await page.getByText(/Removals were stopped everywhere.*the database was restored/).waitFor()
    await page.getByText('not listed or counted').waitFor()
  })

  it("shows failing deletions and refused creates first, with the provider's reasons, until they succeed", async () => {
    const { bench, store, overview } = await start()
    const { lease } = await bench.lease({ slug: 'stuck' })
    bench.provider.onRemove = () => Promise.reject(new Error('the disk is locked'))
    bench.provider.onCreate = () => ({ kind: 'rejected', code: 'credentials_invalid', message: 'the key has expired' })
    await bench.call('POST', `/v1/leases/${lease.id}/release`, {})
    await bench.call('POST', '/v1/leases', {})
    const retryUntil = (what, holds) =>
      until(async () => {
        const { status } = (await bench.call('GET', '/v1/status')).body
        if (holds(status)) return true
        await advance(store, 20_000)
        bench.engine.context.signals.wake('remove')
        return false
      }, what)
    await retryUntil('both fail', ({ troubles, failingBackends }) => troubles.length > 0 && failingBackends.length > 0)
    const page = await overview()
    expect((await page.locator('main .notice').allInnerTexts()).slice(0, 2)).toEqual([
      expect.stringMatching(/refuses creates.*key has expired/s),
      expect.stringMatching(/Deletion of stuck is failing.*disk is locked/s),
    ])
    await page.getByRole('link', { name: 'local' }).click()
    await page.getByRole('heading', { name: 'local creates failing, deletions failing' }).waitFor()
    await page.getByText(/key has expired/).waitFor()
    Object.assign(bench.provider, { onRemove: undefined, onCreate: undefined })
    await bench.lease()
    await retryUntil('the deletion succeeds', ({ troubles }) => troubles.length === 0)
    await page
      .getByText(/refuses creates|is failing|s failing/)
      .first()
      .waitFor({ state: 'hidden' })
  })

  it('dismisses a finding, which the next sighting does not reopen', async () => {
    const { bench, store, overview, url } = await start()
    const target = { type: 'resource', id: 'scripted/a/clone', name: 'clone' }
    const sight = () =>
      store.write((tx) =>
        reportFinding(tx, { code: 'contradiction', project: 'default', scope: null, target, message: 'A clone.', evidence: {} }),
      )
    const queue = async () => (await bench.call('GET', '/v1/status')).body.status.review.items
    await sight()
    expect(await queue()).toHaveLength(1)
    const page = await overview()
    await page.goto(`${url}/#/findings/${(await bench.call('GET', '/v1/findings')).body.findings[0].id}`)
    await page.getByRole('button', { name: 'Dismiss, delete nothing' }).click()
    await page.getByRole('textbox', { name: 'Reason' }).fill('a known clone')
    await page.keyboard.press('Enter')
    await page.getByRole('dialog').waitFor({ state: 'hidden' })
    await sight()
    expect(await queue()).toEqual([])
  })
})
