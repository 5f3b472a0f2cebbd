import { describe, expect, it } from 'vitest'
import { addBackend, listBackends, updateBackend } from '../../../src/engine/admin/index.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { release } from '../removals/support.ts'
import { cloudCases, give, request } from './support.ts'

eachStore('a cloud backend', (open) => {
  const start = cloudCases(open)

  describe('an update', () => {
    it('merges settings, restores a default for null, and leaves existing machines deletable', async () => {
      const one = await start({ pageSize: 7, startSeconds: 0, onMissingMember: 'stop' })
      const lease = await one.lease()
      const updated = await updateBackend(one.engine.context, root, 'local', { config: { locations: ['sim-b'], pageSize: null } })
      expect(updated).toMatchObject({ isDefault: true, config: { locations: ['sim-b'], pageSize: 100, onMissingMember: 'stop' } })
      expect((await one.lease()).location).toBe('sim-b')
      await release(one, lease)
      await one.gone(lease.cloudID)
      expect(await one.events('backend.updated')).toHaveLength(1)
    })

    it('warns about a removed region only while it has undeleted resources', async () => {
      const one = await start({ locations: ['sim-a', 'sim-b'], startSeconds: 0 })
      const keep = async (...locations: string[]) =>
        (await updateBackend(one.engine.context, root, 'local', { config: { locations } })).warnings
      const lease = await one.lease()
      expect(await keep('sim-a')).toBeUndefined()
      expect(await keep('sim-b')).toEqual([expect.stringMatching(/^region sim-a was removed, but still has resources of 1 machine\./)])
      await keep('sim-a')
      await release(one, lease)
      await one.gone(lease.cloudID)
      expect(await keep('sim-b')).toBeUndefined()
    })

    it.each([
      ['another account', root, { path: 'other.db' }, /lead to account .*add another backend/],
      ['an invalid setting', root, { pageSize: 0 }, /pageSize must be/],
      ['a user', ann, { pageSize: 5 }, /needs the role admin/],
    ])('changes nothing for %s', async (_what, actor, config, message) => {
      const one = await start()
      const before = await listBackends(one.engine.context, root)
      await expect(updateBackend(one.engine.context, actor, 'local', { config })).rejects.toThrow(message)
      expect((await listBackends(one.engine.context, root)).map((backend) => backend.config)).toEqual(
        before.map((backend) => backend.config),
      )
    })
  })

  it('stores the defaults that the provider fills in, and masks credentials', async () => {
    const one = await start()
    give(one, {
      completeConfig: async (config) => ({ ...config, locations: ['home'], credentials: { file: '/etc/cloud' } }),
      scope: async () => ({ kind: 'known', scope: 'simulated:a' as never, description: '' }),
    })
    const { config } = await addBackend(one.engine.context, root, { name: 'far', provider: 'simulated' })
    expect(config).toMatchObject({ locations: ['home'], credentials: '***' })
  })

  describe('that counts its requests', () => {
    it('has a budget in each location, so a throttled region delays no other', async () => {
      const one = await start({}, { countsRequests: true })
      one.fault('create', 'throttle', { location: 'sim-a', count: 1, lengthMs: 60_000 })
      const slow = await request(one)
      expect([slow.state, (await request(one, { machine: { region: 'sim-b' } })).state]).toEqual(['provisioning', 'active'])
      expect((await request(one)).state).toBe('provisioning')
      await one.advanceInSteps(7, 10)
      expect((await one.leaseView(slow.id)).state).toBe('active')
    })

    it('is charged for each request instead of each method', async () => {
      const one = await start({}, { countsRequests: true })
      const { budgets } = one.engine.context
      const charged: string[] = []
      budgets.charge = (_account, operation) => void charged.push(`method ${operation}`)
      budgets.pace = async ({ scope }, operation) => (charged.push(`${scope.split('/')[1]} ${operation}`), 0)
      const create = one.provider.create.bind(one.provider)
      give(one, {
        async create(made, context) {
          for (const operation of ['read', 'read', 'create'] as const) await context.charge?.(operation, made.location)
          return create(made, context)
        },
      })
      await one.lease()
      expect(charged).toEqual(['sim-a read', 'sim-a read', 'sim-a create'])
    })
  })
})
