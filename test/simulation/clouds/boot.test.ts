import { describe, expect, it } from 'vitest'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { cloudCases, give, machines, report, request, settled } from './support.ts'

eachStore('booting a machine', (open) => {
  const start = cloudCases(open)

  describe('readiness', () => {
    it('keeps the lease provisioning until the machine is ready, and polls less and less often', async () => {
      const one = await start({ startSeconds: 120 })
      const lease = await request(one)
      await one.advanceInSteps(59, 2)
      expect((await one.leaseView(lease.id)).state).toBe('provisioning')
      expect(one.count('read')).toBeLessThan(25)
      expect((await settled(one, lease)).state).toBe('active')
    })

    it('waits for a machine that a lookup found, too', async () => {
      const one = await start({ startSeconds: 120 })
      one.fault('create', 'error-after', { count: 1 })
      const lease = await request(one)
      await one.advanceInSteps(10, 10)
      expect(await one.events('attempt.found')).toHaveLength(1)
      expect((await one.leaseView(lease.id)).state).toBe('provisioning')
      expect((await settled(one, lease)).state).toBe('active')
    })

    it('starts the idle timeout when the lease becomes active', async () => {
      const one = await start({ startSeconds: 120 })
      const lease = await settled(one, await request(one, { idleTimeoutSeconds: 30 }))
      expect(lease.state).toBe('active')
      expect(Date.parse(lease.expiresAt)).toBe((await one.store.now()) + 30_000)
      expect(await one.events('lease.idle')).toEqual([])
      await one.advanceInSteps(4, 10)
      expect((await one.leaseView(lease.id)).state).toBe('expired')
    })

    it('still ends a provisioning lease at its TTL', async () => {
      const one = await start({ startSeconds: 120 })
      const lease = await settled(one, await request(one, { ttlSeconds: 60, idleTimeoutSeconds: 30 }))
      expect(lease.state).toBe('expired')
      expect(one.running()).toEqual([])
    })
  })

  describe('a failed boot', () => {
    it('replaces a machine that vanished', async () => {
      const one = await start({ startSeconds: 120, group: 'full' })
      const lease = await request(one)
      const first = one.running()
      one.cloud.end(lease.cloudID ?? '')
      const active = await settled(one, lease)
      expect(active.state).toBe('active')
      expect(one.running()).toHaveLength(4)
      expect(one.running().filter((id) => first.includes(id))).toEqual([])
      expect(await one.open()).toEqual([])
      await releaseLease(one.engine.context, ann, lease.id, {})
      await one.advanceInSteps(3, 10)
      expect((await one.leaseView(lease.id)).cleanup.state).toBe('gone')
      expect(one.running()).toEqual([])
    })

    it('fails the lease after three machines missed the boot deadline, and deletes them all', async () => {
      const one = await start({ startSeconds: 3000 }, { bootDeadlineSeconds: 100 })
      const lease = await settled(one, await request(one), 15)
      expect(lease).toMatchObject({
        state: 'failed',
        failureCode: 'boot_failed',
        failureError: expect.stringMatching(/not ready within 1m/),
      })
      await one.advanceInSteps(2, 10)
      expect([one.count('create'), one.running()]).toEqual([3, []])
      expect((await one.leaseView(lease.id)).cleanup.state).toBe('gone')
    })

    it("gives the provider's reason", async () => {
      const one = await start({ startSeconds: 120 })
      report(one, () => ({ readiness: 'failed', readinessReason: 'the image is corrupt' }))
      expect((await settled(one, await request(one))).failureError).toContain('the image is corrupt')
    })

    it('reports what a box waits for at once, in the lease, one event and explain, and again in the failure', async () => {
      const one = await start({ startSeconds: 3000 }, { bootDeadlineSeconds: 100 })
      report(one, () => ({ readiness: 'starting', readinessReason: 'no node fits: password=hunter2', readinessRetry: 'never' }))
      const lease = await request(one)
      await one.advanceInSteps(5, 5)
      const explained = async () => JSON.stringify(await explainKey(one.engine.context, root, lease.id, AbortSignal.timeout(30_000)))
      expect((await one.leaseView(lease.id)).progress).toMatch(/is not ready - no node fits - password=\*+$/)
      expect([(await one.events('attempt.waiting')).length, await explained()]).toEqual([
        1,
        expect.stringMatching(/The box is booting: [^"]*no node fits/),
      ])
      expect((await settled(one, lease, 15)).failureError).toMatch(/not ready within .*: no node fits/)
      expect([one.count('create'), await explained()]).toEqual([1, expect.stringMatching(/^(?!.*hunter2).*failed to boot.*no node fits/)])
    })

    it('shows why an attempt failed while the next one boots', async () => {
      const one = await start({ startSeconds: 120 })
      const lease = await request(one)
      report(one, ({ resource }) => (resource.nativeId === lease.cloudID ? { readiness: 'failed', readinessReason: 'a bad host' } : {}))
      await one.advanceInSteps(5, 5)
      expect((await one.leaseView(lease.id)).progress).toMatch(/^attempt 1 failed, trying again - .*a bad host$/)
    })

    it('keeps a machine that cannot be read, even past the deadline', async () => {
      const one = await start({ startSeconds: 50 }, { bootDeadlineSeconds: 100 })
      const lease = await request(one)
      one.fault('get', 'error-before')
      await one.advanceInSteps(20, 15)
      one.cloud.clearFaults()
      expect(await settled(one, lease)).toMatchObject({ state: 'active', cloudID: lease.cloudID })
      expect(one.count('remove')).toBe(0)
    })
  })

  describe('a long-running create', () => {
    it.each([
      ['done', 1],
      ['failed', 2],
    ] as const)('is polled by its handle, across a restart, until it is %s', async (end, creates) => {
      const one = await start()
      const states = new Map<string, 'running' | 'done' | 'failed'>([['op-1', 'running']])
      one.hooks.create = async ({ attemptNumber }, real) => ({ ...(await real()), ready: false, operation: `op-${attemptNumber}` })
      give(one, { poll: async (_resource, handle) => ({ kind: states.get(handle) ?? 'done', why: 'the host failed' }) })
      const lease = await request(one)
      await one.restart()
      await one.advanceInSteps(5, 10)
      expect([(await one.leaseView(lease.id)).state, one.count('read')]).toEqual(['provisioning', 0])
      states.set('op-1', end)
      expect(await settled(one, lease)).toMatchObject({ state: 'active', cloudID: machines(one)[0] })
      expect([one.count('create'), machines(one).length]).toEqual([creates, 1])
      expect(JSON.stringify(await one.events('attempt.failed')).includes('the host failed')).toBe(end === 'failed')
    })
  })
})
