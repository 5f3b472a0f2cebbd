/** Dialogs and pages in Chromium say what then happens. The tests build on each other. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { dropReleases } from '../../scripts/demo/application.ts'
import { addForgotten, dashboardSettings, populate, prepare } from '../../scripts/demo/dashboard.ts'
import { mute } from '../../scripts/demo/screen.ts'
import { makeStage } from '../../scripts/demo/stage.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { executable } from '../support/coordinator.ts'
import { makeRepository } from '../support/git.ts'
import { patience, until } from '../support/until.ts'
import { browserSuite, checkDialog, useBrowser } from './browser.ts'

const slow = { timeout: 180_000 * patience }

browserSuite('the dashboard', () => {
  let stage, stopSwarm
  const open = useBrowser()
  const list = async (path) => Object.values(await stage.ask(`/v1/${path}`))[0]
  const hold = async (targetType, targetID) => (await stage.ask('/v1/holds', { targetType, targetID, reason: 'wait 120 s' })).hold
  const lease = async (body) => (await stage.ask('/v1/leases', { backend: 'cloud', ...body })).lease
  beforeAll(async () => {
    mute()
    stage = await makeStage(dashboardSettings, executable)
    stopSwarm = await prepare(stage)
    await stage.serve()
    await addForgotten(stage)
    await populate(stage)
    await dropReleases(stage)
  }, slow.timeout)
  afterAll(async () => {
    await stage?.clear()
    stopSwarm?.()
  })

  const visit = async (page, address) => {
    await page.evaluate((hash) => location.assign(hash), `#/${address}`)
    await page.reload()
    await page.locator('h1').waitFor()
    await page.waitForFunction(() => !document.querySelector('.loading'))
  }
  const signIn = async (address = '') => {
    const link = `http://127.0.0.1:${stage.port}/${(await stage.ask('/v1/sign-in-links', {})).fragment}`
    const { page } = await open(link)
    await page.getByRole('heading', { name: 'Overview' }).waitFor()
    await visit(page, address)
    const shows = async (text, name) => {
      await page.getByText(text).first().waitFor()
      const folder = process.env['LEASEHOLD_TEST_SCREENSHOTS']
      if (folder && name) await page.screenshot({ path: join(folder, `${name}.png`), fullPage: true })
    }
    const press = (name, within = page) => within.getByRole('button', { name }).first().click()
    return { page, link, shows, press, dialog: page.getByRole('dialog') }
  }
  const orphanPlan = async () => (await list('plans?open=true')).find(({ provider }) => provider === 'simulated')

  it("shows every dialog's buttons without scrolling sideways", slow, async () => {
    const { page, press, dialog } = await signIn()
    const [clone] = await list('findings?code=contradiction')
    const dialogs = {
      [`leases/${(await lease({})).id}`]: ['Renew', 'Extend', 'Hold', 'Stop'],
      review: ['Freeze all', 'Lift hold'],
      [`plans/${(await orphanPlan()).id}`]: ['Cancel plan', 'Approve'],
      [`findings/${clone.id}`]: ['Dismiss', 'Resolve'],
      'backends/default/cloud': ['Sweep now', 'Freeze deletions'],
      'fleets/default/runners': ['Scale', 'Pause'],
    }
    for (const [address, names] of Object.entries(dialogs)) {
      await visit(page, address)
      for (const name of names) {
        await press(name)
        await expect.poll(() => dialog.getByText('Checking what follows').count()).toBe(0)
        expect(await checkDialog(page), name).toEqual([])
        await page.keyboard.press('Escape')
      }
    }
  })

  it('refreshes the forecast in an open dialog, and warns without one', slow, async () => {
    const { id } = await lease({ slug: 'held-once' })
    const held = await hold('lease', id)
    const { page, press, shows, dialog } = await signIn(`leases/${id}`)
    await press('Lift hold')
    await dialog.getByText(/Will be deleted when the lease expires/).waitFor()
    await stage.ask(`/v1/leases/${id}/heartbeat`, { idleTimeoutSeconds: 1 })
    await dialog.getByText(/Will be deleted at once/).waitFor()
    await shows('Will be deleted at once', 'lift')

    const other = await lease({ slug: 'held-twice' })
    const second = await hold('resource', `simulated/${other.location}/${other.cloudID}`)
    await visit(page, `leases/${other.id}`)
    await page.getByRole('button', { name: 'Lift hold' }).waitFor()
    await press('Stop')
    await dialog.getByText(/Will not be deleted until the block is lifted.*wait 120 s/).waitFor()
    await shows('This ends the lease', 'stop-held')
    await stage.run('hold', 'remove', second.id)
    await dialog.getByText(/Will be deleted at once/).waitFor()
    await page.route('**/v1/explain/**', (route) => route.abort())
    await dialog.getByText('There is no forecast. Deletion may be immediate.').waitFor()
    await press('Stop', dialog)
    await shows('Deleted by Leasehold.', 'stopped')
    await stage.run('hold', 'remove', held.id)
  })

  it("gives a held orphan's backstop, and a retained machine's stay, before the lift", slow, async () => {
    const [orphan] = (await orphanPlan()).removals
    const holds = [await hold('resource', orphan.target), await hold('lease', (await list('leases?search=model-eval'))[0].id)]
    const { page, press, shows, dialog } = await signIn(`resources/${encodeURIComponent(orphan.target)}`)
    await shows('If the hold or freeze is lifted now, its backstop destroys it at', 'held-orphan')
    await press('Lift hold')
    await dialog.getByText(/by its backstop/).waitFor()
    await shows('This hold no longer', 'lift-orphan')
    await visit(page, `holds/${holds[1].id}`)
    await press('Lift hold')
    await dialog.getByText(/the box is retained until you stop it/).waitFor()
    for (const { id } of holds) await stage.run('hold', 'remove', id)
  })

  it("shows a colleague's extension, and extends at the next confirmation", async () => {
    const { id, ttlSeconds } = await lease({})
    const { press, shows, dialog } = await signIn(`leases/${id}`)
    await press('Extend')
    await stage.ask(`/v1/leases/${id}/extend`, { bySeconds: 600 })
    await press('Extend', dialog)
    await shows('Someone else has extended the lease', 'extend')
    await press('Extend', dialog)
    await dialog.waitFor({ state: 'detached' })
    expect((await list(`leases/${id}`)).ttlSeconds).toBe(ttlSeconds + 600 + 3600)
  })

  it('stays on the page if a running sweep is closed', async () => {
    const { page, press, dialog } = await signIn('backends/default/cloud')
    const gate = Promise.withResolvers()
    await page.route('**/v1/sweeps', (route) => gate.promise.then(() => route.continue()))
    await press('Sweep now')
    await press('Sweep now', dialog)
    await press('Close', dialog)
    const answered = page.waitForResponse('**/v1/sweeps')
    gate.resolve()
    await (await answered).finished()
    await page.waitForResponse(/v1\/sweeps\?/)
    expect(new URL(page.url()).hash).toBe('#/backends/default/cloud')
  })

  it('stays signed in on a used link, and says why a revoked session ended', async () => {
    const { page, link, shows } = await signIn('leases')
    await page.goto(link)
    await page.getByRole('heading', { name: 'Overview' }).waitFor()
    await visit(page, 'events/abc')
    await page.getByRole('heading', { name: 'Not found' }).waitFor()
    await page.evaluate(() =>
      fetch('v1/session', { method: 'DELETE', headers: { authorization: `Bearer ${localStorage['leasehold.session']}` } }),
    )
    await page.reload()
    await shows('Your session has expired or was revoked', 'revoked')
    await page.goto(link)
    await page.getByRole('alert').waitFor()
  })

  it('keeps a trace of a dismissed clone, and says when it is gone', async () => {
    const [clone] = await list('findings?code=contradiction')
    await stage.ask(`/v1/findings/${clone.id}/dismiss`, { reason: 'a known copy' })
    const { page, shows } = await signIn('review')
    await shows('by admin: a known copy', 'review')
    const cloud = openCloud(`${stage.settings['LEASEHOLD_DATA']}/simulated.db`)
    cloud.end(clone.target.id.split('/').at(-1))
    cloud.close()
    await stage.ask('/v1/sweeps', { backend: 'cloud' })
    await visit(page, `findings/${clone.id}`)
    await shows('The resource is gone', 'clone-gone')
  })

  it("names a sweep's orphans, its freeze and its plan, which can still be cancelled", slow, async () => {
    const sweep = async () => (await stage.ask('/v1/sweeps', { backend: 'cloud' })).sweeps[0]
    await until(async () => (await sweep()).plan?.waiting === 2, 'both orphans wait')
    const plan = await orphanPlan()
    await stage.ask('/v1/freezes', { reason: 'wait 120 s' })
    await stage.ask(`/v1/plans/${plan.id}/approve`, { reason: 'seen' })
    await sweep()
    const started = (await list('sweeps?backend=cloud')).find((one) => one.plan?.removals.length === 2)
    const { page, press, shows, dialog } = await signIn(`sweeps/${started.id}`)
    expect(await page.locator('h1 .badge').innerText()).toMatch(/^needs another sweep, 2 orphans.*frozen$/i)
    await shows('2 deletions are frozen', 'sweep-frozen')
    await shows('wait 120 s')
    await page.getByRole('link', { name: 'deploy-test' }).click()
    await shows('Will it be deleted, and why?')
    await visit(page, 'review')
    await page.getByRole('link', { name: plan.id.slice(0, 15) }).click()
    await press('Cancel plan')
    await page.getByRole('textbox', { name: 'Reason' }).fill('not these')
    await press('Cancel plan', dialog)
    await dialog.waitFor({ state: 'detached' })
    await stage.run('freeze', '--lift')
    await until(async () => (await sweep()).plan?.waiting === 2, 'both orphans wait again')
    await visit(page, `plans/${plan.id}`)
    await shows(/Last cancelled by .*: not these/, 'plan')
    await shows('its backstop destroys it at')
    await stage.ask(`/v1/plans/${plan.id}/approve`, { reason: 'seen' })
    await until(async () => (await list(`plans/${plan.id}`)).status.code === 'finished', 'the orphans are deleted')
    await visit(page, `sweeps/${started.id}`)
    await shows('Already deleted', 'sweep-done')
  })

  it('calls a Swarm release held while it waits, and deleted once it is pruned', slow, async () => {
    const plan = (await list('plans?open=true')).find(({ provider }) => provider === 'swarm')
    const [{ target }] = plan.removals
    const { page, shows } = await signIn(`resources/${encodeURIComponent(target)}`)
    await shows(/only after plan pl_\w+ is approved/, 'release-waiting')
    await page.getByRole('link', { name: 'Open the plan' }).waitFor()
    const held = await hold('resource', target)
    await page.reload()
    await shows('Will not be deleted until the block is lifted', 'release-held')
    expect(await page.locator('main').innerText()).not.toMatch(/deletion resumes|with the box/)
    await stage.run('hold', 'remove', held.id)
    const waiting = async () =>
      (await list('plans?open=true')).find(({ provider, pending }) => provider === 'swarm' && pending.includes(target))
    await until(async () => (await waiting()) !== undefined, 'the release is planned again')
    await stage.ask(`/v1/plans/${(await waiting()).id}/approve`, { reason: 'seen' })
    await until(async () => (await list(`explain/${encodeURIComponent(target)}`)).verdict === 'gone', 'the release is pruned')
    await visit(page, `resources/${encodeURIComponent(target)}`)
    await shows('Already deleted', 'release-pruned')
    await shows('Receipt')
    expect(await page.locator('main a[href^="#/removals"]').count()).toBe(0)
    expect(await page.getByRole('button', { name: /^Hold/ }).count()).toBe(0)
  })

  it('says that a dropped service stays without pruneResources, and offers no apply for it', slow, async () => {
    makeRepository(join(stage.folder, 'shop')).commit({ 'storefront.yml': 'services:\n  web: { image: "nginx:1.27" }\n' })
    await stage.run('swarm', 'apply', 'shop')
    const { page, shows } = await signIn('applications/shop')
    await shows('it stays, and only prune with syncPolicy.pruneResources deletes it', 'undeclared')
    await page.getByRole('row', { name: /storefront_cache storefront .*undeclared/i }).waitFor()
    expect(await page.getByRole('button', { name: 'Apply' }).count()).toBe(0)
  })

  it('asks for no approval of a cancelled prune plan', slow, async () => {
    const repository = makeRepository(join(stage.folder, 'shop'))
    for (const names of [['storefront', 'news', 'wiki'], ['storefront']]) {
      const releases = names.map((name) => ({ name, compose: ['storefront.yml'] }))
      repository.commit({ 'releases.yaml': JSON.stringify({ releases }) })
      await stage.run('swarm', 'apply', 'shop')
    }
    await until(async () => (await list('prune/status')).sweeps[0].plan !== null, 'the prune has a plan')
    const before = await stage.ask('/v1/prune/status')
    const cancelled = await stage.ask(`/v1/plans/${before.status.sweeps[0].plan.id}/drop`, { reason: 'not these' })
    const { page, shows } = await signIn()
    // The next prune sweep may save the plan again at any time.
    await page.route('**/v1/prune/status', (route) => route.fulfill({ json: before }))
    await page.route('**/v1/plans/pl_*', (route) => route.fulfill({ json: cancelled }))
    await visit(page, 'applications')
    await shows('by admin: not these', 'prune-cancelled')
    await expect.poll(() => page.getByText('needs approval').count()).toBe(0)
  })
})
