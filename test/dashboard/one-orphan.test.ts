/** An operator decides about one orphan in Chromium, and each dialog covers every machine that it affects. The tests build on each other. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { mute } from '../../scripts/demo/screen.ts'
import { makeStage } from '../../scripts/demo/stage.ts'
import { hex } from '../../src/lib/ids.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { executable } from '../support/coordinator.ts'
import { patience, until } from '../support/until.ts'
import { browserSuite, checkDialog, useBrowser } from './browser.ts'

const slow = { timeout: 180_000 * patience }
const anywhere = { page: null, location: null, kind: null }

browserSuite('deciding about one orphan', () => {
  let stage, cloud, leases, approver
  const open = useBrowser()
  const list = async (path) => Object.values(await stage.ask(`/v1/${path}`))[0]
  const sweep = () => stage.ask('/v1/sweeps', { backend: 'cloud' })
  const orphans = () => list('findings?code=orphan,protected&state=open')
  const orphanOf = async (slug) => (await orphans()).find(({ target }) => target.name === slug)
  const plan = async () => (await list('plans?state=waiting'))[0]
  const planOf = async (count) => {
    await until(async () => sweep().then(async () => (await plan())?.removals.length === count), `${count} orphans wait`)
    return plan()
  }
  const runs = (target) => cloud.get(target.split('/').at(-1))?.state === 'running'

  beforeAll(async () => {
    mute()
    stage = await makeStage({ LEASEHOLD_SWEEPS: JSON.stringify({ mode: 'approve', grace: '1s' }) }, executable)
    await stage.serve()
    const config = { group: 'machine', createDeadlineSeconds: 1, prices: { default: 0.25 }, currency: 'USD' }
    await stage.ask('/v1/backends', { name: 'cloud', provider: 'simulated', config })
    cloud = openCloud(`${stage.settings['LEASEHOLD_DATA']}/simulated.db`)
    const owner = (await stage.ask('/v1/tokens', { name: 'continuous.integration.of.the.platform.team@example.org', role: 'user' })).secret
    approver = (await stage.ask('/v1/tokens', { name: 'pat', role: 'approver' })).secret
    cloud.addFault({ operation: 'list', effect: 'lag', count: null, lengthMs: 600_000, ...anywhere })
    leases = {}
    for (const slug of ['alpha', 'beta', 'gamma', 'delta', 'epsilon', 'zeta']) {
      cloud.addFault({ operation: 'create', effect: 'error-after', count: 1, lengthMs: null, ...anywhere })
      const { id } = (await stage.ask('/v1/leases', { backend: 'cloud', slug, createAttemptID: `cat_${hex(16)}` }, owner)).lease
      await until(async () => (await list(`leases/${id}`)).state === 'active', `${slug} is active`)
      leases[slug] = await list(`leases/${id}`)
    }
    cloud.clearFaults()
    await planOf(6)
  }, slow.timeout)
  afterAll(async () => {
    cloud?.close()
    await stage?.clear()
  })

  const linkFor = async (token) => `http://127.0.0.1:${stage.port}/${(await stage.ask('/v1/sign-in-links', {}, token)).fragment}`
  const signIn = async (address, token) => {
    const { page } = await open(await linkFor(token))
    await page.getByRole('heading', { name: 'Overview' }).waitFor()
    const visit = async (to) => {
      await page.evaluate((hash) => location.assign(hash), `#/${to}`)
      await page.reload()
      await page.locator('h1').waitFor()
      await page.waitForFunction(() => !document.querySelector('.loading'))
    }
    await visit(address)
    const dialog = page.getByRole('dialog')
    const shows = async (text, name, within = page) => {
      await within.getByText(text).first().waitFor()
      const folder = process.env['LEASEHOLD_TEST_SCREENSHOTS']
      if (folder && name) await page.screenshot({ path: join(folder, `orphan-${name}.png`), fullPage: within === page })
    }
    const press = (name) => page.getByRole('button', { name }).first().click()
    const confirm = async (reason) => {
      await dialog.getByRole('textbox', { name: 'Reason' }).fill(reason)
      await dialog.locator('[type=submit]').click()
      await dialog.waitFor({ state: 'detached' })
    }
    return { page, dialog, visit, shows, press, confirm }
  }

  it('says that the overview leaves orphans out, and shows the cost beside a long name', async () => {
    const { page, shows } = await signIn('')
    await shows('The first 5. All orphans', 'overview')
    expect(
      await page.evaluate(() => [...document.querySelectorAll('.rows')].filter((one) => one.scrollWidth > one.clientWidth).length),
    ).toBe(0)
  })

  it('lets an approver cancel a plan, hold one orphan from that dialog, and approve one other', slow, async () => {
    const first = await plan()
    const { page, dialog, visit, shows, press, confirm } = await signIn(`plans/${first.id}`, approver)
    await press('Cancel plan')
    await shows('Hold alpha', 'cancel', dialog)
    await confirm('ask the owners')
    await visit(`plans/${(await planOf(6)).id}`)
    await press('Cancel plan')
    await dialog.getByRole('link', { name: /^Hold alpha/ }).click()
    await shows(/Leasehold will not delete alpha \(simulated/, 'hold', dialog)
    await confirm('has results')

    const later = await planOf(5)
    const [chosen, ...rest] = later.removals.toSorted((a, b) => Number(b.name === 'beta') - Number(a.name === 'beta'))
    await visit(`plans/${later.id}`)
    expect(await page.getByText(/Last cancelled by pat .*: ask the owners/).count()).toBe(5)
    for (const { target } of rest) await page.getByRole('checkbox', { name: target }).uncheck()
    await shows('Untick an entry', 'plan')
    await press('Approve, delete 1 machine')
    await shows('Left out: 4 orphans', 'approve', dialog)
    await confirm('unused')
    await shows('Deleted and verified', 'approved')
    expect([chosen, ...rest].map(({ target }) => runs(target))).toEqual([false, true, true, true, true])

    await visit(`events?target=${leases.beta.cloudID}`)
    await page.getByRole('row', { name: /Verified deletion.*another machine of the same box/ }).waitFor()
    expect(await page.getByRole('row', { name: /ready.*another machine/ }).count()).toBe(0)
    await shows(`resource ${chosen.target.split('/').at(-1)}`, 'events')
    await visit(`findings/${(await orphanOf('alpha')).id}`)
    await press('Lift hold')
    await confirm('saved')
    expect(await list('holds')).toEqual([])
  })

  it("names the lease's hold on its duplicate's page, with the outcome for both machines", slow, async () => {
    const { id, cloudID } = leases.gamma
    const { hold } = await stage.ask('/v1/holds', { targetType: 'lease', targetID: id, reason: 'debugging' })
    await stage.ask(`/v1/leases/${id}/release`, {})
    await until(async () => sweep().then(async () => (await orphanOf('gamma')).code === 'protected'), 'the duplicate is held')
    const { target } = await orphanOf('gamma')
    const { page, dialog, shows, press } = await signIn(`resources/${encodeURIComponent(target.id)}`)
    await press('Lift hold')
    await shows('no longer protects the lease gamma', undefined, dialog)
    const outcomeOf = (machine) => dialog.getByRole('listitem').filter({ hasText: `gamma (${machine})` })
    await outcomeOf(target.id.split('/').at(-1))
      .getByText(/approv/)
      .waitFor()
    await outcomeOf(cloudID).getByText('Will be deleted at once').waitFor()
    await shows('Will be deleted at once', 'lift', dialog)
    await page.keyboard.press('Escape')

    await page.route('**/machines', (route) => route.abort())
    await press('Lift hold')
    await shows('There is no forecast', undefined, dialog)
    expect(await dialog.locator('[type=submit]').isEnabled()).toBe(true)
    await stage.run('hold', 'remove', hold.id)
  })

  it("shows a dismissed orphan's forecast, and offers a hold", async () => {
    const { dialog, shows, press } = await signIn(`findings/${(await orphanOf('delta')).id}`)
    await press('Dismiss')
    await shows(/deleted only (with|after).*approv/, 'dismiss', dialog)
    expect(await dialog.innerText()).not.toMatch(/delete nothing|bill continues/)
    await dialog.getByRole('link', { name: 'hold it instead' }).click()
    await shows('Leasehold will not delete delta', undefined, dialog)
  })

  it('counts and names what a freeze keeps, and says that another freeze remains', slow, async () => {
    const waiting = await planOf(5)
    await stage.ask('/v1/freezes', { reason: 'audit' })
    await stage.ask(`/v1/plans/${waiting.id}/approve`, { reason: 'seen', only: ['delta'] })
    await sweep()
    await stage.ask(`/v1/leases/${leases.zeta.id}/release`, {})
    const { page, dialog, visit, shows, press } = await signIn(`sweeps/${(await sweep()).sweeps[0].id}`)
    await page.getByRole('row', { name: /delta.*removal.*in progress/i }).waitFor()
    await shows('froze deletions', 'sweep')
    await press('Lift freeze')
    await shows(/Deleted at once.*2 machines: delta \(.*zeta \(/, 'unfreeze', dialog)
    await stage.ask('/v1/freezes', { scope: waiting.scope, reason: 'billing' })
    await visit('review')
    await press('Lift freeze')
    await shows(/Another freeze remains on backend cloud/, undefined, dialog)
    await shows('Still blocked by another hold or freeze', 'two-freezes', dialog)
    expect(await dialog.innerText()).not.toMatch(/resume|at once/i)
  })

  it("keeps a long dialog's buttons in view", slow, async () => {
    for (let left = 11; left > 0; left -= 1) await stage.ask('/v1/leases', { backend: 'cloud' })
    const { page, dialog, shows, press } = await signIn('leases?show=live')
    for (let at = 0; at < 11; at += 1) await page.getByRole('checkbox').nth(at).check()
    await press(/^Stop \d+ leases/)
    await shows('Will not be deleted until', 'stop-many', dialog)
    expect(await checkDialog(page)).toEqual([])
  })

  it('says that a sign-in link was used, and revokes the session that a valid one replaces', async () => {
    const { page, shows } = await signIn('')
    const secret = () => page.evaluate(() => localStorage['leasehold.session'])
    const first = await secret()
    const used = await linkFor(approver)
    await (await open(used)).page.getByRole('heading', { name: 'Overview' }).waitFor()
    await page.goto(used)
    await shows('has expired or was already used', 'used-link')
    expect(await secret()).toBe(first)
    await page.goto(await linkFor(approver))
    await shows('approver, all projects')
    const answer = await fetch(`http://127.0.0.1:${stage.port}/v1/session`, { headers: { authorization: `Bearer ${first}` } })
    expect(answer.status).toBe(401)
  })

  it("says before a discard that the orphan's plan still needs approval", slow, async () => {
    for (const { scope } of await list('freezes')) await stage.run('freeze', '--lift', ...(scope === '*' ? [] : ['--scope', scope]))
    const { target } = await orphanOf('epsilon')
    cloud.addTags(target.id.split('/').at(-1), { DoNotDelete: 'true' })
    await until(async () => sweep().then(async () => (await orphanOf('epsilon')).code === 'protected'), 'the label is seen')
    const { dialog, shows, press } = await signIn(`resources/${encodeURIComponent(target.id)}`, approver)
    await press('Discard')
    await shows('only if you also approve its plan', 'discard', dialog)
    expect(await dialog.innerText()).not.toContain('permanently deletes')
  })
})
