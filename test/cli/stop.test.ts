import { readdirSync } from 'node:fs'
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

describe('stop', () => {
  const warm = async (...more: string[]): Promise<LeaseView> => JSON.parse((await box.run(['warmup', '--json', ...more])).out) as LeaseView

  it.each([
    [['stop'], { delete: true }],
    [['stop', '--retain'], { delete: false }],
    [['release'], { delete: true }],
  ])('%j sends %j', async (words, body) => {
    const { id } = await warm()
    await box.run([...words, id])
    expect(coordinator.calls('POST', /\/release$/).map((seen) => seen.body)).toEqual([body])
  })

  it.each([true, false])('takes an ended slug from its claim only if that lease is the newest (%s)', async (isNewest) => {
    const { id } = await warm('--slug', 'exp')
    const body = { error: 'not_found', message: 'ended', newestLeaseID: isNewest ? id : 'lh_000000000002' }
    coordinator.override = ({ path }) => (path === '/v1/leases/exp' ? { status: 404, body } : null)
    expect([(await box.run(['stop', 'exp'])).status, coordinator.calls('POST', /release$/).length]).toEqual(isNewest ? [0, 1] : [4, 0])
  })

  it('admin release refuses --no-delete with --delete, and sends nothing', async () => {
    const { status, err } = await box.run(['admin', 'release', (await warm()).id, '--no-delete', '--delete'])
    expect([status, err, coordinator.calls('POST', /\/release$/)]).toEqual([2, expect.stringContaining('--delete and --no-delete'), []])
  })

  it('stop drops the claim only after the deletion is verified', async () => {
    const { id } = await warm()
    coordinator.removal = ['removing', 'removing', 'verifying', 'gone']
    let during: Claim[] | null = null
    coordinator.override = ({ method, path }) => {
      if (method === 'GET' && path.endsWith(id) && coordinator.leases.get(id)?.endedAt !== null) during = claims()
      return null
    }
    const { status, out } = await box.run(['stop', 'brave-otter'])
    expect([status, out]).toEqual([0, expect.stringMatching(`${id} .*released.*verified`)])
    expect(during).toHaveLength(1)
    expect(claims()).toEqual([])
    expect(readdirSync(join(box.data, 'claim-locks'))).toEqual([])
  })

  it('stop is exit 5 and keeps the claim when the proof does not come in time', async () => {
    const { id } = await warm()
    coordinator.removal = ['removing']
    const { status, err } = await box.run(['stop', id, '--wait-timeout', '200ms', '--json'])
    expect([status, err]).toEqual([5, expect.stringContaining('not verified within 0.2 s')])
    expect(claims()).toHaveLength(1)
  })

  it('stop is exit 7 when the removal failed, and 0 with --no-wait', async () => {
    const { id } = await warm()
    coordinator.removal = ['failed']
    expect((await box.run(['stop', id, '--no-wait'])).status).toBe(0)
    coordinator.removal = ['failed', 'failed', 'failed', 'failed', 'failed']
    expect((await box.run(['stop', id, '--wait-timeout', '100ms'])).status).toBe(7)
    expect(claims()).toHaveLength(1)
  })

  it('never treats "released, nothing ordered" as gone: only a terminated instance proves that', async () => {
    const { id } = await warm()
    coordinator.removal = ['none', 'none', 'none', 'none', 'none']
    let state = 'terminating'
    coordinator.override = ({ path }) => (path.startsWith('/v1/instances/') ? { status: 200, body: { instance: { state } } } : null)
    expect((await box.run(['stop', id, '--wait-timeout', '100ms'])).status).toBe(5)
    expect(claims()).toHaveLength(1)
    state = 'terminated'
    expect((await box.run(['stop', id])).status).toBe(0)
    expect(claims()).toEqual([])
  })

  const id = 'lh_0123456789ab'
  it('stop says at once who closed the removal and what is left, and is exit 1', async () => {
    const closed = cleanup('closed', { removalID: 'rm_1', closedBy: 'pat', mayBeLeft: ['nic nic-2 in sim-a', 'ip ip-3 in sim-a'] })
    coordinator.leases.set(id, leaseView({ state: 'failed', endedAt: '2030-01-01T00:00:00.000Z' }))
    coordinator.override = ({ method }) =>
      method === 'POST' ? { status: 200, body: { lease: { ...coordinator.leases.get(id), cleanup: closed } } } : null
    const { status, err } = await box.run(['stop', id])
    expect(status).toBe(1)
    expect(err).toContain(
      'closed by pat and will not be retried; manually delete any of these that still exist: nic nic-2 in sim-a, ip ip-3',
    )
    expect(err).not.toContain('will retry')
    // Immediate: the lease was not polled.
    expect(coordinator.calls('GET', /leases/)).toHaveLength(1)
  })

  it('stop says at once that a removal needs manual review, and waits for one that may still succeed', async () => {
    const failed = (attempts: number) => cleanup('failed', { removalID: 'rm_1', error: 'its group is incomplete', attempts })
    coordinator.leases.set(id, leaseView({ state: 'released', endedAt: '2030-01-01T00:00:00.000Z', cleanup: failed(1) }))
    let looks = 0
    coordinator.override = ({ method }) => {
      // The failure from before the release is ignored. The next one is the result.
      const lease = { ...coordinator.leases.get(id), cleanup: method === 'POST' || ++looks < 3 ? failed(1) : failed(2) }
      return { status: 200, body: { lease } }
    }
    const { status, err } = await box.run(['stop', id])
    expect(status).toBe(7)
    expect(err).toMatch(/manual review.*leasehold admin removals show rm_1/)
    expect(looks).toBe(3)
  })

  const failing = (...states) => {
    const ended = leaseView({ state: 'released', endedAt: '2030-01-01T00:00:00.000Z' })
    coordinator.override = () => ({ status: 200, body: { lease: { ...ended, cleanup: states.length > 1 ? states.shift() : states[0] } } })
    return box.run(['stop', id])
  }
  const failure = { removalID: 'rm_1', attempts: 1, retryAt: '2030-01-01T00:05:00.000Z', remaining: ['ip ip-3 in sim-a'] }

  it('stop returns at once with what remains if the failure needs manual action, even one in the answer to the release', async () => {
    const { status, err } = await failing(
      cleanup('none'),
      cleanup('failed', { ...failure, error: 'blocked by protection', needsPerson: true }),
    )
    expect([status, err]).toEqual([
      7,
      expect.stringMatching(/blocked by protection. Not deleted: ip ip-3 in sim-a. Retries will fail until/),
    ])
  })

  it('stop prints any other failure once, and keeps waiting', async () => {
    const failed = cleanup('failed', { ...failure, error: 'internal error' })
    const { status, out, err } = await failing(cleanup('none'), cleanup('removing'), failed, failed, cleanup('gone'))
    expect([status, out, err.match(/internal error. Waiting for the retry/g)?.length]).toEqual([
      0,
      expect.stringContaining('Deletion verified'),
      1,
    ])
  })

  it('stop does not call a deletion verified while a sweep reports a resource of the lease', async () => {
    const { out } = await failing(cleanup('gone', { foundAgain: ['simulated/sim-a/i-7'] }))
    expect([out.includes('verified'), out]).toEqual([false, expect.stringContaining('Not deleted: simulated/sim-a/i-7')])
  })

  it('a box left to another installation by a fork is reported neither gone nor present: list and status name that installation', async () => {
    const left = leaseView({
      id,
      state: 'failed',
      endedAt: '2030-01-01T00:00:00.000Z',
      cleanup: cleanup('closed', { closedBy: 'admin', leftTo: 'other123' }),
    })
    const lease = withStatus(left)
    coordinator.override = ({ path }) => ({ status: 200, body: path === '/v1/leases' ? { leases: [lease] } : { lease } })
    const short = await box.run(['list'])
    expect(short.err).toContain('1 owned by another installation')
    expect(short.err).not.toContain('gone')
    for (const args of [
      ['list', '--all'],
      ['status', id],
    ]) {
      const { out } = await box.run(args)
      expect(out).toContain('installation other123')
      expect(out).not.toContain('may still exist')
    }
    const { status, err } = await box.run(['stop', id])
    expect(status).toBe(1)
    expect(err).toContain('installation other123')
  })

  it('stop exits 4 for an unknown lease, and cancels the create of a claim whose request never arrived', async () => {
    expect((await box.run(['stop', 'nobody'])).status).toBe(4)
    const store = openClaims(box.data)
    const lease = await warm()
    const { revision: _, ...claim } = only(claims())
    await store.write(null, {
      ...claim,
      leaseID: 'lh_00000000000b',
      slug: '',
      labels: { state: 'provisioning' },
      createAttemptID: `cat_${'0'.repeat(32)}`,
    })
    const { status } = await box.run(['stop', 'lh_00000000000b'])
    expect(status).toBe(0)
    expect(only(coordinator.calls('POST', /cancel-create$/)).body).toEqual({ createAttemptID: `cat_${'0'.repeat(32)}` })
    expect(only(claims()).leaseID).toBe(lease.id)
  })

  it.each([['list'], ['status']])('%s drops the claim of a lease that is seen to be gone, and no other', async (words) => {
    const gone = await warm('--slug', 'gone')
    const live = await warm('--slug', 'live')
    Object.assign(coordinator.leases.get(gone.id) as LeaseView, {
      state: 'expired',
      endedAt: '2030-01-01T00:00:02.000Z',
      cleanup: cleanup('gone'),
    })
    await box.run([...words.split(' '), ...(words === 'list' ? [] : [gone.id])])
    expect(claims().map(({ leaseID }) => leaseID)).toEqual([live.id])
  })

  it('does not drop a claim on the lease of another coordinator', async () => {
    const lease = await warm()
    const store = openClaims(box.data)
    const claim = only(claims())
    await store.write(claim, { ...claim, coordinator: 'http://elsewhere' })
    Object.assign(coordinator.leases.get(lease.id) as LeaseView, {
      state: 'expired',
      endedAt: '2030-01-01T00:00:02.000Z',
      cleanup: cleanup('gone'),
    })
    await box.run(['list'])
    expect(claims()).toHaveLength(1)
  })
})
