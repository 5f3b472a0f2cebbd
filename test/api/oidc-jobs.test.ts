/** OIDC tokens of CI jobs, from a real local provider. */
import { decodeJwt, SignJWT, UnsecuredJWT } from 'jose'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createLog } from '../../src/telemetry/log.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { githubJob, gitlabJob, newKey, oidcOptions, startIssuer } from '../support/oidc.ts'
import { setClock } from '../support/stores.ts'
import { makeBench } from './support.ts'

const publicUrl = 'https://lh.example'
const rule = (claims, more = {}) => ({ claims, project: 'default', ...more })

const open = async ({ rules = [rule({ repository_id: 101 })], type = 'github', path = '', ...options } = {}) => {
  const issuer = await startIssuer({ path })
  const database = sqliteDatabase()
  const store = await database.open()
  const lines = []
  const log = createLog('debug', { write: (line) => lines.push(line) })
  const bench = await makeBench(store, { log, oidc: oidcOptions({ [type]: { type, issuer: issuer.url, rules } }, publicUrl), ...options })
  onTestFinished(async () => (await bench.close(), await store.close(), database.drop()))
  const whoIs = (token) => bench.call('GET', '/v1/session', undefined, { token })
  return { issuer, bench, lines, whoIs, status: async (token) => (await whoIs(token)).status }
}

