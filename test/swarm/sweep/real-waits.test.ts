/** Waits, reverts and a rejoin on a real Swarm of two nodes. The controller's clock advances only while it pauses, and between passes. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { loginsFrom } from '../../../src/lib/docker/logins.ts'
import { createPrune } from '../../../src/swarm/loop/index.ts'
import { unpackBefore } from '../../chaos/before.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { realWorld } from '../../support/prune-real.ts'
import { releaseFile } from '../../support/prune-world.ts'
import { engineAvailable } from '../../support/services/engines.ts'
import { registryAvailable, startRegistry } from '../../support/services/registry.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { until } from '../../support/until.ts'
import { startSwarm, swarmAvailable } from '../../support/services/swarm.ts'

const long = { timeout: 600_000 }
const pollMs = 10_000
const quick = { restart_policy: { delay: '1s' }, update_config: { monitor: '1s' } }

serviceOr(
  'a Swarm, a registry and Engine 26',
  swarmAvailable() && registryAvailable() && engineAvailable('26'),
  'run scripts/test-services.sh release as root',
)('automated sync', () => {
  describe.each(['installed', '26'])('on Engine %s', (engine) => {
    let swarm
    let registry
    let image = ''

    beforeAll(async () => {
      swarm = await startSwarm(2, engine)
      registry = await startRegistry(swarm, [1, 2])
      image = await registry.push(await swarm.loadImage(), 'app:1')
    }, 300_000)

    afterAll(async () => {
      await registry?.stop()
      await swarm?.stop()
    }, 120_000)

    /** The release `name` is wave 0, and has a database on node 2. `name-front` is wave 1, and has the number of the commit. */
    const world = async (name: string, placement = {}, options = {}) => {
      const clock = { ms: 0 }
      const pause = async (ms, signal) => {
        await sleep(ms, undefined, { signal }).catch(() => undefined)
        clock.ms += ms
      }
      const logins = () => loginsFrom({ DOCKER_CONFIG: registry.dockerConfig })
      const w = await realWorld(swarm, image, name, { clock, time: { monotonic: () => clock.ms, pause }, logins, ...options })
      onTestFinished(async () => {
        await w.close()
        // A network cannot be deleted until its tasks have ended.
        await until(() => swarm.docker(['stack', 'rm', name, `${name}-front`]).catch(() => null), 'the stacks are deleted')
      }, 120_000)
      const good = {
        db: w.service({ volumes: ['data:/data'], deploy: { ...quick, placement } }),
        api: w.service({ deploy: { ...quick, replicas: 2 } }),
      }
      let commits = 0
      const commit = (services = {}, release = name) => {
        const web = w.service({ environment: { COMMIT: String(++commits) }, deploy: quick })
        w.repo.commit({
          [`${name}.releases.yaml`]: releaseFile({ [release]: {}, [`${name}-front`]: { wave: 1 } }),
          [`${release}.yml`]: JSON.stringify({ services: { ...good, ...services }, volumes: { data: {}, other: {} } }),
          [`${name}-front.yml`]: JSON.stringify({ services: { web } }),
        })
      }
      const shown = () => w.prune().service.application(name)
      const inspect = (key: string) => swarm.get(`/services/${name}${key}`)
      const front = async () => (await inspect('-front_web')).Spec.TaskTemplate.ContainerSpec.Env
      const poll = () => w.pass(1, pollMs)
      const healthy = () => w.polled(() => poll().then(async () => (await shown()).health === 'healthy'), `${name} is healthy`)
      const isDeployed = async () =>
        expect([await front(), await shown()]).toMatchObject([[`COMMIT=${commits}`], { sync: 'synced', error: null }])
      await swarm.node(1).setAvailability('pause')
      commit()
      w.declare({ name, policy: { interval: '10s', timeout: '80s' } })
      await healthy()
      await swarm.node(1).setAvailability('active')
      await poll()
      return {
        ...w,
        good,
        commit,
        shown,
        inspect,
        front,
        poll,
        healthy,
        isDeployed,
        containers: async (key = '') => (await swarm.node(2).docker(['ps', '-qf', `name=^${name}${key}`])).split('\n').filter(Boolean),
        async reverts() {
          commit()
          await poll()
          await isDeployed()
        },
      }
    }

    it('deploys a revert at the next poll from every wait', long, async () => {
      const w = await world('wait')
      const { db, api } = w.good
      const [container] = await w.containers('_db')

      const hanging = { test: ['CMD-SHELL', 'exit 1'], interval: '1s', start_period: '1h' }
      w.commit({ api: { ...api, healthcheck: hanging } })
      w.wire.after = ({ path }) => {
        if (!/^\/services\/.*\/update$/.test(path)) return
        w.wire.after = () => null
        w.commit()
      }
      await w.poll()
      await w.isDeployed()

      const elsewhere = { ...quick, placement: { constraints: [`node.hostname == ${swarm.node(1).hostname}`] } }
      for (const [services, release, cause] of [
        [{ api: { ...api, image: image.replace(/1$/, '2') } }, 'wait', 'registry lookup'],
        [{ db: { ...db, volumes: ['other:/data'] } }, 'wait', 'loses its volume wait_data'],
        [{ db: { ...db, deploy: elsewhere } }, 'wait', `is on node ${swarm.node(2).hostname}`],
        [{}, 'renamed', 'undeclared service wait_db'],
      ]) {
        await w.healthy()
        w.commit(services, release)
        await w.poll()
        expect((await w.shown()).error).toEqual(mentions('the sync is waiting', cause))
        await w.reverts()
      }

      // Its task never runs, so the update pauses before the second replica.
      const crashing = { ...api, command: ['/missing'] }
      w.commit({ api: crashing })
      await w.poll()
      expect((await w.inspect('_api')).UpdateStatus.State).toBe('paused')
      w.commit({ api: { ...crashing, deploy: { ...api.deploy, labels: { team: 'web' } } } })
      await w.poll()
      expect((await w.shown()).error).toEqual(mentions('wait_api is left as it is'))
      await w.reverts()
      expect(await w.containers('_db')).toEqual([container])

      await w.healthy()
      await w.poll()
      await swarm.node(2).setAvailability('drain')
      onTestFinished(() => swarm.node(2).setAvailability('active'))
      await w.polled(async () => (await w.containers('_db')).length === 0, 'the database has stopped')
      await w.reverts()
      w.commit()
      await w.prune().service.apply('wait', { actor: root })
      await w.poll()
      expect(await w.shown()).toMatchObject({ health: 'degraded', ended: { outcome: 'applied' } })
    })

    it('syncs an unchanged commit after an upgrade from 0.10, and restarts no task', long, async () => {
      const old = unpackBefore({ kind: 'found', commit: '26274281', what: 'release 0.10' })
      onTestFinished(() => old.remove())
      const { createPrune: create } = await import(join(old.program, '../../src/prune/loop/index.ts'))
      const w = await world('up', {}, { create })
      const state = async () => [await w.containers(), (await w.inspect('_db')).Spec, (await w.inspect('_api')).Spec]
      const before = await state()
      await w.restart({ create: createPrune })
      await w.pass(2)
      await w.prune().service.apply('up', { actor: root, pull: true })
      await w.poll()
      await w.isDeployed()
      expect([await state(), (await w.shown()).ended.outcome]).toEqual([before, 'unchanged'])
      w.commit({ api: { ...w.good.api, deploy: { ...quick, replicas: 3 } } })
      await w.poll()
      expect((await w.inspect('_api')).Spec.TaskTemplate).toEqual(before[2].TaskTemplate)
    })

    it('returns a labelled database to its rows after each rejoin, without a commit', long, async () => {
      const node = swarm.node(2)
      const label = async () => {
        const id = (await node.docker(['info', '--format', '{{.Swarm.NodeID}}'])).trim()
        await swarm.docker(['node', 'update', '--label-add', 'db=true', id])
        return id
      }
      let id = await label()
      const w = await world('join', { constraints: ['node.labels.db == true'] })
      expect((await w.inspect('_db')).Spec.TaskTemplate.Placement.Platforms).toMatchObject([{ OS: 'linux' }])
      const inDatabase = async (script: string) => node.docker(['exec', (await w.containers('_db'))[0], 'sh', '-c', script])
      await inDatabase('echo 42 > /data/rows')
      const manager = (await swarm.get('/info')).Swarm.RemoteManagers[0].Addr
      const token = (await swarm.docker(['swarm', 'join-token', '--quiet', 'worker'])).trim()
      for (const oldEntry of ['stays', 'is removed']) {
        await node.docker(['swarm', 'leave'])
        await w.polled(async () => (await swarm.get(`/nodes/${id}`)).Status.State === 'down', 'the node is down')
        if (oldEntry === 'is removed') await swarm.docker(['node', 'rm', id])
        await node.docker(['swarm', 'join', '--token', token, manager])
        await w.poll()
        id = await label()
        await w.healthy()
        expect(await inDatabase('read rows < /data/rows; echo $rows')).toBe('42\n')
      }
      expect((await w.inspect('_db')).Spec.TaskTemplate.Placement.Constraints).toEqual(['node.labels.db == true'])
    })
  })
})
