import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Claim } from '../../src/model/direct/claim-file.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { openClaims } from '../../src/store/claims.ts'
import { cleanup, leaseView, startCoordinator, withStatus, type FakeCoordinator } from './coordinator.ts'
import { sandbox, type Sandbox } from './run-cli.ts'

let coordinator: FakeCoordinator
let box: Sandbox
beforeEach(async () => {
  coordinator = await startCoordinator()
  box = sandbox(coordinator.url)
})
afterEach(async () => {
  box.remove()
  await coordinator.close()
})

const claims = (): Claim[] => openClaims(box.data).list().claims
const only = <T>(list: T[]): T => {
  expect(list).toHaveLength(1)
  return list[0] as T
}

describe('lease create and warmup', () => {
  it('warmup prints the lease with its token, and writes a ready claim', async () => {
    const { status, out, err } = await box.run([
      'warmup',
      '--slug',
      'nightly',
      '--ttl',
      '1h30m',
      '--idle',
      '90s',
      '--label',
      'a=b',
      '--json',
    ])
    expect([status, err]).toEqual([0, ''])
    const lease = JSON.parse(out) as LeaseView & { leaseToken: string }
    expect(lease).toMatchObject({ slug: 'nightly', ttlSeconds: 5400, idleTimeoutSeconds: 90, state: 'active', leaseToken: 'lt_secret' })
    expect(only(claims())).toMatchObject({
      leaseID: lease.id,
      slug: 'nightly',
      repoRoot: join(box.root, 'repository'),
      cloudImmutableID: 'boot:1:2:3',
      labels: { a: 'b', state: 'ready' },
      claimedAt: '2030-01-01T00:05:00Z',
      coordinator: coordinator.url,
    })
    expect(readFileSync(join(box.data, 'claims', `${lease.id}.json`), 'utf8')).not.toMatch(/lt_secret|canary/)
  })

  it('writes its claim, for recovery only, before the create is sent', async () => {
    let during: Claim[] = []
    coordinator.override = ({ method, path }) => {
      if (method === 'POST' && path === '/v1/leases') during = claims()
      return null
    }
    await box.run(['warmup'])
    const { leaseID, createAttemptID } = only(coordinator.calls('POST', /^\/v1\/leases$/)).body as {
      leaseID: string
      createAttemptID: string
    }
    expect(createAttemptID).toMatch(/^cat_[0-9a-f]{32}$/)
    expect(only(during)).toMatchObject({ leaseID, createAttemptID, labels: { state: 'provisioning' } })
    expect(only(claims()).labels['state']).toBe('ready')
  })

  it('retries with the same key after a lost response, and gets the same lease', async () => {
    let dropped = 0
    coordinator.override = (seen, fake) => {
      if (seen.method !== 'POST' || seen.path !== '/v1/leases' || dropped > 0) return null
      dropped += 1
      const { leaseID, createAttemptID } = seen.body as { leaseID: string; createAttemptID: string }
      fake.leases.set(leaseID, leaseView({ id: leaseID, createAttemptID }))
      return 'drop'
    }
    const { status, out, err } = await box.run(['warmup', '--json'])
    expect(status).toBe(0)
    expect(err).toContain('retrying')
    const bodies = coordinator.calls('POST', /^\/v1\/leases$/).map(({ body }) => body)
    expect(bodies).toHaveLength(2)
    expect(bodies[1]).toEqual(bodies[0])
    expect(coordinator.leases.size).toBe(1)
    expect(JSON.parse(out)).toMatchObject({ leaseToken: 'lt_again' })
  })

  it('waits while it is provisioning', async () => {
    coordinator.created = 'provisioning'
    const { status, out } = await box.run(['warmup', '--json'])
    expect([status, (JSON.parse(out) as LeaseView).state]).toEqual([0, 'active'])
  })

  it('reports the applied caps on stderr', async () => {
    coordinator.override = ({ method, path }) =>
      method === 'POST' && path === '/v1/leases'
        ? { status: 201, body: { lease: leaseView(), leaseToken: 't', warnings: ['ttl is capped at 86400 s'] } }
        : null
    const { status, err } = await box.run(['warmup', '--ttl', '100h'])
    expect(status).toBe(0)
    expect(err).toContain('warning: ttl is capped at 86400 s\n')
    // The coordinator chose its own id, and the claim moved to it.
    expect(only(claims()).leaseID).toBe('lh_0123456789ab')
  })

  it('leaves no claim after a refusal, and exits 2 for bad input', async () => {
    coordinator.override = () => ({ status: 400, body: { error: 'bad_slug', message: 'no' } })
    expect((await box.run(['warmup'])).status).toBe(2)
    expect(claims()).toEqual([])
  })

  it('leaves no claim if the coordinator is unreachable', async () => {
    await coordinator.close()
    expect((await box.run(['warmup'])).status).toBe(1)
    expect(claims()).toEqual([])
  })

  it('keeps the claim if a refusal follows a lost response, since the first request may have created a lease', async () => {
    let calls = 0
    coordinator.override = ({ path }) =>
      path !== '/v1/leases' ? null : ++calls === 1 ? 'drop' : { status: 401, body: { error: 'unauthorized', message: 'no' } }
    expect((await box.run(['warmup'])).status).toBe(1)
    expect(only(claims()).labels['state']).toBe('provisioning')
  })

  it('reports a create that failed, with what is left of it', async () => {
    coordinator.override = ({ method, path }) =>
      method === 'POST' && path === '/v1/leases'
        ? {
            status: 202,
            body: {
              lease: leaseView({
                state: 'failed',
                endedAt: '2030-01-01T00:00:01.000Z',
                failureError: 'no room',
                cleanup: cleanup('removing'),
              }),
            },
          }
        : null
    const { status, err } = await box.run(['warmup'])
    expect(status).toBe(1)
    expect(err).toContain('failed: no room; any remaining resources are being deleted')
  })

  it("--id makes the create idempotent under the caller's id", async () => {
    const argv = ['warmup', '--id', 'lh_00000000000a', '--json']
    expect((await box.run(argv)).status).toBe(0)
    expect((await box.run(argv)).status).toBe(0)
    expect(coordinator.calls('PUT', /^\/v1\/leases\/lh_00000000000a$/)).toHaveLength(2)
    expect(coordinator.calls('PUT', /./)[0]?.body).not.toHaveProperty('createAttemptID')
    expect(only(claims()).leaseID).toBe('lh_00000000000a')
  })
})

