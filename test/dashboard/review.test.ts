/** The dashboard in Chromium, on the real coordinator that `npm run demo -- --dashboard` fills. The tests build on each other. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { dropReleases } from '../../scripts/demo/application.ts'
import { addForgotten, dashboardSettings, populate, prepare } from '../../scripts/demo/dashboard.ts'
import { mute } from '../../scripts/demo/screen.ts'
import { makeStage } from '../../scripts/demo/stage.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { executable } from '../support/coordinator.ts'
import { patience, until } from '../support/until.ts'
import { browserSuite, checkLooks, useBrowser } from './browser.ts'

const markup = '<img src=x onerror=alert(1)>'

browserSuite('the dashboard', () => {
  let stage, stopSwarm
  const open = useBrowser()
  beforeAll(async () => {
    mute()
    stage = await makeStage(dashboardSettings, executable)
    stopSwarm = await prepare(stage)
    await stage.serve()
    await addForgotten(stage)
    await populate(stage, { note: markup, turned: 'a\u202eb' })
  }, 180_000 * patience)
  afterAll(async () => (await stage?.clear(), stopSwarm?.()))

  const newLink = async (...flags) => JSON.parse((await stage.run('dashboard', '--json', ...flags)).out).url
  const signIn = async (link?) => {
    const opened = await open(link ?? `http://127.0.0.1:${stage.port}/${(await stage.ask('/v1/sign-in-links', {})).fragment}`)
    await opened.page.getByRole('heading', { name: 'Overview' }).waitFor()
    return opened
  }
  const go = (page, address) => page.evaluate((hash) => void (location.hash = hash), `#/${address}`)
  const first = async (path) => Object.values(await stage.ask(`/v1/${path}`))[0][0]
  const confirm = async (page, name, reason) => {
    await page.getByRole('button', { name }).first().click()
    await page.getByRole('textbox', { name: 'Reason' }).fill(reason)
    await page.keyboard.press('Enter')
    await page.getByRole('dialog').waitFor({ state: 'hidden' })
  }

  it('loads its first page in under 150 kB, and keeps no cookie and no code in the address', async () => {
    const { page, responses } = await signIn()
    await page.getByText('Time to verified deletion').waitFor()
    await page.getByText('$0.50 an hour').waitFor()
    await page.evaluate(() => document.fonts.ready)
    const finished = responses.filter((response) => !response.url().includes('/events'))
    const sizes = await Promise.all(finished.map(async (response) => (await response.request().sizes()).responseBodySize))
    const bytes = sizes.reduce((sum, size) => sum + size)
    process.stdout.write(`the first page is ${bytes} bytes in ${sizes.length} responses\n`)
    expect([bytes > 50_000, bytes < 150_000]).toEqual([true, true])
    expect([await page.context().cookies(), new URL(page.url()).hash]).toEqual([[], '#/'])
  })

  it('has no serious accessibility problem on any page, in either theme or on a phone', { timeout: 240_000 * patience }, async () => {
    const { page } = await signIn()
    const ended = await first('leases?state=released')
    const { hold } = await stage.ask('/v1/holds', {
      targetType: 'lease',
      targetID: (await first('leases?search=gpu-bench')).id,
      reason: markup,
    })
    const addresses = {
      overview: '',
      machines: 'machines',
      usage: 'usage',
      leases: 'leases?show=all',
      lease: `leases/${(await first('leases?search=deploy-test')).id}`,
      'ended-lease': `leases/${ended.id}`,
      removal: `removals/${ended.cleanup.removalID}`,
      review: 'review',
      finding: `findings/${(await first('findings?code=orphan&state=open')).id}`,
      resource: `resources/${encodeURIComponent((await first('findings?code=contradiction')).target.id)}`,
      plan: `plans/${(await first('plans?state=waiting')).id}`,
      hold: `holds/${hold.id}`,
      backends: 'backends',
      backend: 'backends/default/cloud',
      sweep: `sweeps/${(await first('sweeps?backend=cloud')).id}`,
      fleets: 'fleets',
      fleet: 'fleets/default/runners',
      'demo-applications': 'applications',
      events: 'events',
      event: 'events/9',
      'not-found': 'nothing',
    }
    const problems = []
    for (const [name, address] of Object.entries(addresses)) {
      await go(page, address)
      problems.push(...(await checkLooks(page, name)), ...(await page.getByRole('alert').allTextContents()))
    }
    await go(page, `${addresses.finding}?hold`)
    await page.getByRole('dialog').waitFor()
    problems.push(...(await checkLooks(page, 'dialog')))
    await page.keyboard.press('Escape')
    await page.getByRole('button', { name: 'Sign out' }).click()
    await page.getByLabel('Or paste a token').waitFor()
    expect([...problems, ...(await checkLooks(page, 'sign-in'))]).toEqual([])
    expect((await stage.ask('/v1/holds')).holds.map(({ reason }) => reason).toSorted()).toEqual([markup, 'core dump not copied yet'])
  })

  it('takes the key / as soon as the search box is shown', async () => {
    const { page } = await signIn()
    await page.evaluate(() => {
      const observer = new MutationObserver(() => {
        if (!document.querySelector('[type=search]')) return
        observer.disconnect()
        document.body.dispatchEvent(new KeyboardEvent('keydown', { key: '/', bubbles: true }))
      })
      observer.observe(document.body, { childList: true, subtree: true })
    })
    await go(page, 'leases')
    await page.getByRole('link', { name: 'deploy-test' }).waitFor()
    expect(await page.evaluate(() => document.activeElement.type)).toBe('search')
  })

  it('shows markup in a label and in a reason as text', async () => {
    const { page } = await signIn()
    await page.getByRole('link', { name: 'Leases', exact: true }).click()
    await page.getByRole('searchbox').waitFor()
    await page.keyboard.press('/')
    await page.keyboard.type('DEPLOY-')
    await expect.poll(() => page.getByRole('row').count()).toBe(2)
    await page.getByRole('link', { name: 'deploy-test' }).click()
    await page.getByText(`note=${markup}`).first().waitFor()
    await page.getByText('turned=a\ufffdb').first().waitFor()
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
    await page.locator('.command', { hasText: 'Delete the box now' }).getByRole('button').click()
    await expect.poll(() => page.evaluate(() => navigator.clipboard.readText())).toMatch(/^leasehold stop lh_\w+$/)
    await go(page, 'review')
    await page.getByRole('link', { name: markup }).waitFor()
    expect(await page.locator('img').count()).toBe(0)
  })

  it('offers a reader no action, and signs the browser out when its pasted token is revoked', async () => {
    const { secret, token } = await stage.ask('/v1/tokens', { name: 'viewer', role: 'reader' })
    const { page } = await open(`http://127.0.0.1:${stage.port}/#/plans/${(await first('plans?state=waiting')).id}`)
    await page.getByLabel('Or paste a token').fill(secret)
    await page.keyboard.press('Enter')
    expect(await page.getByRole('button', { name: /^Approve/ }).isDisabled()).toBe(true)
    await go(page, 'review')
    await page
      .getByRole('button', { name: /^Lift hold/ })
      .first()
      .waitFor()
    expect(await page.locator('main .actions button:enabled, main td button:enabled').count()).toBe(0)
    expect(await page.evaluate(() => JSON.stringify(localStorage))).not.toContain(secret)
    await stage.run('admin', 'token', 'revoke', token.id)
    await page.getByLabel('Or paste a token').waitFor()
  })

  const rowsOf = (page, name) =>
    page
      .locator('section', { has: page.getByRole('heading', { name, exact: true }) })
      .locator('tbody tr')
      .allInnerTexts()

  it('answers on its first screen what costs most, what needs review and what is deleted next', async () => {
    const { lease } = await stage.ask('/v1/leases', { backend: 'cloud', slug: 'short', ttlSeconds: 900, idleTimeoutSeconds: 900 })
    const { page } = await signIn()
    await expect.poll(async () => (await rowsOf(page, 'Next deletions'))[0]).toMatch(/short\s+admin\s+in 1\d min\s+expiry/)
    await expect.poll(async () => (await rowsOf(page, 'Most expensive machines'))[0]).toMatch(/model-eval.*admin\s+\$3\.06/s)
    await expect
      .poll(() => rowsOf(page, 'Needs review'))
      .toEqual([expect.stringMatching(/plan waiting.*deploy-test.*\$0\.50/s), expect.stringMatching(/gpu-bench \(i-\w+\).*unknown/s)])
    const card = await page.locator('section', { hasText: 'Next deletions' }).boundingBox()
    expect([(await rowsOf(page, 'Next deletions')).length, card.y + card.height < 800]).toEqual([5, true])

    await stage.ask('/v1/holds', { targetType: 'lease', targetID: 'short', reason: 'a crash' })
    await page.reload()
    await expect.poll(async () => (await rowsOf(page, 'Next deletions')).map((row) => row.includes('short'))).toEqual(Array(5).fill(false))
    await go(page, 'leases')
    await page.getByRole('row', { name: /short.*active, held.*Not scheduled.*blocked by: hold/ }).waitFor()
    await page.getByRole('row', { name: /nightly-load.* active ci.*by expiry, unless renewed/ }).waitFor()
    await go(page, 'review')
    await expect.poll(async () => (await rowsOf(page, 'Holds')).join()).toMatch(/short\s+lh_/)
    await go(page, `leases/${lease.id}`)
    await page.getByRole('heading', { name: 'short active, held' }).waitFor()
    await stage.run('hold', 'remove', 'short')
    await stage.ask(`/v1/leases/${lease.id}/release`, {})
  })

  it('puts a failing account and a freeze first, and shows one forecast for an orphan on every page', async () => {
    const cloud = openCloud(`${stage.settings.LEASEHOLD_DATA}/simulated.db`)
    onTestFinished(() => cloud.close())
    cloud.addFault({ operation: 'list', effect: 'error-before', count: null, lengthMs: null, page: null, location: null, kind: null })
    await stage.ask('/v1/sweeps', { backend: 'cloud' })
    const { page } = await signIn()
    expect((await stage.run('status')).out).toMatch(/failing +reads of backend default\/cloud, first failure .*internal error/)
    await page.getByText(/account of backend cloud is failing.*First failure: .*internal error/).waitFor()
    const deletions = async (address) => {
      await go(page, address)
      await page
        .getByRole('heading', { name: address.split('?')[0] || 'overview' })
        .first()
        .waitFor()
      const cell = page.getByRole('row', { name: /migration-check/ }).locator('[data-label=Deletion]')
      return (await cell.innerText()).replace(/^in .*/, 'in').replace(/ at .*/, '')
    }
    const shown = [await deletions(''), await deletions('review'), await deletions('machines?kind=orphan')]
    expect(shown).toEqual(Array(3).fill('in\nits backstop destroys it\notherwise blocked by: approval'))

    await stage.ask('/v1/freezes', { reason: 'outage' })
    await go(page, '')
    await page.getByText(/admin froze deletions everywhere (now|.* ago): outage/).waitFor()
    await page.getByText('No deletion is scheduled').waitFor()
    expect(await checkLooks(page, 'bad-day')).toEqual([])
    await stage.run('freeze', '--lift')
    cloud.clearFaults()
    await stage.ask('/v1/sweeps', { backend: 'cloud' })
    await page.getByText('is failing').waitFor({ state: 'hidden' })
  })

  it('explains an orphan, holds it, lifts the hold, approves the plan and shows the receipt', async () => {
    const { page } = await signIn()
    const asked = page.waitForRequest(/\/explain\/fd_/)
    await page.locator('section', { hasText: 'Open the plan' }).getByRole('link', { name: 'deploy-test' }).click()
    await asked
    await page.getByText('Evidence', { exact: true }).click()
    await page.getByText(/Ownership of machine .* is verified/).waitFor()
    const orphan = new URL(page.url()).hash.slice(2)
    const reasons = async () => (await stage.ask('/v1/holds')).holds.map(({ reason }) => reason)
    await confirm(page, 'Hold, block deletion', 'checking its disk')
    expect(await reasons()).toContain('checking its disk')
    await page.getByRole('link', { name: 'Open the plan' }).click()
    await page.getByRole('button', { name: 'Approve, delete 1 machine' }).waitFor()
    await page.goBack()
    await confirm(page, 'Lift hold, allow deletion', 'nothing on it')
    expect(await reasons()).not.toContain('checking its disk')
    expect(JSON.stringify(await stage.ask('/v1/admin/audit?limit=500'))).toContain('nothing on it')

    await go(page, 'review')
    await page.getByRole('link', { name: /^pl_/ }).click()
    const { cloudID } = await first('leases?search=deploy-test')
    const row = await page.getByRole('row', { name: /deploy-test/ }).innerText()
    expect(row).toMatch(new RegExp(`Duplicate.*Lease deploy-test.* uses ${cloudID}, which is not affected`))
    expect(row).toMatch(/machine \S+ \(running\)\n+disk /)
    expect(row).not.toContain('busy')
    await confirm(page, 'Approve, delete 2 machines', 'both are leaks')
    await go(page, orphan)
    const receipt = page.locator('section', { has: page.getByRole('heading', { name: 'Receipt' }) })
    await receipt.getByText('Deleted by Leasehold.').waitFor()
    expect(await receipt.textContent()).toContain('both are leaks')
    expect(await checkLooks(page, 'receipt')).toEqual([])
  })

  it('finds the most expensive machine and its owner, sorts, and filters events', async () => {
    const { page } = await signIn()
    const tile = page.getByRole('link', { name: /^Running machines/ })
    const shown = Number(await tile.locator('strong').textContent())
    await tile.click()
    const rows = page.locator('tbody tr')
    await expect.poll(() => rows.first().innerText()).toMatch(/model-eval.*retained\s+admin.*\$3\.06/s)
    expect(await rows.count()).toBe(shown)
    await page.getByRole('button', { name: 'Cost' }).click()
    await expect.poll(() => rows.last().innerText()).toContain('model-eval')
    await go(page, 'events')
    await page.getByLabel('Subject').selectOption('Holds and freezes')
    await expect
      .poll(async () => (await rows.allInnerTexts()).map((text) => text.includes('Hold ')))
      .toEqual([...Array(2).fill(true), false, false, ...Array(4).fill(true)])
    await go(page, 'applications')
    await page.getByRole('row', { name: /shop.*synced/ }).waitFor()
  })

  it("lets an owner find a lease by its cloud id, renew, extend and stop it, but not another user's", async () => {
    const { secret } = await stage.ask('/v1/tokens', { name: 'lee', role: 'user' })
    const { lease } = await stage.ask('/v1/leases', { backend: 'cloud', slug: 'mine' }, secret)
    const { page } = await open(`http://127.0.0.1:${stage.port}/#/leases/${(await first('leases?search=nightly-load')).id}`)
    await page.getByLabel('Or paste a token').fill(secret)
    await page.keyboard.press('Enter')
    expect(await page.getByRole('button', { name: /^Stop/ }).isDisabled()).toBe(true)
    await go(page, 'leases')
    await page.getByRole('searchbox').fill(lease.cloudID)
    await expect.poll(() => page.getByRole('row').count()).toBe(2)
    await page.getByRole('link', { name: 'mine' }).click()
    const act = async (name, fill?) => {
      await page.getByRole('button', { name }).click()
      await fill?.()
      await page.getByRole('dialog').getByRole('button', { name }).click()
      await page.getByRole('dialog').waitFor({ state: 'hidden' })
      return (await stage.ask(`/v1/leases/${lease.id}`)).lease
    }
    expect((await act('Renew')).lastTouchedAt > lease.lastTouchedAt).toBe(true)
    expect((await act('Extend', () => page.getByLabel('Raise the idle timeout').uncheck())).ttlSeconds).toBe(lease.ttlSeconds + 3600)
    await page.getByText(/TTL of mine was extended.*idle timeout still ends the lease earlier, after 30 min/).waitFor()
    const longer = await act('Extend', async () => {
      expect(await checkLooks(page, 'extend')).toEqual([])
    })
    expect(Date.parse(longer.expiresAt) - Date.parse(lease.createdAt)).toBe((lease.ttlSeconds + 7200) * 1000)
    expect(await act('Stop, delete the machine')).toMatchObject({ state: 'released', releaseDeletesServer: true })
  })

  it('filters lists by project, and offers Discard only for what is kept', async () => {
    await stage.ask('/v1/projects', { name: 'data' })
    await stage.ask('/v1/backends', {
      name: 'disks',
      project: 'data',
      provider: 'simulated',
      config: { group: 'full', cascade: 'auto-delete' },
    })
    const { lease } = await stage.ask('/v1/leases', { project: 'data', slug: 'dataset' })
    const { page } = await signIn()
    for (const list of ['leases', 'machines', 'backends']) {
      await go(page, list)
      await page.getByRole('heading', { name: list }).waitFor()
      await page.getByLabel('Project').selectOption('data')
      await expect.poll(() => page.locator('tbody tr').allInnerTexts()).toEqual([expect.stringContaining('disks')])
    }
    const cloud = openCloud(`${stage.settings.LEASEHOLD_DATA}/simulated.db`)
    onTestFinished(() => cloud.close())
    const disk = cloud.all().find(({ kind, tags }) => kind === 'disk' && Object.values(tags).includes(lease.ref))
    cloud.attach({ member: disk.id, target: lease.cloudID, onEnd: 'keep' })
    await stage.ask(`/v1/leases/${lease.id}/release`, {})
    await until(async () => (await stage.ask(`/v1/leases/${lease.id}`)).lease.cleanup.remaining?.length === 1, 'only the disk remains')
    await page.route('**/keeping/*', (call) => call.fulfill({ status: 503, json: { error: 'backend_unavailable', message: 'no answer' } }))
    await go(page, `resources/${encodeURIComponent(`simulated/${disk.location}/${disk.id}`)}`)
    await page.getByText('Discard is unavailable: no answer').waitFor()
    await page.unrouteAll()
    await page.reload()
    const buttons = () => page.locator('.page-head button').allInnerTexts()
    await expect.poll(buttons).toEqual(['Hold, block deletion', 'Discard, delete 1 resource'])
    expect(await checkLooks(page, 'kept-disk')).toEqual([])
    await confirm(page, 'Discard', 'copied')
    await until(async () => (await buttons()).length === 0, 'no action applies')
    expect(cloud.get(disk.id)).toBeNull()
  })

  it("lists an owner's live leases when their token is revoked", async () => {
    const { id } = (await stage.ask('/v1/tokens')).tokens.find(({ name }) => name === 'ana')
    expect((await stage.run('admin', 'token', 'revoke', id)).out).toMatch(/Owner ana still has 2 live leases.*debug-flaky-test.*gpu-bench/s)
  })

  it('continues at the address that was asked for after sign-in by link', async () => {
    const { page } = await open(`http://127.0.0.1:${stage.port}/#/fleets`)
    await page.getByLabel('Or paste a token').waitFor()
    await page.goto(await newLink())
    await expect.poll(() => page.locator('h1').textContent()).toContain('Fleets')
  })

  it('freezes deletions and resolves a finding', async () => {
    const { page } = await signIn()
    const { id } = await first('findings?code=contradiction&state=open')
    await go(page, 'review')
    await confirm(page, 'Freeze all deletions', 'incident')
    await page.getByText(/froze deletions everywhere .*: incident/).waitFor()
    await confirm(page, 'Lift freeze, resume deletions', 'over')
    await go(page, `findings/${id}`)
    await confirm(page, 'Resolve, delete nothing', 'a known copy')
    expect([(await stage.ask('/v1/freezes')).freezes, (await stage.ask(`/v1/findings/${id}`)).finding.review.reason]).toEqual([
      [],
      'a known copy',
    ])
  })

  it('shows the releases that git no longer declares, and offers the plan that prunes them', async () => {
    await dropReleases(stage)
    const { page } = await signIn()
    await go(page, 'applications')
    await page.getByRole('row', { name: /blog of shop.*service blog_app/ }).waitFor()
    await page.getByRole('link', { name: 'Open the plan' }).click()
    await page.getByRole('button', { name: /^Approve, delete 2/ }).waitFor()
  })

  it('shows new events without a reload, and a banner while the connection is lost', async () => {
    const { page } = await signIn(await newLink('--read-only'))
    await go(page, 'events')
    await stage.ask('/v1/tokens', { name: 'newcomer', role: 'user' })
    await page.getByText('token newcomer').waitFor()
    process.kill(stage.pid(), 'SIGKILL')
    const banner = page.getByText('The connection to the coordinator is lost')
    await banner.waitFor()
    expect(await page.getByText('token newcomer').count()).toBe(1)
    await stage.serve()
    await banner.waitFor({ state: 'hidden' })
  })
})
