import { describe, expect, it } from 'vitest'
import { createLeaseChecks } from '../../../src/engine/leases/check.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { identityOf } from '../../../src/providers/simulated/found.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, type Case } from '../cases/support.ts'
import { chain, release, releaseAsInterrupted, removalOf } from '../removals/support.ts'
import { allocating, cloudCases, give, report, request, settled } from './support.ts'

const deletes = (one: Case) => one.calls.filter(({ op }) => op === 'remove').map(({ id }) => id)

eachStore('deleting a machine on a cloud', (open) => {
  const start = cloudCases(open)

  describe('members that the provider deletes with the machine', () => {
    const cascading = { group: 'full', cascade: 'delete', visibilitySeconds: 300 }

    it('are verified without a visibility wait', async () => {
      const one = await start(cascading)
      const lease = await one.lease()
      await release(one, lease)
      await one.advanceInSteps(3, 1)
      expect(await removalOf(one)).toMatchObject({ state: 'gone' })
      expect([deletes(one), one.running()]).toEqual([[lease.cloudID], []])
    })

    it('wait out the visibility window if they are not found before any call', async () => {
      const one = await start(cascading)
      const lease = await one.lease()
      one.hooks.remove = async () => {
        one.hooks.read = async ({ kind }, real) => (kind === 'disk' ? { kind: 'absent', proof: 'not found', contradictions: [] } : real())
        return { kind: 'unknown', error: 'connection reset' }
      }
      await release(one, lease)
      await one.advanceInSteps(3, 100)
      expect(await chain(one)).not.toContainEqual(expect.stringMatching(/^proof/))
    })

    it.each([
      ['reports the machine as terminated', 3600, 'gone'],
      ['only fails to find the machine', 0, 'preparing'],
    ])('of a new machine that someone else deleted, if the provider %s', async (_how, terminatedSeconds, state) => {
      const one = await start({ ...cascading, startSeconds: 10, terminatedSeconds })
      const lease = await settled(one, await request(one))
      one.cloud.end(lease.cloudID ?? '')
      one.hooks.read = async ({ kind }, real) => (kind === 'machine' ? real() : { kind: 'absent', proof: 'not found', contradictions: [] })
      await release(one, lease)
      await one.advanceInSteps(3, 5)
      expect(await removalOf(one)).toMatchObject({ state })
    })

    it('need no token of their own', async () => {
      const one = await start(cascading)
      report(one, ({ resource, attachedTo }) => (resource.kind === 'disk' && attachedTo ? { fixedAttemptToken: null } : {}))
      await release(one, await one.lease())
      await one.advanceInSteps(3, 1)
      expect([one.running(), await one.open()]).toEqual([[], []])
    })

    it('stop the removal if they have the tags of something else', async () => {
      const one = await start(cascading)
      report(one, ({ resource, tags }) =>
        resource.kind === 'disk' ? { fixedAttemptToken: null, tags: { ...tags, attempt: 'other' } } : {},
      )
      await release(one, await one.lease())
      await one.advanceInSteps(5, 300)
      expect(deletes(one)).toEqual([])
    })

    it('are recorded at creation, and explain their absence after a spot termination', async () => {
      const one = await start({ group: 'full', cascade: 'delete', startSeconds: 10 })
      const lease = await settled(one, await request(one))
      one.cloud.end(lease.cloudID ?? '', { spot: true })
      await one.advance(120)
      await createLeaseChecks(one.engine.context, 120_000).run()
      await one.advance(0)
      expect(await one.leaseView(lease.id)).toMatchObject({ state: 'failed', failureError: expect.stringMatching(/spot/i) })
      const receipt = JSON.stringify(await readReceipt(one.engine.context, root, (await removalOf(one)).id))
      expect(receipt).toContain('set to be deleted with its machine')
      expect([deletes(one), await one.open()]).toEqual([[], []])
    })
  })

  describe.each([true, false])('a companion without a token, recorded at creation: %s', (records) => {
    it('is deleted with its lease only if it was recorded', async () => {
      const one = await start()
      const addresses = allocating(one, (real) => real(), records)
      await release(one, await one.lease())
      await one.advanceInSteps(5, 30)
      expect(one.running()).toEqual(records ? [] : addresses)
    })

    it('is deleted by a sweep only if it was recorded', async () => {
      const one = await start()
      one.settings.mode = 'delete'
      const addresses = allocating(one, (real) => real(), records)
      one.cloud.end((await one.orphan()).cloudID)
      for (let sweep = 0; sweep < 4; sweep++) await one.sweep(graceSeconds)
      await one.advanceInSteps(2, 30)
      expect(one.running()).toEqual(records ? [] : addresses)
    })
  })

  it.each([true, false])('deletes a group with a second disk only if its create recorded both: %s', async (records) => {
    const one = await start({ group: 'full' })
    const create = one.provider.create.bind(one.provider)
    give(one, {
      async create(made, context) {
        const outcome = await create(made, context)
        const [machine, disk] = ['machine', 'disk'].map((kind) => one.cloud.all().find((resource) => resource.kind === kind))
        const [second] = one.cloud.launch([{ ...disk, token: made.attemptToken }]).resources
        one.cloud.attach({ member: second.id, target: machine.id, onEnd: 'keep' })
        for (const each of records ? [disk, second] : [disk]) await context.record(identityOf(each, outcome.resource.scope))
        return outcome
      },
    })
    await release(one, await one.lease())
    await one.advanceInSteps(5, 30)
    expect(one.running()).toHaveLength(records ? 0 : 5)
  })

  describe('a long-running delete', () => {
    it.each([
      ['failed', expect.stringContaining('the disk is locked')],
      ['running', null],
    ] as const)('that is %s is polled by its handle, which is not audited', async (kind, error) => {
      const one = await start()
      const polled = new Set<string>()
      one.hooks.remove = async () => ({ kind: 'accepted', requestId: null, operation: 'https://signed' })
      give(one, { poll: async (_resource, handle) => (polled.add(handle), { kind, why: 'the disk is locked' }) })
      await release(one, await one.lease())
      await one.advanceInSteps(2, 5)
      expect(await removalOf(one)).toMatchObject({ error })
      expect([...polled]).toEqual(['https://signed'])
      expect(JSON.stringify(await one.store.read(({ db }) => db.selectFrom('audit').select('body').execute()))).not.toContain('signed"')
    })
  })

  describe('a resource that cannot be deleted before a certain time', () => {
    it.each([release, releaseAsInterrupted])('waits without failing or giving up, and is then deleted (%#)', async (end) => {
      const one = await start({ atDeadline: 'stop' })
      one.hooks.remove = async (_resource, real) =>
        one.count('remove') === 1 ? { kind: 'notBefore', why: 'minimum allocation period', afterSeconds: 86_400 } : real()
      await end(one, await one.lease())
      await one.advanceInSteps(23, 3600)
      expect(await removalOf(one)).toMatchObject({ failures: 0, error: expect.stringContaining('minimum allocation period') })
      expect([one.count('remove'), await one.open()]).toEqual([1, []])
      await one.advanceInSteps(2, 3600)
      expect([(await removalOf(one)).state, one.running()]).toEqual(['gone', []])
    })
  })
})