describe('the OIDC token of a CI job', () => {
  it.each([
    ['github', '', githubJob, { repository_id: 101 }, 'github:acme/web/runs/9001', 'github:101'],
    ['github', '/_services/token', githubJob, { repository_owner_id: 7 }, 'github:acme/web/runs/9001', 'github:101'],
    ['gitlab', '', gitlabJob, { namespace_id: 8 }, 'gitlab:acme/api/jobs/55', 'gitlab:202'],
  ])(
    'of %s%s leases a box in the project of its rule, and is named in events and the audit log',
    async (type, path, job, claims, name, owner) => {
      const { issuer, bench } = await open({ type, path, rules: [rule(claims, { project: 'other' })] })
      const token = await issuer.jwt(job)
      const { lease } = await bench.lease({}, { token })
      expect(lease).toMatchObject({ owner, project: 'other' })
      expect((await bench.call('POST', '/v1/leases', { project: 'default' }, { token })).status).toBe(404)
      expect((await bench.call('GET', '/v1/tokens', undefined, { token })).status).toBe(403)
      const { events } = (await bench.call('GET', '/v1/events')).body
      expect(events.find(({ code }) => code === 'lease.created').actor).toBe(name)
      await bench.call('POST', `/v1/leases/${lease.id}/release`, {}, { token })
      await expect.poll(async () => JSON.stringify((await bench.call('GET', '/v1/admin/audit')).body)).toContain(name)
    },
  )

  it('is refused with a wrong audience, issuer, signature or algorithm, or without an expiry', async () => {
    const { issuer, whoIs, status, lines } = await open()
    const other = await startIssuer()
    const valid = await issuer.jwt(githubJob)
    const { exp, ...claims } = decodeJwt(valid)
    const sign = (payload, key = issuer.key, alg = 'RS256') =>
      new SignJWT(payload).setProtectedHeader({ alg, kid: issuer.key.kid }).sign(key)
    expect([await status(valid), await status(await sign({ ...claims, exp }))]).toEqual([200, 200])
    const refused = [
      [await issuer.jwt(githubJob, 'https://github.com/acme'), /audience "https:\/\/github.com\/acme"/],
      [await other.jwt(githubJob), /accepts no OIDC tokens from/],
      [await sign({ ...claims, exp }, newKey()), /signature/],
      [await sign({ ...claims, exp }, Buffer.from(issuer.key.n), 'HS256'), /signature/],
      [new UnsecuredJWT({ ...claims, exp }).encode(), /signature/],
      [await sign(claims), /exp claim/],
      [await sign({ ...claims, exp, nbf: exp }), /nbf claim/],
      ['a.b.c', /malformed/],
    ]
    for (const [token, message] of refused)
      expect(await whoIs(token)).toMatchObject({ status: 401, body: { message: expect.stringMatching(message) } })
    expect(other.requests, 'an issuer that only a token names is never contacted').toEqual(['/token'])
    for (const [token] of [[valid], ...refused.slice(0, -1)]) expect(lines.join('')).not.toContain(token.split('.')[1])
  })

  it('of another repository gets nothing, and only the log says why', async () => {
    const { issuer, whoIs, lines } = await open()
    const { status, body } = await whoIs(await issuer.jwt({ ...githubJob, repository_id: '102' }))
    expect([status, /101|repository_id/.test(body.message)]).toEqual([403, false])
    expect(lines.map((line) => JSON.parse(line)).find(({ msg }) => msg === 'OIDC token refused')).toMatchObject({
      claims: { repository: 'acme/web', repository_id: '102', event_name: 'push' },
      reasons: ['rule 1: repository_id does not match'],
    })
  })

  it('of a pull request works only when the rule names the event', async () => {
    const { issuer, status } = await open({
      rules: [rule({ repository_id: 101 }), rule({ repository_id: 102, event_name: 'pull_request' })],
    })
    const of = async (repository_id, event_name) => status(await issuer.jwt({ ...githubJob, repository_id, event_name }))
    expect([await of('101', 'pull_request'), await of('102', 'pull_request'), await of('102', 'pull_request_target')]).toEqual([
      403, 200, 403,
    ])
  })

  it('expires, while the lease token still reads, enters, renews and releases the lease', async () => {
    const { issuer, bench, whoIs, status } = await open()
    const token = await issuer.jwt(githubJob)
    const { lease, leaseToken } = await bench.lease({}, { token })
    await setClock(bench.store, (decodeJwt(token).exp + 29) * 1000)
    expect(await status(token)).toBe(200)
    await setClock(bench.store, (decodeJwt(token).exp + 31) * 1000)
    expect(await whoIs(token)).toMatchObject({ status: 401, body: { message: expect.stringContaining('has expired') } })
    for (const step of ['GET ', 'GET /access', 'POST /heartbeat', 'POST /release']) {
      const [method, path] = step.split(' ')
      expect([step, (await bench.call(method, `/v1/leases/${lease.id}${path}`, undefined, { token: leaseToken })).status]).toEqual([
        step,
        200,
      ])
    }
  })

  it("manages its repository's leases with any fresh token, and those of no other repository or event", async () => {
    const { issuer, bench } = await open({ rules: [rule({ repository_owner_id: 7, event_name: ['push', 'pull_request'] })] })
    const createAttemptID = `cat_${'a'.repeat(32)}`
    const first = await issuer.jwt(githubJob)
    const { lease } = await bench.lease({ createAttemptID }, { token: first })
    const fixed = '/v1/leases/lh_0123456789ab'
    await bench.call('PUT', fixed, {}, { token: first })
    const statuses = async (changes) => {
      const token = await issuer.jwt({ ...githubJob, ...changes })
      const ask = async (method, path, body) => (await bench.call(method, path, body, { token })).status
      return [
        await ask('POST', '/v1/leases', { createAttemptID }),
        await ask('PUT', fixed, {}),
        await ask('GET', `${fixed}/access`),
        await ask('POST', `${fixed}/heartbeat`),
        await ask('POST', `${fixed}/release`),
        await ask('POST', `/v1/leases/${lease.id}/cancel-create`, { createAttemptID }),
      ]
    }
    expect(await statuses({ repository_id: '102' })).toEqual([409, 409, 403, 403, 403, 403])
    expect(await statuses({ event_name: 'pull_request' })).toEqual([409, 409, 403, 403, 403, 403])
    expect(await statuses({ repository: 'acme/renamed' })).toEqual([200, 200, 200, 200, 200, 200])
  })

  it('counts all runs of a repository towards one per-owner cap', async () => {
    const caps = { leasesPerOwner: 1, leasesPerProject: null, createsPerOwner: null, createsPerProject: null }
    const { issuer, bench } = await open({ rules: [rule({ repository_owner_id: 7 })], engine: { caps } })
    const create = async (changes) =>
      (await bench.call('POST', '/v1/leases', {}, { token: await issuer.jwt({ ...githubJob, ...changes }) })).status
    expect([await create({}), await create({ run_id: '9002' }), await create({ repository_id: '102' })]).toEqual([201, 429, 201])
  })

  it.each(['openid-configuration', 'jwks'])('gets a retryable 503 while %s is unreachable, and then works from the cache', async (part) => {
    const { issuer, whoIs, status } = await open()
    const token = await issuer.jwt(githubJob)
    issuer.isDown = (path) => path.endsWith(part)
    expect(await whoIs(token)).toMatchObject({ status: 503, body: { error: 'issuer_unavailable' }, headers: { 'retry-after': '2' } })
    issuer.isDown = () => false
    expect(await status(token)).toBe(200)
    issuer.isDown = () => true
    expect(await status(token)).toBe(200)
  })

  it('follows a key rotation', async () => {
    const { issuer, status } = await open()
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() })
    onTestFinished(() => vi.useRealTimers())
    const old = await issuer.jwt(githubJob)
    expect(await status(old)).toBe(200)
    issuer.useKey(newKey())
    vi.setSystemTime(Date.now() + 6_000)
    expect([await status(await issuer.jwt(githubJob)), await status(old), await status(old)]).toEqual([200, 401, 401])
    expect(issuer.requests.filter((path) => path === '/jwks')).toHaveLength(2)
  })

  it('is refused by a coordinator without issuers', async () => {
    const { issuer, whoIs } = await open({ oidc: null })
    expect(await whoIs(await issuer.jwt(githubJob))).toMatchObject({ status: 401, body: { message: expect.stringContaining('"oidc"') } })
  })
})

