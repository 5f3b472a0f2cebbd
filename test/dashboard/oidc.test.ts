/** Sign-in with OIDC in Chromium, on a real coordinator and a real local provider. */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { clientSecret, startIssuer } from '../support/oidc.ts'
import { runCli } from '../../src/cli/main.ts'
import { runHere } from '../support/run-here.ts'
import { until } from '../support/until.ts'
import { browserSuite, checkLooks, useBrowser } from './browser.ts'

browserSuite('sign-in with OIDC', () => {
  const open = useBrowser()
  afterEach(killCoordinators)

  const start = async (role = 'operator') => {
    const [data, port] = [mkdtempSync(join(tmpdir(), 'oidc-')), await freePort()]
    const url = `http://127.0.0.1:${port}`
    const issuer = await startIssuer({ redirectUri: `${url}/` })
    const clientSecretFile = join(data, 'client-secret')
    writeFileSync(clientSecretFile, `${clientSecret}\n`)
    const rules = [{ claims: { groups: 'platform' }, project: '*', role }]
    const sso = {
      type: 'dashboard',
      label: 'Acme SSO',
      issuer: issuer.url,
      clientId: 'leasehold',
      clientSecretFile,
      scopes: ['groups'],
      rules,
    }
    await startCoordinator({ data, port, env: { LEASEHOLD_PUBLIC_URL: url, LEASEHOLD_OIDC: JSON.stringify({ sso }) } })
    const { page, responses } = await open(`${url}/#/fleets`, [issuer.url])
    const button = page.getByRole('button', { name: 'Sign in with Acme SSO' })
    const signIn = async (user) => {
      await button.click()
      await page.getByLabel('User').fill(user)
      await page.getByRole('button', { name: 'Continue' }).click()
    }
    return { url, page, responses, button, signIn }
  }

  it('takes a matched person to the page that they opened', async () => {
    const { url, page, button, signIn } = await start()
    await button.waitFor()
    expect(await checkLooks(page, 'oidc-sign-in')).toEqual([])
    await signIn('ann')
    await page.getByRole('heading', { name: 'Fleets', exact: true }).waitFor()
    expect([page.url(), await page.locator('.who p').textContent()]).toEqual([
      `${url}/#/fleets`,
      'sso:ann@example.com operator, all projects',
    ])
    expect(await checkLooks(page, 'oidc-signed-in')).toEqual([])
    await page.getByRole('button', { name: 'Sign out' }).click()
    await button.waitFor()
  })

  it('lets a user find and stop their own lease', async () => {
    const { url, page, responses, signIn } = await start('user')
    await signIn('ann')
    await page.getByRole('heading', { name: 'Fleets', exact: true }).waitFor()
    const request = responses.findLast((one) => one.url().endsWith('/v1/session')).request()
    const headers = { authorization: await request.headerValue('authorization'), 'content-type': 'application/json' }
    await fetch(`${url}/v1/leases`, { method: 'POST', headers, body: JSON.stringify({ slug: 'own' }) })
    await page.goto(`${url}/#/leases?mine=1`)
    await page.getByRole('link', { name: 'own', exact: true }).click()
    await page.getByRole('button', { name: /^Stop/ }).click()
    await page.getByRole('dialog').getByRole('button', { name: /^Stop/ }).click()
    const cleanup = async () => (await (await fetch(`${url}/v1/leases`, { headers })).json()).leases[0].cleanup.state
    await until(async () => (await cleanup()) === 'gone', 'the box is deleted')
  })

  it('signs a terminal in once a person approves its code, until logout', async () => {
    const { url, page, signIn } = await start()
    const data = mkdtempSync(join(tmpdir(), 'login-'))
    let printed = ''
    const print = (text) => void (printed += text)
    const io = { out: print, err: print, environment: { LEASEHOLD_DATA: data }, folder: data, home: data, colours: false, now: Date.now }
    const login = runCli(['login', url], io)
    await until(() => printed.includes('the code'), 'the link is printed')
    await page.goto(/http\S+#\S+/.exec(printed)[0])
    await page.reload()
    await signIn('ann')
    await page.getByText(/the code (\S+)/.exec(printed)[1]).waitFor()
    expect([await checkLooks(page, 'login'), printed.includes('Signed in')]).toEqual([[], false])
    await page.getByRole('button', { name: 'Approve' }).click()
    expect([await login, printed]).toEqual([0, expect.stringContaining('as sso:ann@example.com (operator, all projects)')])
    const { token } = JSON.parse(readFileSync(join(data, 'login.json'), 'utf8'))
    const status = async () => (await fetch(`${url}/v1/session`, { headers: { authorization: `Bearer ${token}` } })).status
    expect([await status(), (await runHere(data, data, ['logout'])).status, await status()]).toEqual([200, 0, 401])
  })

  it('tells an unmatched person why, and accepts the callback in no other browser', async () => {
    const { url, page, responses, button, signIn } = await start()
    await signIn('bob')
    await page.getByText('as bob@example.org, but this account has no access').waitFor()
    await button.waitFor()
    expect([page.url(), await page.evaluate(() => localStorage.length)]).toEqual([`${url}/#/sign-in`, 0])
    expect(await checkLooks(page, 'oidc-unmatched')).toEqual([])
    const other = await open(responses.find((one) => one.url().startsWith(`${url}/?code=`)).url())
    await other.page.getByText('not started in this browser tab').waitFor()
  })
})
