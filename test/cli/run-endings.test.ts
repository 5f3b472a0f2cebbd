/** What `run` and `stop` say when something other than the command decides: expiry, another user or a hold. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { CleanupView, EventView, LeaseView } from '../../src/model/wire/index.ts'
import { cleanup, startCoordinator, type FakeCoordinator } from './coordinator.ts'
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

const released = (actor: string): EventView => ({
  id: 'ev_1',
  seq: 1,
  at: '2030-01-01T00:00:00.000Z',
  code: 'lease.released',
  level: 'info',
  project: 'default',
  actor,
  message: 'Lease released, box to be removed',
  targets: [],
  payload: {},
})
const atMaximum = '2030-01-01T01:30:00.000Z'

describe('a lease that ends under its command', () => {
  /** The lease as it reads until it is released. */
  const reads = (changes: Partial<LeaseView>): void => {
    coordinator.override = ({ method, path }, fake) => {
      const lease = fake.leases.get(path.replace('/v1/leases/', ''))
      return method === 'GET' && lease?.state === 'active' ? { status: 200, body: { lease: { ...lease, ...changes } } } : null
    }
  }
  const killed = ['run', '-q', '--', 'sh', '-c', 'kill -KILL $$']

  it.each([
    ['TTL', { state: 'expired', expiresAt: atMaximum }],
    ['idle timeout', { state: 'expired' }],
    ['TTL', { expiresAt: atMaximum, cleanup: cleanup('removing') }],
    ['idle timeout', { expiresAt: '2020-01-01T00:00:00.000Z' }],
  ] satisfies [string, Partial<LeaseView>][])('is reported once: ended %s (%j)', async (how, changes) => {
    reads(changes)
    const { status, err } = await box.run(killed)
    expect(status).toBe(137)
    expect(err).toMatch(new RegExp(`^leasehold: warning: lease lh_[0-9a-f]{12} \\(brave-otter\\) .*${how}; .*terminated\\n$`))
  })

  it('says who released it', async () => {
    reads({ state: 'released' })
    coordinator.events = [released('alice')]
    expect((await box.run(killed)).err).toMatch(/\(brave-otter\) was released by alice; .*terminated\n$/)
  })

  it('says so too when the command caught the signal and chose its status', async () => {
    reads({ state: 'expired', expiresAt: atMaximum })
    const { status, err } = await box.run(['run', '-q', '--', 'sh', '-c', 'exit 2'])
    expect([status, err]).toEqual([2, expect.stringContaining('TTL')])
  })

  it('says nothing if a signal ended the command during a live lease, or if the command succeeded', async () => {
    expect(await box.run(killed)).toMatchObject({ status: 137, err: '' })
    reads({ state: 'expired' })
    expect((await box.run(['run', '-q', '--', 'true'])).err).toBe('')
  })

  it('is reported when a heartbeat is refused, with the effect on the command', async () => {
    coordinator.override = ({ method, path }, fake) => {
      if (path.endsWith('/heartbeat')) return { status: 409, body: { error: 'lease_expired', message: 'over' } }
      const lease = fake.leases.get(path.replace('/v1/leases/', ''))
      const held = cleanup('held', { heldBy: 'freeze' })
      // The CLI reads the lease once it has seen the refusal; only then may the command exit.
      if (fake.calls('POST', /heartbeat$/).length > 0) writeFileSync(join(box.root, 'flag'), '')
      return method === 'GET' && lease?.state === 'active' ? { status: 200, body: { lease: { ...lease, cleanup: held } } } : null
    }
    // A failing exit status would be a second occasion for the warning.
    const script = 'while [ -d "$0" ] && [ ! -e "$0/flag" ]; do sleep 0.05; done; exit 3'
    const { err } = await box.run(['run', '-q', '--idle', '1s', '--', 'sh', '-c', script, box.root])
    expect(coordinator.calls('POST', /heartbeat$/)).toHaveLength(1)
    expect(err).toMatch(/idle timeout.*blocked by freeze.*keeps running/)
    expect(err.match(/idle timeout/g)).toHaveLength(1)
  })
})

describe('a box whose deletion is blocked', () => {
  // A command that kept waiting would reach `gone` and print no warning.
  const held: CleanupView['state'][] = [...Array.from({ length: 8 }, () => 'held' as const), 'gone']

  // The CLI's clock advances only with its requests, by 250 ms each.
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['performance'] })
    coordinator.override = () => (vi.advanceTimersByTime(250), null)
    return () => void vi.useRealTimers()
  })

  it("ends run's wait at once, with the reason", async () => {
    coordinator.removal = [...held]
    const { status, err } = await box.run(['run', '--', 'true'])
    expect(status).toBe(0)
    expect(err).toMatch(/warning: lease lh_\w+ is released.*blocked by .*leasehold explain lh_/)
  })

  it("ends stop's wait at once, with exit 7", async () => {
    await box.run(['warmup'])
    coordinator.removal = [...held]
    const { status, out, err } = await box.run(['stop', 'brave-otter'])
    expect([status, err]).toEqual([7, expect.stringContaining('blocked by')])
    expect(out).toMatch(/^Lease lh_\w+ \(brave-otter\) released\. Deletion is blocked\.\n$/)
  })

  it.each([
    [{ error: 'the volume is in use' }, 'the volume is in use'],
    [{ remaining: ['volume data'] }, 'Deletion is blocked. Not deleted: volume data.'],
  ])("does not hide %j in stop's output", async (changes, text) => {
    await box.run(['warmup'])
    coordinator.removal = [...held]
    const advanceClock = coordinator.override
    coordinator.override = (seen, fake) => {
      for (const lease of fake.leases.values()) if (lease.cleanup.state === 'held') Object.assign(lease.cleanup, changes)
      return advanceClock(seen, fake)
    }
    expect(await box.run(['stop', 'brave-otter'])).toMatchObject({ status: 7, out: expect.stringContaining(text) })
  })

  it('is waited for if the hold was just lifted and is still shown briefly', async () => {
    await box.run(['warmup'])
    coordinator.removal = ['held', 'held', 'removing', 'gone']
    expect(await box.run(['stop', 'brave-otter'])).toMatchObject({ status: 0, err: '' })
  })
})
