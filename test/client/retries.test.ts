/** Lease commands against a real coordinator, behind a load balancer that fails on request. */
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { createClient } from '../../src/client/index.ts'
import { startCoordinator as startFake } from '../cli/coordinator.ts'
import { sandbox } from '../cli/run-cli.ts'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'

const page = (status) => (reply) => reply.writeHead(status).end('<html>error</html>')
const faults = {
  'a 502 page': page(502),
  'a 504 page': page(504),
  "a gateway's JSON": (reply) => reply.writeHead(503).end('{"error":"Service Unavailable","message":"no upstream"}'),
  'a reset': (reply) => reply.socket.resetAndDestroy(),
  'a truncated body': (reply) => reply.writeHead(200, { 'content-length': 99 }).write('{"lease":', () => reply.destroy()),
}

/** Moves the clock that limits retries. */
const clock = () => {
  const now = performance.now.bind(performance)
  let ahead = 0
  const spy = vi.spyOn(performance, 'now').mockImplementation(() => now() + ahead)
  onTestFinished(() => spy.mockRestore())
  return (ms) => void (ahead += ms)
}

it('names its version in the user agent', async () => {
  const server = createServer(({ headers }, reply) => reply.end(JSON.stringify(headers))).listen(0, '127.0.0.1')
  onTestFinished(() => server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${server.address().port}`
  const client = createClient({ url, origin: 'the test', token: null, tokenHint: '', environment: {} })
  expect(await client.get('/')).toMatchObject({ 'user-agent': `leasehold/${manifest.version}` })
})

describe('behind a load balancer', () => {
  let home, coordinator, port
  beforeAll(async () => {
    home = sandbox('none')
    mkdirSync(home.data)
    port = await freePort()
    coordinator = await startCoordinator({ data: home.data, port })
    await request(coordinator, coordinator.token(), 'POST', '/v1/backends', { name: 'sim', provider: 'simulated' })
  })
  afterAll(async () => {
    await killCoordinators()
    home.remove()
  })

  const cliFor = (url) => {
    const box = sandbox(url)
    box.environment.LEASEHOLD_TOKEN = coordinator.token()
    onTestFinished(() => box.remove())
    return box
  }

  it.each(Object.entries(faults))('create, heartbeat, wait and release survive %s in place of each first response', async (name, fail) => {
    const seen = new Set()
    const forward = async (asked, reply) => {
      const body = await text(asked)
      const answer = await request(coordinator, coordinator.token(), asked.method, asked.url, body === '' ? undefined : JSON.parse(body))
      const key = `${asked.method} ${asked.url} ${body}`
      if (seen.delete(key)) return void reply.writeHead(answer.status).end(JSON.stringify(answer.body))
      seen.add(key)
      fail(reply)
    }
    const balancer = createServer((asked, reply) => void forward(asked, reply))
    await once(balancer.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => balancer.close().closeAllConnections())
    const box = cliFor(`http://127.0.0.1:${balancer.address().port}`)
    const slug = name.replaceAll(/\W+/g, '-').toLowerCase()
    const created = await box.run(['warmup', '--backend', 'sim', '--slug', slug, '--label', `case=${slug}`])
    expect(created).toMatchObject({ status: 0, err: expect.stringContaining('same idempotency key') })
    for (const words of [['heartbeat'], ['status', '--wait'], ['stop']])
      expect(await box.run([...words, slug])).toMatchObject({ status: 0 })
    const { leases } = (await request(coordinator, coordinator.token(), 'GET', '/v1/leases')).body
    expect(leases.filter(({ labels }) => labels.case === slug)).toMatchObject([{ state: 'released', cleanup: { state: 'gone' } }])
  })

  it('a call made while the coordinator is down succeeds after its restart', async () => {
    const client = createClient({ url: coordinator.url, origin: 'test', token: coordinator.token(), tokenHint: '', environment: {} })
    await client.get('/v1/leases')
    await coordinator.kill()
    await expect(client.get('/v1/leases')).rejects.toMatchObject({ transient: true })
    let starting: Promise<unknown> | undefined
    const onRetry = () => void (starting ??= startCoordinator({ data: home.data, port }))
    expect(await client.get('/v1/leases', { retry: { forMs: 600_000, onRetry } })).toHaveProperty('leases')
    coordinator = await starting
  })
})