describe('the lease of a CI job', () => {
  const create = { createAttemptID: `cat_${'1'.repeat(32)}` }
  /** The statuses of access, a replayed create, a heartbeat and a release by another job of the repository. */
  const statuses = async (more, claims, isOlder = false) => {
    const { issuer, bench } = await open({ rules: [rule({ repository_id: 101 }, more)] })
    const job = { ...githubJob, environment: 'prod' }
    const { lease } = await bench.lease(create, { token: await issuer.jwt(job) })
    if (isOlder) await bench.store.write(({ db }) => db.updateTable('leases').set({ job: null }).execute())
    const token = await issuer.jwt({ ...job, ...claims })
    const call = async (method, path, body) => (await bench.call(method, `/v1/leases${path}`, body, { token })).status
    return [
      await call('GET', `/${lease.id}/access`),
      await call('POST', '', create),
      await call('POST', `/${lease.id}/heartbeat`, {}),
      await call('POST', `/${lease.id}/release`, {}),
    ]
  }

  it.each([
    ['a later run on the same ref', {}, { run_id: '9002' }, [200, 200, 200, 200]],
    ['another branch', {}, { ref: 'refs/heads/feature' }, [403, 409, 200, 200]],
    ['another branch with the role admin', { role: 'admin' }, { ref: 'refs/heads/feature' }, [403, 409, 200, 200]],
    ['a job outside its environment', {}, { environment: undefined }, [403, 409, 200, 200]],
    ['another run under isolate: run', { isolate: 'run' }, { run_id: '9002' }, [403, 409, 403, 403]],
    ['its own run under isolate: run', { isolate: 'run' }, {}, [200, 200, 200, 200]],
  ])('answers %s', async (_, more, claims, expected) => {
    expect(await statuses(more, claims)).toEqual(expected)
  })

  it('stays open to the whole repository if an older version created it', async () => {
    expect(await statuses({ isolate: 'run' }, { ref: 'refs/heads/feature', run_id: '9002' }, true)).toEqual([200, 200, 200, 200])
  })
})