describe('reading leases', () => {
  it('the table omits ended, deleted leases and says so; --all and --json include them', async () => {
    coordinator.leases.set('a', leaseView())
    coordinator.leases.set(
      'b',
      leaseView({ id: 'lh_00000000000b', state: 'released', endedAt: '2030-01-01T00:00:00.000Z', cleanup: cleanup('gone') }),
    )
    coordinator.leases.set(
      'c',
      leaseView({ id: 'lh_00000000000c', state: 'released', endedAt: '2030-01-01T00:00:00.000Z', cleanup: cleanup('failed') }),
    )
    const { out, err } = await box.run(['list'])
    expect(out).toContain('lh_0123456789ab')
    expect(out).toContain('lh_00000000000c')
    expect(out).not.toContain('lh_00000000000b')
    expect(err).toContain('1 ended and deleted, not shown')
    expect((await box.run(['list', '--all'])).out).toContain('lh_00000000000b')
    expect(JSON.parse((await box.run(['list', '--json'])).out)).toHaveLength(3)
  })

  it('passes its filters on', async () => {
    await box.run(['list', '--state', 'expired', '--provider', 'process', '--owner', 'me', '--project', 'web', '--limit', '7'])
    expect(coordinator.seen[0]?.query).toEqual({ state: 'expired', provider: 'process', owner: 'me', project: 'web', limit: '7' })
  })

  it("a lease is the API's own object", async () => {
    const lease = leaseView()
    coordinator.leases.set(lease.id, lease)
    for (const words of [['status'], ['status', '--id']])
      expect(JSON.parse((await box.run([...words, lease.id, '--json'])).out)).toEqual(lease)
  })

  it.each([
    ['2020-01-01T00:00:00.000Z', true],
    ['2099-01-01T00:00:00.000Z', false],
  ])('status of a blocked lease that expires at %s says that it has expired: %s', async (expiresAt, isSaid) => {
    const lease = leaseView({ expiresAt, cleanup: cleanup('held', { heldBy: 'a hold' }) })
    coordinator.leases.set(lease.id, withStatus(lease))
    expect((await box.run(['status', lease.id])).out.includes('expired, deletion blocked')).toBe(isSaid)
  })

  it('status --wait waits until it is ready, and is exit 5 when that takes too long', async () => {
    const lease = leaseView({ state: 'provisioning' })
    coordinator.override = ({ path }) => (path === `/v1/leases/${lease.id}` ? { status: 200, body: { lease } } : null)
    const { status, err } = await box.run(['status', lease.id, '--wait', '--wait-timeout', '150ms'])
    expect([status, err]).toEqual([5, expect.stringContaining('still provisioning')])
    let reads = 0
    coordinator.override = ({ path }) =>
      path === `/v1/leases/${lease.id}`
        ? { status: 200, body: { lease: { ...lease, state: ++reads > 2 ? 'active' : 'provisioning' } } }
        : null
    expect((await box.run(['status', lease.id, '--wait'])).status).toBe(0)
  })

  it('heartbeat passes on the idle time and the provider, and is exit 1 when the lease has ended', async () => {
    const lease = leaseView()
    coordinator.leases.set(lease.id, lease)
    expect((await box.run(['heartbeat', lease.id, '--idle', '5m', '--provider', 'process', '--json'])).status).toBe(0)
    expect(coordinator.seen[0]?.body).toEqual({ idleTimeoutSeconds: 300, expectedProvider: 'process' })
    lease.endedAt = '2030-01-01T00:00:00.000Z'
    expect(await box.run(['heartbeat', lease.id])).toMatchObject({ status: 1, err: expect.stringContaining('lease_ended') })
  })
})