describe('retries', () => {
  const start = async () => {
    const fake = await startFake()
    const box = sandbox(fake.url)
    onTestFinished(() => (box.remove(), fake.close()))
    return { fake, box }
  }
  const html = (status) => ({ status, body: '<html>' })

  it('end after their time limit, with the cause', async () => {
    const { fake, box } = await start()
    const advance = clock()
    fake.override = () => (advance(20_000), html(502))
    const { status, err } = await box.run(['stop', 'x'])
    expect([status, err]).toEqual([1, expect.stringMatching(/^leasehold: .*HTTP 502 Bad Gateway.*may be down.*\n$/)])
    expect(fake.seen).toHaveLength(3)
  })

  it('do not repeat a call that is not idempotent', async () => {
    const { fake, box } = await start()
    fake.override = () => html(502)
    expect((await box.run(['admin', 'token', 'create', 'ci'])).status).toBe(1)
    expect(fake.seen).toHaveLength(1)
  })

  it("take a gateway's 404 for an outage only after the coordinator has responded", async () => {
    const { fake, box } = await start()
    await box.run(['warmup'])
    const missing = { status: 404, body: { error: 'Not Found', message: 'no route' } }
    fake.override = ({ path }) => (path.endsWith('/release') && fake.calls('POST', /release/).length === 1 ? missing : null)
    expect((await box.run(['stop', 'brave-otter'])).status).toBe(0)
    fake.seen.length = 0
    fake.override = () => missing
    expect(await box.run(['stop', 'x'])).toMatchObject({ status: 1, err: expect.stringContaining('URL may be wrong') })
    expect(fake.seen).toHaveLength(1)
  })

  it('wait for a create that outlasts the timeout of the load balancer', async () => {
    const { fake, box } = await start()
    const advance = clock()
    fake.created = 'provisioning'
    const id = 'lh_0123456789ab'
    await fetch(`${fake.url}/v1/leases/${id}`, { method: 'PUT', body: '{}' })
    fake.override = ({ method }) => (method === 'PUT' && fake.leases.get(id).state === 'provisioning' ? (advance(40_000), html(504)) : null)
    const { status, out } = await box.run(['warmup', '--id', id, '--json'])
    expect([status, JSON.parse(out)]).toMatchObject([0, { state: 'active', leaseToken: 'lt_again' }])
  })

  it.each([
    ['do not start for a create that was queued for 30 s before its wait of 55 s', 85_000, 1],
    ['start for a create that has no response after two minutes', 120_000, 2],
  ])('%s', async (_name, responseMs, requests) => {
    const { fake, box } = await start()
    const deadlines = []
    const timeout = vi.spyOn(AbortSignal, 'timeout').mockImplementation((ms) => {
      const controller = new AbortController()
      deadlines.push({ ms, controller })
      return controller.signal
    })
    onTestFinished(() => timeout.mockRestore())
    const creates = () => fake.calls('POST', /leases$/).length
    fake.override = ({ method }) => {
      const { ms, controller } = deadlines.at(-1)
      if (method === 'POST' && creates() === 1 && ms <= responseMs) controller.abort()
      return null
    }
    const { status, err } = await box.run(['warmup'])
    expect([status, creates(), err.includes('did not respond')]).toEqual([0, requests, requests > 1])
  })

  it('of a heartbeat that hangs start, with a warning, within the idle timeout', async () => {
    const { fake, box } = await start()
    const flag = join(box.root, 'flag')
    fake.override = ({ path }) => {
      if (!path.endsWith('/heartbeat')) return null
      if (fake.calls('POST', /heartbeat/).length === 1) return 'hang'
      writeFileSync(flag, '')
      return null
    }
    const { status, err } = await box.run(['run', '--idle', '4s', '--', 'sh', '-c', 'until [ -e "$0" ]; do sleep 0.05; done', flag])
    expect([status, err]).toEqual([0, expect.stringMatching(/heartbeat failed.*may expire at .*did not respond within 2 s/)])
  })
})
