/** An unpinned PostgreSQL on a real Swarm of two nodes. The controller's clock is simulated. */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { loginsFrom } from '../../../src/lib/docker/logins.ts'
import { createPrune } from '../../../src/swarm/loop/index.ts'
import { unpackBefore } from '../../chaos/before.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { realWorld } from '../../support/prune-real.ts'
import { engineAvailable } from '../../support/services/engines.ts'
import { loadPostgres } from '../../support/services/postgres-image.ts'
import { postgresPrograms } from '../../support/services/postgres.ts'
import { registryAvailable, startRegistry } from '../../support/services/registry.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable, type Swarm } from '../../support/services/swarm.ts'

const long = { timeout: 600_000 }
const policy = { prune: true, pruneResources: true }
const quick = { restart_policy: { delay: '1s' } }

serviceOr(
  'a Swarm, a registry, PostgreSQL and Engine 26',
  swarmAvailable() && registryAvailable() && postgresPrograms() !== null && engineAvailable('26'),
  'run scripts/test-services.sh release as root',
)('a service with a local volume', () => {
  describe.each(['installed', '26'])('on Engine %s', (engine) => {
    let swarm: Swarm
    let image = ''

    beforeAll(async () => {
      swarm = await startSwarm(2, engine)
      image = await swarm.loadImage()
    }, 300_000)

    afterAll(() => swarm?.stop(), 120_000)

    const world = async (name: string, options = {}) => {
      const w = await realWorld(swarm, image, name, options)
      onTestFinished(async () => {
        await w.close()
        await swarm.docker(['stack', 'rm', name])
      }, 120_000)
      const inspect = (key: string) => swarm.get(`/services/${name}_${key}`)
      return {
        ...w,
        shown: () => w.prune().service.application(name),
        /** The ids of the service's running containers on a node. */
        containers: async (node: number, key: string) =>
          (await swarm.node(node).docker(['ps', '-qf', `name=^${name}_${key}\\.`])).split('\n').filter(Boolean),
        inspect,
        updated: (key: string, state: string) =>
          w.polled(async () => (await inspect(key)).UpdateStatus?.State === state, `the update of ${key} is ${state}`),
        async push(compose, more = {}) {
          w.repo.commit(w.filesOf(name, compose))
          w.declare({ name, policy: { ...policy, ...more } })
          await w.pass()
        },
      }
    }

    it('keeps its rows through everything but an approved move', long, async () => {
      const w = await world('pg')
      const postgres = await loadPostgres(`${w.scratch.folder}/image`, [swarm.node(1).socket, swarm.node(2).socket])
      for (const node of [1, 2]) await swarm.node(node).docker(['tag', postgres.image, 'test-postgres:2'])
      const on = (node: number) => ({ placement: { constraints: [`node.hostname == ${swarm.node(node).hostname}`] } })
      const update_config = { order: 'start-first', failure_action: 'rollback', monitor: '3s' }
      const db = { ...postgres, volumes: ['data:/data'], deploy: { ...quick, update_config } }
      const cache = w.service({ volumes: ['cache:/data'], deploy: { ...quick, labels: { 'leasehold-local-data': 'disposable' } } })
      // With these on its node, Swarm prefers the other one for an unbound task.
      const ballast = w.service({ deploy: { ...quick, ...on(2), replicas: 3 } })
      const push = (services, more = {}) => w.push({ services: { cache, ballast, ...services }, volumes: { data: {}, cache: {} } }, more)
      const psql = async (key: string, query: string) =>
        swarm.node(2).docker(['exec', (await w.containers(2, key))[0], 'psql', '-Atc', query])
      let rows = 0
      let last = ''
      /** Waits for a new container, checks the rows, and adds one. */
      const serves = async (key = 'db') => {
        await w.polled(async () => {
          const [elsewhere, here] = [await w.containers(1, key), await w.containers(2, key)]
          expect([elsewhere, here.length < 2]).toEqual([[], true])
          return here[0] !== last && psql(key, 'create table if not exists orders (id int)').then(Boolean, () => false)
        }, `${key} accepts connections`)
        expect(Number(await psql(key, 'select count(*) from orders'))).toBe(rows++)
        await psql(key, 'insert into orders values (1)')
        last = (await w.containers(2, key))[0]
      }
      await swarm.node(1).setAvailability('pause')
      await push({ db })
      await serves()
      await swarm.node(1).setAvailability('active')

      db.image = 'test-postgres:2'
      await push({ db })
      await serves()
      await w.updated('db', 'completed')
      // A lost database takes the last runs with it.
      await w.context.store.write((tx) => tx.db.deleteFrom('volume_writers').execute())
      await w.restart()
      await push({ db: { ...db, command: ['sh', '-c', 'exit 1'] } })
      await w.updated('db', 'rollback_completed')
      await serves()
      await push({ db })
      await swarm.node(2).docker(['kill', last])
      await serves()

      await swarm.node(2).setAvailability('drain')
      const reason = async () => (await w.shown()).releases[0].healthReason ?? ''
      await w.passUntil(async () => (await reason()).includes('--availability active'), 'the database waits for its node')
      await w.polled(async () => (await w.containers(1, 'cache')).length === 1, 'the cache has failed over')
      expect([(await w.shown()).health, await reason()]).toEqual([
        'degraded',
        mentions(`node ${swarm.node(2).hostname}, which has its data`),
      ])
      await swarm.node(2).setAvailability('active')
      await serves()

      const exists = async (key: string) => (await w.names()).includes(`pg_${key}`)
      await push({ main: db }, { pruneFirst: true })
      await w.passUntil(() => exists('main'), 'the renamed service exists')
      await serves('main')
      await push({})
      await w.passUntil(async () => !(await exists('main')), 'the dropped service is pruned')
      await push({ main: db })
      await w.passUntil(() => exists('main'), 'the service exists again')
      await serves('main')
      expect(await w.volumes([1])).toEqual(['pg_cache'])

      await push({ main: { ...db, deploy: { ...quick, ...on(1) } } })
      const { error, planHash } = await w.shown()
      expect([error, await w.containers(2, 'main')]).toEqual([mentions('would start empty'), [last]])
      await w.prune().service.apply('pg', { actor: root, approve: planHash })
      await w.pass()
      await w.polled(async () => (await w.containers(1, 'main')).length === 1, 'the approved plan has moved it')
    })

    it('is bound without a restart after an upgrade from 0.9, which still syncs and prunes', long, async () => {
      const old = unpackBefore({ kind: 'found', commit: '05a51cc5', what: 'release 0.9' })
      onTestFinished(() => old.remove())
      const { createPrune: create } = await import(join(old.program, '../../src/prune/loop/index.ts'))
      const w = await world('up', { create })
      const db = w.service({ volumes: ['data:/data'], restart: 'no', deploy: { update_config: { order: 'start-first' } } })
      const stack = (more = {}) => ({ services: { db, ...more }, volumes: { data: {} } })
      await w.push(stack({ old: w.service() }))
      await w.running(2)
      await w.push(stack())
      const containers = () => Promise.all([1, 2].map((node) => w.containers(node, 'db')))
      const before = await containers()
      expect((await w.inspect('db')).Spec.TaskTemplate.Placement?.Constraints).toBeUndefined()
      await w.restart({ create: createPrune })
      await w.passUntil(async () => !(await w.names()).includes('up_old'), 'the dropped service is pruned')
      const { Spec } = await w.inspect('db')
      expect([Spec.TaskTemplate.Placement.Constraints, Spec.UpdateConfig.Order]).toEqual([[mentions('node.id==')], 'stop-first'])
      expect([await containers(), await w.shown()]).toMatchObject([before, { sync: 'synced', drift: 'none', releases: [{ revision: 2 }] }])
    })

    it('keeps serving beside a missing tag, hands over its port, and is reverted without the registry', long, async () => {
      const registry = await startRegistry(swarm, [1, 2])
      onTestFinished(registry.stop)
      const w = await world('tag', { logins: () => loginsFrom({ DOCKER_CONFIG: registry.dockerConfig }) })
      const first = await registry.push(image, 'app:1')
      const second = first.replace(/1$/, '2')
      const stack = (key: string, name: string) => ({
        services: {
          [key]: w.service({ image: name, ports: ['8080:80'], volumes: ['data:/data:ro'], deploy: { update_config: { monitor: '1s' } } }),
        },
        volumes: { data: {} },
      })
      const deployed = async () => (await w.inspect('web')).Spec.TaskTemplate.ContainerSpec.Image
      await w.push(stack('app', first))
      await w.running(1)
      await w.push(stack('web', first))
      expect([(await w.shown()).error, (await w.inspect('app')).Spec.EndpointSpec.Ports]).toEqual([null, undefined])
      await w.polled(async () => [...(await w.containers(1, 'web')), ...(await w.containers(2, 'web'))].length === 1, 'web runs')
      await w.passUntil(async () => (await w.shown()).health === 'healthy', 'web is healthy')
      const pinned = await deployed()
      await w.push(stack('web', second))
      expect([await deployed(), (await w.shown()).error]).toEqual([pinned, mentions('registry lookup', second)])
      await registry.push(image, 'app:2')
      await w.pass()
      expect(await deployed()).toContain(`${second}@sha256:`)
      await w.updated('web', 'completed')
      await registry.stop()
      await w.push(stack('web', first))
      expect([await deployed(), (await w.shown()).error]).toEqual([pinned, null])
      await w.prune().service.apply('tag', { actor: root, pull: true })
      await w.pass()
      expect((await w.shown()).ended.outcome).toBe('failed')
    })
  })
})
