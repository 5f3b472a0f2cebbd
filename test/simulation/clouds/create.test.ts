import { describe, expect, it } from 'vitest'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import type { CreateOutcome, CreateRequest } from '../../../src/providers/contract.ts'
import { ann } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import type { Case } from '../cases/support.ts'
import { allocating, cloudCases, machines, request, settled } from './support.ts'

const noCapacity: CreateOutcome = { kind: 'rejected', code: 'no_capacity', message: 'insufficient capacity', tryElsewhere: true }
const lost: CreateOutcome = { kind: 'uncertain', message: 'connection reset', resource: null }

eachStore('creating a machine on a cloud', (open) => {
  const start = cloudCases(open)

  describe('an ambiguous create', () => {
    const repeatable = { createIsRepeatable: true } as const

    it.each(['error-before', 'error-after'] as const)('is repeated with the same request after %s', async (effect) => {
      const one = await start({ visibilitySeconds: 300 }, repeatable)
      const requests: CreateRequest[] = []
      one.hooks.create = (made, real) => (requests.push(made), real())
      one.fault('create', effect, { count: 2 })
      const lease = await request(one)
      await one.advanceInSteps(4, 1)
      expect((await one.leaseView(lease.id)).state).toBe('active')
      expect(requests).toEqual([requests[0], requests[0], requests[0]])
      expect(machines(one)).toHaveLength(1)
    })

    it('is only looked up on a provider that does not declare repeats safe', async () => {
      const one = await start({ visibilitySeconds: 300 })
      one.fault('create', 'error-after', { count: 1 })
      expect((await settled(one, await request(one), 60)).state).toBe('active')
      expect(one.count('create')).toBe(1)
    })

    it('is not repeated once the lease is released, and its machine is deleted', async () => {
      const one = await start({}, repeatable)
      one.fault('create', 'error-after', { count: 1 })
      await releaseLease(one.engine.context, ann, (await request(one)).id, {})
      await one.advanceInSteps(5, 10)
      expect([one.count('create'), one.running()]).toEqual([1, []])
    })

    it('is not repeated after the provider may have forgotten the token', async () => {
      const one = await start({}, repeatable)
      one.fault('create', 'error-after', { count: 1 })
      const lease = await request(one)
      await one.advance(3600)
      expect([(await settled(one, lease)).state, one.count('create')]).toEqual(['active', 1])
    })

    it('does not take the rejection of a repeat as proof that nothing exists', async () => {
      const one = await start({}, repeatable)
      one.hooks.create = async (_made, real) => (one.count('create') === 1 ? (await real(), lost) : noCapacity)
      expect(await settled(one, await request(one))).toMatchObject({ state: 'active', cloudID: machines(one)[0] })
      expect(one.count('create')).toBe(6)
    })
  })

  describe('capacity fallback', () => {
    const placements = () => ['sim-a', 'sim-b'].flatMap((location) => ['s', 'm', 'l'].map((type) => ({ location, choice: { type } })))
    const lacking = (one: Case, has: (where: string) => boolean, rejection = noCapacity) => {
      const tried: string[] = []
      one.hooks.create = async ({ location, choice }, real) => {
        tried.push(`${location} ${choice['type']}`)
        return has(`${location} ${choice['type']}`) ? real() : rejection
      }
      return tried
    }

    it('tries each placement in an attempt of its own, and tries those that lacked capacity last for five minutes', async () => {
      const one = await start({}, { placements })
      const tried = lacking(one, (where) => where === 'sim-b m')
      const lease = await request(one, { createAttemptID: undefined })
      expect(lease).toMatchObject({ state: 'active', location: 'sim-b' })
      expect(tried.splice(0)).toEqual(['sim-a s', 'sim-a m', 'sim-a l', 'sim-b s', 'sim-b m'])
      expect(await one.attemptOf(lease)).toMatchObject({ number: 5, location: 'sim-b' })
      await one.restart()
      await request(one)
      expect(tried.splice(0)).toEqual(['sim-b m'])
      await one.advance(301)
      await request(one)
      expect(tried).toHaveLength(5)
      await releaseLease(one.engine.context, ann, lease.id, {})
      await one.advanceInSteps(2, 10)
      expect(one.isRunning(lease.cloudID ?? '')).toBe(false)
    })

    it('fails the lease when every placement lacks capacity, and names them', async () => {
      const one = await start({}, { placements })
      const tried = lacking(one, () => false)
      const failed = { state: 'failed', failureCode: 'no_capacity', failureError: expect.stringContaining('sim-b (type l)') }
      expect(await request(one)).toMatchObject({ ...failed, cleanup: { state: 'gone' } })
      expect(await request(one)).toMatchObject(failed)
      expect(tried).toHaveLength(12)
    })

    it('does not fall back after any other rejection', async () => {
      const one = await start({}, { placements })
      const tried = lacking(one, () => false, { kind: 'rejected', code: 'image_unknown', message: 'no such image' })
      expect(await request(one)).toMatchObject({ state: 'failed', failureCode: 'image_unknown' })
      expect(tried).toHaveLength(1)
    })
  })

  describe.each(['continue', 'stop'])('a partial create, with onMissingMember %s', (onMissingMember) => {
    it.each([
      ['rejected', noCapacity],
      ['never answered', lost],
    ])('has its recorded companions deleted when the machine is %s', async (_how, outcome) => {
      const one = await start({ onMissingMember, group: 'full' })
      const addresses = allocating(one, async () => outcome)
      const lease = await settled(one, await request(one), 30)
      await one.advanceInSteps(5, 30)
      expect(addresses).not.toEqual([])
      expect([one.running(), await one.open()]).toEqual([[], []])
      expect(await one.leaseView(lease.id)).toMatchObject({ state: 'failed', cleanup: { state: 'gone' } })
    })

    it('keeps a recorded companion that was retagged', async () => {
      const one = await start({ onMissingMember, group: 'full' })
      const addresses = allocating(one, async () => {
        one.cloud.addTags(addresses[0] ?? '', { leasehold_ref: 'aaaaaaaaaaaa' })
        return noCapacity
      })
      const lease = await request(one)
      await one.advanceInSteps(5, 30)
      expect([one.running(), one.count('remove')]).toEqual([addresses, 0])
      expect((await one.leaseView(lease.id)).cleanup.state).not.toBe('gone')
    })
  })

  it('accepts companions in the result of a lookup', async () => {
    const one = await start({ group: 'full' })
    const { provider } = one
    const find = provider.find.bind(provider)
    provider.find = async (ref, config, context, attempt) => {
      const [owners, group] = [await find(ref, config, context), await provider.inspect?.({ ref, ...attempt } as never, config, context)]
      return group?.kind === 'complete' ? { ...owners, found: group.members } : owners
    }
    one.fault('create', 'error-after', { count: 1 })
    expect((await settled(one, await request(one))).state).toBe('active')
    expect(await one.open()).toEqual([])
  })
})