describe('claims list', () => {
  it('prints the documented object, creates nothing, and exits 2 on a problem', async () => {
    const { status, out } = await box.run(['admin', 'claims', 'list', '--json'])
    expect(status).toBe(0)
    expect(JSON.parse(out)).toEqual({ version: 1, source: 'local-claims', claims: [], problems: [] })
    expect(existsSync(box.data)).toBe(false)
    await box.run(['warmup'])
    mkdirSync(join(box.data, 'claims'), { recursive: true })
    writeFileSync(join(box.data, 'claims/lh_000000000001.json'), '{')
    const bad = await box.run(['admin', 'claims', 'list', '--json'])
    expect(bad.status).toBe(2)
    const list = JSON.parse(bad.out) as { claims: unknown[]; problems: unknown[] }
    expect([list.claims.length, list.problems]).toEqual([
      1,
      [{ file: join(box.data, 'claims/lh_000000000001.json'), problem: 'is not JSON' }],
    ])
    expect(await box.run(['admin', 'claims', 'list'])).toMatchObject({
      status: 2,
      out: expect.stringContaining('brave-otter'),
      err: expect.stringContaining('is not JSON'),
    })
  })
})

describe('the slug of a lease that has failed', () => {
  it('is resolved through its claim by heartbeat and hold add', async () => {
    const { id } = JSON.parse((await box.run(['warmup', '--slug', 'lost', '--json'])).out)
    Object.assign(coordinator.leases.get(id), { state: 'failed', endedAt: '2030-01-01T00:00:00.000Z' })
    expect((await box.run(['heartbeat', 'lost'])).err).toContain('the lease has ended')
    await box.run(['hold', 'add', 'lost', '--reason', 'rescue the disk'])
    expect(coordinator.calls('POST', /holds/)).toMatchObject(['lost', id].map((targetID) => ({ body: { targetType: 'lease', targetID } })))
  })
})
