/** Dashboard sign-in against a real local provider. Each `replica` is another API on the same database. */
import { afterEach, describe, expect, it, onTestFinished } from 'vitest'
import { createApi } from '../../src/api/index.ts'
import { hex } from '../../src/lib/ids.ts'
import { createLog } from '../../src/telemetry/log.ts'
import { elapse } from '../support/elapse.ts'
import { clientSecret, oidcOptions, startIssuer } from '../support/oidc.ts'
import { eachStore, setClock } from '../support/stores.ts'
import { makeBench } from './support.ts'

const publicUrl = 'https://lh.example'
const rules = [
  { claims: { groups: 'platform' }, project: '*', role: 'operator' },
  { claims: { email: '*@example.com' }, project: 'other', role: 'reader' },
]

eachStore('sign-in with OIDC', (openStore) => {
  let bench
  afterEach(() => bench.close())

  const open = async ({ client = {}, ...options } = {}) => {
    const issuer = await startIssuer(options)
    const sso = { type: 'dashboard', issuer: issuer.url, clientId: 'leasehold', clientSecretEnv: 'SSO_SECRET', scopes: ['groups'], rules }
    const lines = []
    const log = createLog('debug', { write: (line) => lines.push(line) })
    const configured = (changes) => ({ log, publicUrl, oidc: changes && oidcOptions({ sso: { ...sso, ...changes } }, publicUrl) })
    bench = await makeBench(await openStore(), { start: false, ...configured(client) })
    const replica = async (changes) => {
      const api = await createApi({ context: bench.engine.context, engine: bench.engine, version: 'test', ...configured(changes) })
      onTestFinished(() => api.close())
      return api
    }
    const post = (path, body, headers = {}) => bench.call('POST', `/v1/oidc/${path}`, { issuer: 'sso', ...body }, { token: null, headers })
    const authorize = async (user) => {
      const { url, flow } = (await post('start')).body
      return { flow, query: await issuer.authorize(url, user) }
    }
    const signIn = async (user) => post('session', await authorize(user))
    const whoIs = async (secret, api = bench.api) =>
      (await api.inject({ url: '/v1/session', headers: { authorization: `Bearer ${secret}` } })).json()
    return { issuer, lines, replica, post, authorize, signIn, whoIs }
  }

  it('finishes on another replica, and logs no secret', async () => {
    const { replica, authorize, whoIs, lines } = await open()
    const { flow, query } = await authorize('ann')
    const response = await (await replica({})).inject({ method: 'POST', url: '/v1/oidc/session', payload: { issuer: 'sso', flow, query } })
    const { secret } = response.json()
    expect(await whoIs(secret)).toEqual({ session: { name: 'sso:ann@example.com', role: 'operator', project: null, owner: 'sso:ann' } })
    expect(response.headers['set-cookie']).toBeUndefined()
    for (const one of [secret, flow, clientSecret, new URLSearchParams(query).get('code')]) expect(lines.join('')).not.toContain(one)
  })

  it.each([
    [{ clientAuthMethod: 'client_secret_post' }, 201],
    [{ client: { clientId: 'public', clientSecretEnv: null } }, 201],
    [{ client: { clientSecretEnv: null } }, 401],
  ])('authenticates the client: %j', async (options, status) => {
    expect((await (await open(options)).signIn('ann')).status).toBe(status)
  })

  it('shows and filters owners by name, and keeps namesakes apart', async () => {
    const { signIn } = await open({ client: { rules: [{ claims: { email: '*@example.com' }, project: 'default' }] } })
    const name = 'sso:ann@example.com'
    const leaseAs = async (user) => {
      const token = (await signIn(user)).body.secret
      const options = { token, headers: { prefer: 'respond-async' } }
      return { token, ...(await bench.call('POST', '/v1/leases', { createAttemptID: `cat_${hex(16)}` }, options)).body.lease }
    }
    const [first, second] = [await leaseAs('ann'), await leaseAs('namesake')]
    expect(first).toMatchObject({ owner: 'sso:ann', ownerName: name })
    await bench.engine.runDue()
    await elapse(bench.engine.context.store, 60_000)
    const both = [`${name} (sso:ann)`, `${name} (sso:namesake)`]
    const names = async (list, query) => {
      const { body } = await bench.call('GET', `/v1/${list}?${new URLSearchParams(query)}`, undefined, { token: first.token })
      return body.warnings ?? (body[list].rows ?? body[list]).map(({ ownerName }) => ownerName).toSorted()
    }
    for (const list of ['leases', 'machines', 'usage']) {
      expect(await names(list, { owner: name })).toEqual(both)
      for (const owner of ['sso:namesake', both[1]]) expect(await names(list, { owner })).toEqual([both[1]])
    }
    expect(await names('machines', { search: 'ANN@', sort: 'owner' })).toEqual(both)
    expect(await names('leases', { search: 'ANN@', mine: true })).toEqual([both[0]])
    expect(await names('usage', { owner: 'anne' })).toEqual([expect.stringContaining('no owner named "anne"')])
    expect((await bench.call('GET', `/v1/instances?owner=${name}`)).body.instances).toHaveLength(2)
    const release = ({ token }) => bench.call('POST', `/v1/leases/${first.id}/release`, {}, { token })
    expect(await release(second)).toMatchObject({ status: 403, body: { message: expect.stringContaining(both[0]) } })
    expect((await release(first)).status).toBe(200)
  })

  it('gives nothing to an unmatched person, an unverified address or a cancelled sign-in', async () => {
    const { signIn, lines } = await open()
    expect(await signIn('bob')).toMatchObject({ status: 403, body: { message: expect.stringContaining('as bob@example.org') } })
    expect((await signIn('cat')).status).toBe(403)
    expect(lines.join('')).toContain('rule 2: email is missing or unverified')
    expect(await signIn('')).toMatchObject({ status: 401, body: { message: expect.stringContaining('access_denied') } })
  })

  it('accepts a code once, and only from the browser that started its flow', async () => {
    const { post, authorize } = await open()
    const [mine, theirs] = [await authorize('ann'), await authorize('ann')]
    const withMyState = new URLSearchParams(theirs.query)
    withMyState.set('state', new URLSearchParams(mine.query).get('state'))
    const finish = async (query) => (await post('session', { flow: mine.flow, query })).status
    expect([await finish(theirs.query), await finish(`?${withMyState}`)]).toEqual([401, 401])
    expect([await finish(mine.query), await finish(mine.query)]).toEqual([201, 401])
  })

  it('starts only at publicUrl, which is the only redirect URI', async () => {
    const { post } = await open()
    const { body } = await post('start', {}, { host: 'lh.example', origin: publicUrl })
    expect(new URL(body.url).searchParams.get('redirect_uri')).toBe(`${publicUrl}/`)
    expect((await post('start', {}, { host: 'localhost', origin: 'http://localhost' })).body.message).toContain(`at ${publicUrl}/`)
    expect((await post('start', {}, { origin: 'https://other.example' })).status).toBe(403)
    expect((await post('start', { issuer: 'none' })).status).toBe(404)
  })

  it('applies the rules of the running coordinator to existing sessions', async () => {
    const { signIn, replica, whoIs } = await open()
    const { secret } = (await signIn('ann')).body
    const after = async (changes) => whoIs(secret, await replica(changes))
    expect((await after({ rules: rules.slice(1) })).session).toMatchObject({ role: 'reader', project: 'other' })
    for (const changes of [{ rules: [] }, { issuer: 'https://other.example' }, null])
      expect((await after(changes)).error).toBe('unauthorized')
  })

  it('ends a session on sign-out or after 12 hours, and lets none extend itself', async () => {
    const { signIn, whoIs } = await open()
    await setClock(bench.store, await bench.store.now())
    const answers = [await signIn('ann'), await signIn('ann')]
    expect(answers).toMatchObject([{ status: 201 }, { status: 201 }])
    const [one, two] = answers.map(({ body }) => body.secret)
    expect((await bench.call('POST', '/v1/sign-in-links', {}, { token: one })).status).toBe(403)
    await bench.call('DELETE', '/v1/session', undefined, { token: one })
    await elapse(bench.store, 11 * 3_600_000)
    expect([(await whoIs(one)).error, (await whoIs(two)).message]).toEqual(['unauthorized', undefined])
    await elapse(bench.store, 2 * 3_600_000)
    expect((await whoIs(two)).message).toContain('expired')
  })

  describe('a read-only link', () => {
    const linked = async () => {
      const { signIn, whoIs } = await open()
      await setClock(bench.store, await bench.store.now())
      const person = (await signIn('ann')).body
      const link = (token) => bench.call('POST', '/v1/sign-in-links', { readOnly: true }, { token })
      const made = await link(person.secret)
      expect(made.status).toBe(201)
      const redeem = () => bench.call('POST', '/v1/session', { secret: made.body.fragment.split('code=')[1] }, { token: null })
      return { person, link, redeem, whoIs }
    }

    it('gives once a reader session, which ends with the original and cannot be exchanged for another', async () => {
      const { person, link, redeem, whoIs } = await linked()
      await elapse(bench.store, 30_000)
      const { secret, expiresAt } = (await redeem()).body
      const { session } = await whoIs(person.secret)
      expect(session.role).not.toBe('reader')
      expect([(await whoIs(secret)).session, expiresAt]).toEqual([{ ...session, role: 'reader' }, person.expiresAt])
      const approval = await bench.call('POST', `/v1/logins/${'a'.repeat(64)}`, {}, { token: secret })
      expect([(await redeem()).status, (await link(secret)).status, approval.status]).toEqual([401, 403, 403])
      await bench.call('DELETE', '/v1/session', undefined, { token: secret })
      expect([(await whoIs(secret)).error, (await whoIs(person.secret)).error]).toEqual(['unauthorized', undefined])
    })

    it.each([
      ['after a minute', () => elapse(bench.store, 61_000)],
      ['once its maker has signed out', (token) => bench.call('DELETE', '/v1/session', undefined, { token })],
    ])('is refused %s', async (_, end) => {
      const { person, redeem } = await linked()
      await end(person.secret)
      expect((await redeem()).status).toBe(401)
    })
  })

  it.each(['/token', '/jwks', '/me'])('answers 503 while %s is unreachable', async (down) => {
    const { issuer, signIn } = await open()
    issuer.isDown = (path) => path === down
    expect((await signIn('ann')).body.error).toBe('issuer_unavailable')
  })

  it('logs an issuer URL that differs from that of the provider', async () => {
    const { issuer, replica, lines } = await open()
    const api = await replica({ issuer: `${issuer.url}/` })
    expect((await api.inject({ method: 'POST', url: '/v1/oidc/start', payload: { issuer: 'sso' } })).statusCode).toBe(503)
    expect(lines.join('')).toContain('configure exactly that value')
  })
})
