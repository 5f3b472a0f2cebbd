import { describe, expect, it } from 'vitest'
import { eachStore } from '../support/stores.ts'
import { pruneIntervalMs, type Coordinator } from './coordinator.ts'
import { releases, withUpgraded } from './fixtures.ts'

const services = ({ swarm }: Coordinator) => Object.fromEntries(swarm.fake.objects('service').map(({ name, version }) => [name, version]))

const pass = async ({ advance, reconcile }: Coordinator): Promise<void> => advance(pruneIntervalMs).then(reconcile)

const statusOf = async ({ get }: Coordinator) => (await get<{ status: { leftovers: { poison: unknown[] }[] } }>('/v1/prune/status')).status

describe.each(releases)('release %s', (release) => {
  eachStore(
    'its Swarm records',
    (_open, database) => {
      it('are verified, cause no redeployment, and let pruning and deployment continue', async () => {
        await withUpgraded(release, await database(), async (coordinator) => {
          const before = services(coordinator)
          await coordinator.reconcile()
          expect(await statusOf(coordinator)).toMatchObject({
            swarms: [{ standing: { mode: 'act' } }],
            applications: [{ name: 'web', sync: 'synced', drift: 'none', releases: [{ revision: 2 }] }],
            leftovers: [{ left: [{ release: 'leaving' }], unclaimed: [], poison: [] }],
            sweeps: [{ items: [{ release: 'leaving', stage: 'scaled' }] }],
          })
          expect(services(coordinator)).toEqual(before)

          coordinator.swarm.commit({ 'web.yml': JSON.stringify({ services: { app: { image: 'app:3' } } }) })
          await pass(coordinator)
          await pass(coordinator)
          expect(Object.keys(services(coordinator))).toEqual(['web_app'])
          expect(await coordinator.get('/v1/prune/applications/web/history')).toMatchObject({
            history: { revisions: [3, 2, 1].map((number) => ({ number, state: 'committed' })), doubts: [] },
          })
        })
      })
    },
    'none',
  )

  it('rejects a Swarm record that was altered after signing', async () => {
    await withUpgraded(release, {}, async (coordinator) => {
      const { fake } = coordinator.swarm
      for (const { name } of fake.objects('config').filter((one) => one.name.startsWith('leasehold.rel.')))
        fake.change('config', name, (spec) => (spec['Data'] = btoa(atob(spec['Data'] as string).replace('"createdAt":1', '"createdAt":2'))))
      await coordinator.reconcile()
      expect((await statusOf(coordinator)).leftovers[0]?.poison).not.toEqual([])
    })
  })
})
