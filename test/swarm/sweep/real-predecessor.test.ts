/** Commits that would start a service without its data, on a real Swarm of two nodes. The controller's clock is simulated. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { createPrune } from '../../../src/swarm/loop/index.ts'
import { unpackBefore } from '../../chaos/before.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { realWorld } from '../../support/prune-real.ts'
import { releaseFile } from '../../support/prune-world.ts'
import { registryAvailable, startRegistry } from '../../support/services/registry.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable } from '../../support/services/swarm.ts'
import { loginsFrom } from '../../../src/lib/docker/logins.ts'

const long = { timeout: 600_000 }
const quick = { restart_policy: { delay: '1s' }, update_config: { monitor: '1s' } }

serviceOr(
  'a Swarm and a registry',
  swarmAvailable() && registryAvailable(),
  'run scripts/test-services.sh release as root',
)('a service and its data', () => {
  let swarm
  let registry
  let image = ''

  beforeAll(async () => {
    swarm = await startSwarm(2)
    registry = await startRegistry(swarm, [1, 2])
    image = await registry.push(await swarm.loadImage(), 'app:1')
  }, 300_000)

  afterAll(async () => {
    await registry?.stop()
    await swarm?.stop()
  }, 120_000)

  const world = async (name: string, options = {}) => {
    const logins = () => loginsFrom({ DOCKER_CONFIG: registry.dockerConfig })
    const w = await realWorld(swarm, image, name, { logins, ...options })
    onTestFinished(() => w.close(), 120_000)
    const containersOn = async (node: number, prefix: string) =>
      (await swarm.node(node).docker(['ps', '-qf', `name=^${prefix}`])).split('\n').flatMap((id) => (id ? [{ node, id }] : []))
    const containers = async (prefix = name) => [...(await containersOn(1, prefix)), ...(await containersOn(2, prefix))]
    return {
      ...w,
      containers,
      shown: () => w.prune().service.application(name),
      runs: (count: number) => w.polled(async () => (await containers()).length === count, `${count} containers of ${name} run`),
      /** @param releases the services of each */
      async push(releases) {
        const files = Object.entries(releases).map(([release, services]) => [
          `${release}.yml`,
          JSON.stringify({ services, volumes: { data: {}, log: {} } }),
        ])
        const declared = releaseFile(Object.fromEntries(Object.keys(releases).map((release) => [release, {}])))
        w.repo.commit({ [`${name}.releases.yaml`]: declared, ...Object.fromEntries(files) })
        w.declare({ name, more: { allow: { hostPaths: ['/run'] } } })
        await w.pass()
      },
      async apply(more = {}) {
        await w.prune().service.apply(name, { actor: root, ...more })
        await w.pass()
      },
    }
  }

  it('survive an upgrade from 0.11 and every commit that would part them, until one is approved', long, async () => {
    const old = unpackBefore({ kind: 'found', commit: 'dc9b841c', what: 'release 0.11' })
    onTestFinished(() => old.remove())
    const { createPrune: create } = await import(join(old.program, '../../src/swarm/loop/index.ts'))
    const w = await world('pg', { create })
    const mounting = (...volumes) => w.service({ volumes, deploy: quick })
    const db = mounting('data:/data', 'log:/log')
    const web = mounting()
    const good = { pg: { db, web }, 'pg-front': { web } }
    const withDb = (service) => ({ ...good, pg: { db: service, web } })
    const inDatabase = async (script: string) => {
      const [{ node, id }] = await w.containers('pg_db')
      return swarm.node(node).docker(['exec', id, 'sh', '-c', script])
    }
    await w.push(good)
    await w.runs(3)
    await w.pass()
    await inDatabase('echo 42 > /data/rows')
    const before = await w.containers()

    await w.restart({ create: createPrune })
    await w.pass(2)
    expect([await w.containers(), await w.shown()]).toMatchObject([before, { sync: 'synced', drift: 'none', error: null }])

    for (const [releases, cause] of [
      [withDb(mounting('log:/log')), 'loses its volume pg_data'],
      [withDb(mounting({ type: 'tmpfs', target: '/data' }, 'log:/log')), 'loses its volume pg_data'],
      [withDb(mounting('data:/rows', 'log:/log')), 'loses its volume pg_data'],
      [withDb(mounting('data:/log', 'log:/data')), 'loses its volume pg_data'],
      [{ pg: { web }, 'pg-front': { web, db } }, 'pg-front_db would start empty'],
      [{ ...good, pg: { web }, 'pg-store': { db } }, 'pg-store_db would start empty'],
      [{ 'pg-front': { web, db } }, 'pg-front_db would start empty'],
      [withDb({ ...db, deploy: { ...quick, replicas: 2 } }), 'from one replica to several'],
    ]) {
      await w.push(releases)
      expect([await w.containers(), (await w.shown()).error]).toEqual([before, mentions('the sync is waiting', cause, '--approve')])
      await w.push(good)
      expect(await w.shown()).toMatchObject({ sync: 'synced', error: null })
    }

    const [first] = await w.containers('pg_db')
    const replaced = ({ id }) => w.polled(async () => (await w.containers('pg_db')).some((one) => one.id !== id), 'the database restarts')
    await w.push(withDb(mounting('data:/rows', 'log:/log')))
    await w.apply({ approve: (await w.shown()).planHash })
    await replaced(first)
    const [second] = await w.containers('pg_db')
    await w.push(good)
    await replaced(second)
    expect(await inDatabase('read rows < /data/rows; echo $rows')).toBe('42\n')
  })

  it('keep serving beside a rejected replica, through commits of a variable and repeated applies', long, async () => {
    const w = await world('stall')
    const app = (more = {}) => ({ stall: { app: w.service({ deploy: { ...quick, replicas: 3 }, ...more }) } })
    const inspect = () => swarm.get('/services/stall_app')
    await w.push(app())
    await w.runs(3)
    const volumes = ['/run/missing:/conf']
    await w.push(app({ volumes }))
    await w.polled(async () => (await inspect()).UpdateStatus?.State === 'paused', 'the update is paused')
    await w.runs(2)
    const state = async () => [await w.containers(), (await inspect()).Spec]
    const paused = await state()
    for (const LEVEL of ['debug', 'trace']) {
      await w.push(app({ volumes, environment: { LEVEL } }))
      await w.apply()
    }
    expect([await state(), (await w.shown()).error]).toEqual([paused, mentions('stall_app is left as it is')])
    await w.push(app({ environment: { LEVEL: 'trace' } }))
    await w.polled(async () => (await inspect()).UpdateStatus?.State === 'completed', 'the update has completed')
    await w.runs(3)
  })

  it('keep serving while an apply retries a replica that one node rejects', long, async () => {
    const w = await world('retry')
    const one = swarm.node(1)
    // Each node has its own /run.
    mkdirSync(join(one.socket, '../run/conf'))
    await w.push({ retry: { app: w.service({ deploy: { ...quick, mode: 'global' }, volumes: ['/run/conf:/conf'] }) } })
    await w.runs(1)
    await w.polled(async () => (await w.tasks()).includes('rejected'), 'a task is rejected')
    const serving = await one.docker(['ps', '-qf', 'name=^retry'])
    const imageNow = async () => (await swarm.get('/services/retry_app')).Spec.TaskTemplate.ContainerSpec.Image
    const pinned = await imageNow()
    await w.apply()
    expect((await w.shown()).ended.outcome).toBe('applied')
    for (let time = 0; time < 2; time++) await w.apply()
    expect([await one.docker(['ps', '-qf', 'name=^retry']), await imageNow()]).toEqual([serving, pinned])
  })
})
