/** Compares the dashboard's numbers with its lists, and its states with the command line's. The tests build on each other. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { dropReleases } from '../../scripts/demo/application.ts'
import { addForgotten, dashboardSettings, populate, prepare } from '../../scripts/demo/dashboard.ts'
import { mute } from '../../scripts/demo/screen.ts'
import { makeStage } from '../../scripts/demo/stage.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { executable } from '../support/coordinator.ts'
import { patience, until } from '../support/until.ts'
import { browserSuite, checkLooks, useBrowser } from './browser.ts'

const slow = { timeout: 180_000 * patience }

browserSuite('the dashboard and the command line', () => {
  let stage, stopSwarm
  const open = useBrowser()
  const list = async (path) => Object.values(await stage.ask(`/v1/${path}`))[0]
  const hold = (targetType, targetID) => stage.ask('/v1/holds', { targetType, targetID, reason: 'evidence' })
  beforeAll(async () => {
    mute()
    stage = await makeStage(dashboardSettings, executable)
    stopSwarm = await prepare(stage)
    await stage.serve()
    await addForgotten(stage)
    await populate(stage)
    await stage.ask('/v1/backends', { name: 'twin', provider: 'simulated' })
    const { lease } = await stage.ask('/v1/leases', { backend: 'cloud', slug: 'overdue' })
    await hold('lease', lease.id)
    await hold('lease', 'nightly-load')
    await stage.ask(`/v1/leases/${lease.id}/heartbeat`, { idleTimeoutSeconds: 1 })
    await until(async () => (await list(`leases/${lease.id}`)).cleanup.state === 'held', 'the held lease has expired')
  }, slow.timeout)
  afterAll(async () => {
    await stage?.clear()
    stopSwarm?.()
  })

  const signIn = async () => {
    const { page } = await open(`http://127.0.0.1:${stage.port}/${(await stage.ask('/v1/sign-in-links', {})).fragment}`)
    await page.getByRole('heading', { name: 'Overview' }).waitFor()
    return page
  }
  const visit = async (page, address) => {
    await page.evaluate((hash) => location.assign(hash), `#/${address}`)
    await page.reload()
    await page.locator('h1').waitFor()
    await page.waitForFunction(() => !document.querySelector('.loading'))
  }
  const confirm = async (page, name, within = page) => {
    const reasons = page.getByRole('textbox', { name: 'Reason' })
    // A dialog that is already open has a reason of its own.
    const reason = reasons.nth(within === page ? 0 : await within.getByRole('textbox', { name: 'Reason' }).count())
    await within.getByRole('button', { name }).first().click()
    await reason.fill('a test')
    await reason.press('Enter')
  }
  const badges = (page, column) => page.locator(`[data-label=${column}] .badge:first-child`).allTextContents()
  /** One column of a command's table. */
  const printed = async (title, ...words) => {
    const [heading, ...lines] = (await stage.run(...words)).out.split('\n').map((line) => line.split(/ {2,}/))
    return lines.filter((cells) => cells.length === heading.length).map((cells) => cells[heading.indexOf(title)])
  }

  /** @returns the tiles' values and notes, by name */
  const compareTiles = async (page) => {
    await visit(page, '')
    const tiles = await page
      .locator('.tile')
      .evaluateAll((all) => all.map((tile) => [tile.hash.slice(2), ...[...tile.children].map((part) => part.textContent)]))
    expect(tiles).toHaveLength(5)
    for (const [address, name, value] of tiles) {
      await visit(page, address)
      const costs = await page.locator('tbody [data-label=Cost]').allTextContents()
      const dollars = costs.reduce((sum, text) => sum + Number(/[\d.]+/.exec(text)?.[0] ?? 0), 0)
      if (name === 'Cost per hour') expect(Number(value.slice(1)), name).toBeCloseTo(dollars, 1)
      else expect(await page.locator('tbody tr').count(), name).toBe(Number(value))
    }
    return Object.fromEntries(tiles.map(([, name, ...texts]) => [name, texts.join(': ')]))
  }

  /** @returns the states that both show, by list */
  const compareStates = async (page) => {
    const lists = {
      leases: ['State', await printed('STATE', 'list')],
      machines: ['Kind', await printed('KIND', 'machines')],
      backends: ['State', (await printed('STATE', 'backend', 'list')).map((text) => text.split(':')[0])],
    }
    for (const [address, [column, states]] of Object.entries(lists)) {
      await visit(page, address)
      expect(await badges(page, column), address).toEqual(states)
    }
    return Object.fromEntries(Object.entries(lists).map(([address, [, states]]) => [address, [...new Set<string>(states)].toSorted()]))
  }

  /** @returns the plan's state, then its entries' */
  const comparePlan = async (page, id) => {
    const { out } = await stage.run('plans', id)
    await visit(page, `plans/${id}`)
    const cells = await page.locator('[data-label=Deletion]').allInnerTexts()
    const shown: string[] = [
      await page.locator('h1 .badge').textContent(),
      ...cells.map((text) =>
        text
          .replace(/\n.*its backstop.*/, '')
          .trim()
          .replace(/\s*\n\s*/, ', '),
      ),
    ]
    expect(shown).toEqual([/^(.*?): \d+ removal/m.exec(out)[1], ...[...out.matchAll(/ {2}\[(.*)\]$/gm)].map(([, text]) => text)])
    return [shown[0], ...shown.slice(1).toSorted()]
  }
  const reaches = (id, code) => until(async () => (await list(`plans/${id}`)).status.code === code, `the plan is ${code}`, 90_000)

  it('agree on held and expired leases, a dismissed orphan and a clone', slow, async () => {
    const page = await signIn()
    const [orphan] = await list('findings?state=open&code=orphan')
    await stage.ask(`/v1/findings/${orphan.id}/dismiss`, { reason: 'known' })
    expect(await compareTiles(page)).toMatchObject({ Orphans: '1: $0.25 an hour; 1 more dismissed' })
    expect(await compareStates(page)).toEqual({
      leases: ['active', 'active, held', 'expired, held', 'released, held', 'released, retained'],
      machines: expect.arrayContaining(['active, held', 'expired, held', 'orphaned', 'orphaned, dismissed']),
      backends: ['ok'],
    })
    await visit(page, `findings/${orphan.id}`)
    expect(await page.locator('h1 .badge').textContent()).toBe('dismissed')

    const clone = (await list('findings?code=contradiction'))[0].target.id.split('/').at(-1)
    expect((await stage.run('machines')).out).toContain('not listed: 1 resource of unverified ownership')
    for (const address of ['', 'machines']) {
      await visit(page, address)
      await page.getByText(`Not counted: 1 resource of unverified ownership (${clone})`).waitFor()
    }
    const [{ cloudID }] = await list('leases?search=nightly-load&state=active')
    for (const [id, subject] of [
      [clone, clone],
      [cloudID, 'nightly-load'],
    ]) {
      await visit(page, `events?target=${id}`)
      expect(await page.locator('[data-label=About]').allTextContents()).toContainEqual(expect.stringContaining(subject))
    }
    await visit(page, `events?target=${orphan.id}`)
    expect(await page.locator('[data-label=About] a').first().getAttribute('href')).toContain(encodeURIComponent(orphan.target.id))
  })

  it('says what lifting a hold does to this machine, and offers no renewal of an expired lease', async () => {
    const page = await signIn()
    for (const [slug, buttons, effect, clocks] of [
      ['overdue', 0, 'Will be deleted at once', 'Clocks when the lease ended'],
      ['nightly-load', 2, 'deleted when the lease expires', 'Clocks'],
    ]) {
      await visit(page, `leases/${slug}`)
      expect(await page.getByRole('heading', { name: /^Clocks/ }).textContent()).toBe(clocks)
      await page.getByRole('button', { name: /^Lift hold/ }).click()
      await page.getByRole('dialog').getByText(effect).waitFor()
      expect(await page.locator('.page-head button', { hasText: /^(Renew|Extend)$/ }).count()).toBe(buttons)
      expect(await checkLooks(page, `lift-${slug}`)).toEqual([])
    }
  })

  it('agree on a cancelled plan, a freeze and a finished plan', slow, async () => {
    const page = await signIn()
    const [first] = await list('plans?state=waiting')
    await hold('resource', first.removals[0].target)
    expect(await comparePlan(page, first.id)).toEqual(['waiting', 'held, skipped unless the hold is lifted', 'needs approval'])
    await stage.run('plans', 'cancel', first.id, '--reason', 'wrong account')
    const cancelled = ['cancelled', ...Array(2).fill('cancelled, by admin: wrong account')]
    expect(await comparePlan(page, first.id)).toEqual(cancelled)
    expect((await stage.run('plans', first.id)).out).toContain('leasehold explain TARGET')
    expect(await page.locator('[data-label^=Resources]').first().textContent()).toContain('machine i-')
    const second = await until(async () => {
      await stage.ask('/v1/sweeps', { backend: 'cloud' })
      return (await list('plans?state=waiting&backend=cloud'))[0]
    }, 'a sweep plans the other orphan')

    await visit(page, 'backends/default/cloud')
    await confirm(page, 'Freeze deletions here')
    const notice = /admin froze deletions on backends .*cloud.*twin/
    await page.getByText(notice).waitFor()
    for (const address of ['backends', `plans/${second.id}`]) {
      await visit(page, address)
      await page.getByText(notice).waitFor()
      expect(await checkLooks(page, `frozen-${address.split('/')[0]}`)).toEqual([])
    }
    await page.getByRole('button', { name: /^Approve/ }).click()
    await page.getByRole('dialog').getByText(notice).waitFor()
    expect(await checkLooks(page, 'frozen-approval')).toEqual([])
    await confirm(page, /^Lift freeze/, page.getByRole('dialog'))
    await page.getByText(notice).first().waitFor({ state: 'hidden' })
    expect((await list(`plans/${second.id}`)).state).toBe('waiting')

    await stage.ask('/v1/freezes', { scope: second.scope, reason: 'incident' })
    await stage.run('plans', 'approve', second.id, '--reason', 'a leak')
    await stage.ask('/v1/sweeps', { backend: 'cloud' })
    expect((await comparePlan(page, second.id))[1]).toMatch(/^frozen/)
    await visit(page, 'backends')
    await confirm(page, /^Lift freeze/)
    await page.getByRole('dialog').waitFor({ state: 'hidden' })
    await stage.ask('/v1/sweeps', { backend: 'cloud' })
    await reaches(second.id, 'finished')

    await stage.ask('/v1/sweeps', { backend: 'twin' })
    await stage.ask('/v1/freezes', { scope: second.scope, reason: 'incident' })
    await stage.ask(`/v1/findings/${(await list('findings?state=open&code=protected'))[0].id}/dismiss`, { reason: 'known' })
    expect([await comparePlan(page, first.id), await comparePlan(page, second.id)]).toEqual([
      cancelled,
      ['finished', 'deleted and verified'],
    ])
    const { leases, backends } = await compareStates(page)
    expect([...leases, ...backends]).toEqual(expect.arrayContaining(['active, frozen', 'expired, held, frozen', 'frozen']))
    await compareTiles(page)
    await stage.run('freeze', '--lift', '--scope', second.scope)
  })

  it('agree on a backend whose listing fails, and give that sweep no verdict', slow, async () => {
    const page = await signIn()
    const cloud = openCloud(`${stage.settings.LEASEHOLD_DATA}/simulated.db`)
    onTestFinished(() => {
      cloud.clearFaults()
      cloud.close()
    })
    const visitSweep = async () => {
      await visit(page, `sweeps/${(await stage.ask('/v1/sweeps', { backend: 'cloud' })).sweeps[0].id}`)
      return page.locator('main').innerText()
    }
    expect(await visitSweep()).toMatch(/Sanity check\s+passed.*\d+ expected/s)
    cloud.addFault({ operation: 'list', effect: 'error-before', count: null, lengthMs: null, page: null, location: null, kind: null })
    expect(await visitSweep()).not.toMatch(/passed|\d+ expected/)
    await stage.ask('/v1/sweeps', { backend: 'cloud' })
    expect((await compareStates(page)).backends).toContain('reads failing')
  })

  it('show the hold on a Swarm release, and the outcome of a prune', slow, async () => {
    const page = await signIn()
    await dropReleases(stage)
    const [plan] = (await list('plans?state=waiting')).filter(({ provider }) => provider === 'swarm')
    await stage.run('hold', 'add', plan.removals[0].target.replace(/[^/]+$/, 'storefront'), '--reason', 'black friday')
    await visit(page, 'applications/shop')
    await page.getByRole('row', { name: /^storefront.*held by admin: black friday/ }).waitFor()
    const blog = page.getByRole('row', { name: /^blog/ })
    await confirm(page, /^Hold/, blog)
    await blog.getByText('held', { exact: true }).waitFor()
    expect(await checkLooks(page, 'held-release')).toEqual([])
    await confirm(page, /^Lift hold/, blog)
    await page.getByRole('dialog').waitFor({ state: 'hidden' })
    await visit(page, `plans/${plan.id}`)
    expect(await page.locator('tbody').textContent()).not.toContain('undeclared (fd_')
    await page.getByRole('link', { name: 'forum of shop' }).click()
    await page.getByRole('button', { name: /^Hold/ }).waitFor()
    expect([await checkLooks(page, 'release'), await page.getByRole('alert').count()]).toEqual([[], 0])
    const { id } = await until(
      async () => (await list('plans?state=waiting')).find(({ provider, removals }) => provider === 'swarm' && removals.length === 2),
      'both releases wait',
      90_000,
    )
    await stage.run('plans', 'approve', id, '--reason', 'retired')
    await reaches(id, 'finished')
    expect(await comparePlan(page, id)).toEqual(['finished', 'deleted and verified', 'deleted and verified'])
  })
})
