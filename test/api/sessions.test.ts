/** Sign-in links and browser sessions. */
import { afterEach, expect, it } from 'vitest'
import { elapse } from '../support/elapse.ts'
import { eachStore, setClock } from '../support/stores.ts'
import { makeBench } from './support.ts'

eachStore('browser sign-in', (openStore) => {
  let bench
  const open = async (options = {}) => {
    bench = await makeBench(await openStore(), { start: false, ...options })
    await setClock(bench.store, await bench.store.now())
  }
  afterEach(() => bench.close())

  const code = async (token, body = {}) => (await bench.call('POST', '/v1/sign-in-links', body, { token })).body.fragment.split('=')[1]
  const start = (secret, headers = {}) => bench.call('POST', '/v1/session', { secret }, { token: null, headers })
  const session = async (secret) => (await start(secret)).body.secret
  const whoIs = (token, headers = {}) => bench.call('GET', '/v1/session', undefined, { token, headers })

  it("gives a session the role of the link's token, or reader, and accepts a link once", async () => {
    await open()
    const token = await bench.token('operator', 'other', 'ann')
    const link = await code(token)
    expect((await whoIs(link)).status).toBe(401)
    const answers = await Promise.all([start(link), start(link)])
    expect(answers.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([201, 401])
    const secret = answers.find(({ status }) => status === 201).body.secret
    expect((await whoIs(secret)).body.session).toEqual({ name: 'ann', role: 'operator', project: 'other' })
    expect((await whoIs(await session(await code(token, { readOnly: true })))).body.session.role).toBe('reader')
  })

  it.each([
    [50, 201],
    [61, 401],
  ])('answers a link that is %i s old with %i', async (seconds, status) => {
    await open()
    const link = await code(bench.admin)
    await elapse(bench.store, seconds * 1000)
    expect((await start(link)).status).toBe(status)
  })

  it.each([
    [11, 200],
    [13, 401],
  ])('answers a session that is %i h old with %i', async (hours, status) => {
    await open()
    const secret = await session(bench.admin)
    await elapse(bench.store, hours * 3_600_000)
    expect((await whoIs(secret)).status).toBe(status)
  })

  it('lets no session extend itself', async () => {
    await open()
    const secret = await session(bench.admin)
    expect([(await start(secret)).status, (await bench.call('POST', '/v1/sign-in-links', {}, { token: secret })).status]).toEqual([
      401, 403,
    ])
  })

  it('ends the sessions and links of a revoked token, and one session on sign-out', async () => {
    await open()
    const { secret, token } = (await bench.call('POST', '/v1/tokens', { name: 'bo', role: 'user' })).body
    const [one, two, link] = [await session(secret), await session(secret), await code(secret)]
    await bench.call('DELETE', '/v1/session', undefined, { token: one })
    expect([(await whoIs(one)).status, (await whoIs(two)).status]).toEqual([401, 200])
    await bench.call('DELETE', `/v1/tokens/${token.id}`)
    expect([(await whoIs(two)).status, (await start(link)).status]).toEqual([401, 401])
  })

  it('sets no cookie, and accepts none', async () => {
    await open()
    const { headers, body } = await start(bench.admin)
    expect([headers['set-cookie'], (await whoIs(null, { cookie: `session=${body.secret}` })).status]).toEqual([undefined, 401])
  })

  const proxied = { host: '0.0.0.0', publicUrl: 'https://lh.example' }
  it.each([
    [{}, 'localhost:7400', 'http://localhost:7400', true],
    [{}, 'localhost:7400', 'http://localhost:8080', false],
    [{}, 'localhost:7400', 'null', false],
    [{}, 'evil.example', 'http://evil.example', false],
    [proxied, 'lh.example', 'https://lh.example', true],
    [proxied, '127.0.0.1:7400', 'https://lh.example', true],
    [proxied, 'evil.example', 'http://evil.example', false],
    [{ publicUrl: proxied.publicUrl }, 'lh.example', 'https://lh.example', true],
  ])('with %j, accepts host %s and origin %s: %s', async (options, host, origin, accepted) => {
    await open(options)
    const answers = [await start(bench.admin, { host, origin }), await whoIs(await session(bench.admin), { host, origin })]
    expect(answers.map(({ status }) => status < 300)).toEqual([accepted, accepted])
  })

  it('gives a reader no access to a lease of the same name', async () => {
    await open({ start: true })
    const [user, reader] = [await bench.token('user', null, 'ann'), await bench.token('reader', null, 'ann')]
    const { lease } = await bench.lease({}, { token: user })
    const access = async (token) => (await bench.call('GET', `/v1/leases/${lease.id}/access`, undefined, { token })).status
    expect([await access(reader), (await access(user)) === 403]).toEqual([403, false])
  })
})
