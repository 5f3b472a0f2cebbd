/** What the controller reports and sends for Compose features that depend on the Engine. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { silentLog } from '../../../src/engine/context.ts'
import { readEvents } from '../../../src/store/events.ts'
import type { EngineCalls, EngineRequest } from '../../../src/swarm/docker/index.ts'
import type { Store } from '../../../src/store/store.ts'
import { sqliteDatabase, type TestDatabase } from '../../support/databases.ts'
import {
  compose,
  pruneController,
  pruneScratch,
  releaseFile,
  serviceNames,
  stopClock,
  type Controller,
  type Scratch,
} from '../../support/prune-world.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

describe('an application', () => {
  let scratch: Scratch
  let database: TestDatabase
  let store: Store
  let fake: FakeSwarm
  let controller: Controller
  let logged: unknown[]
  beforeEach(async () => {
    scratch = pruneScratch()
    database = sqliteDatabase()
    store = await database.open()
    await stopClock(store)
    fake = new FakeSwarm()
    logged = []
  })
  afterEach(async () => {
    await controller.prune.stop(0)
    await store.close()
    await database.drop()
    scratch.remove()
  })

  /** Syncs the release `base`, whose service has these keys, and a later wave `front`. */
  const sync = async (keys: object, engine: EngineCalls = fake.engine, top: object = {}) => {
    scratch.repository('repo').commit({
      'a.releases.yaml': releaseFile({ base: { wave: 1 }, front: { wave: 2 } }),
      'base.yml': JSON.stringify({ services: { app: { image: 'app:1', ...keys } }, volumes: { site: null }, ...top }),
      'front.yml': compose(),
    })
    scratch.appSet({ name: 'a', policy: { timeout: '3s' }, more: { allow: { networks: ['host'] } } })
    const log = { ...silentLog, warn: (fields: object) => void logged.push(fields) }
    controller = await pruneController(scratch, store, { swarms: { '': engine }, log })
    await controller.round()
    return controller.shown('a')
  }
  const speaking = (version: string) => ({ ...fake.engine, version: async () => version })

  describe.each([
    ['healthcheck.start_interval', 44, { healthcheck: { start_interval: '3s' } }, { Healthcheck: { StartInterval: 3e9 } }],
    [
      'volume.subpath',
      45,
      { volumes: [{ type: 'volume', source: 'site', target: '/www', volume: { subpath: 'html' } }] },
      { Mounts: [{ VolumeOptions: { Subpath: 'html' } }] },
    ],
    ['oom_score_adj', 46, { oom_score_adj: -50 }, { OomScoreAdj: -50 }],
  ])('with %s', (key, minor, keys, ContainerSpec) => {
    it(`sends it to API 1.${minor}`, async () => {
      expect(await sync(keys, speaking(`1.${minor}`))).toMatchObject({ sync: 'synced', drift: 'none', error: null })
      expect(fake.objects('service')[0]?.spec).toMatchObject({ TaskTemplate: { ContainerSpec } })
    })

    it('is refused before any change by an older API', async () => {
      const { error } = await sync(keys, speaking(`1.${minor - 1}`))
      expect(error).toContain(`service base_app: ${key} needs Docker Engine API 1.${minor}, but the connection uses 1.${minor - 1}`)
      expect([...fake.objects('service'), ...fake.objects('network')]).toEqual([])
    })
  })

  it('is refused if it needs a recent API and the version is unknown', async () => {
    const engine = { ...fake.engine, version: () => Promise.reject(new Error('no answer')) }
    expect((await sync({ oom_score_adj: 1 }, engine)).error).toContain('the API version could not be read')
  })

  it('is deployed despite an ignored key, which its status and plan show', async () => {
    const text = expect.stringMatching(/base\.yml:1:\d+: services\.app\.expose is ignored by Swarm/) as string
    expect(await sync({ expose: [80] })).toMatchObject({
      sync: 'synced',
      releases: [{ notes: [{ code: 'warning', text }] }, { notes: [] }],
    })
    expect(await controller.prune.service.diff('a')).toMatchObject({ text })
  })

  it('stops at a global service that has failed for good, and gives the reason in its status, events and log', async () => {
    fake.tasks.set('base_app', [{ state: 'failed', desiredState: 'shutdown', error: 'exit 7' }])
    const healthReason = 'service base_app: 0 of 1 running; 1 failed: exit 7'
    expect((await sync({ deploy: { mode: 'global' } })).releases[0]).toMatchObject({ health: 'degraded', healthReason })
    await controller.later(180_000)
    expect(serviceNames(fake)).toEqual(['base_app'])
    const events = await readEvents(store, { project: null, after: 0, limit: 500, target: 'a' })
    const degraded = events.filter(({ event }) => event.code === 'application.degraded')
    expect(degraded.map((one) => JSON.stringify(one))).toEqual([expect.stringContaining(healthReason)])
    expect(logged).toEqual([{ application: 'a', reason: `base is degraded (${healthReason})` }])
    fake.tasks.delete('base_app')
    await controller.later(360_000)
    expect((await controller.shown('a')).releases).toMatchObject([{ health: 'healthy', healthReason: null }, { health: 'healthy' }])
  })

  it('on the host network looks up its unlisted id once, and is not drifted while that fails', async () => {
    let lookups = 0
    const engine: EngineCalls = {
      async call<T>(request: EngineRequest) {
        if (request.path !== '/networks/unlisted') return fake.engine.call<T>(request)
        if (++lookups === 1) throw new Error('timed out')
        return { status: 200, body: { Id: 'unlisted', Name: 'host' } as T }
      },
    }
    await sync({ networks: ['host'] }, engine, { networks: { host: { external: true } } })
    fake.change('service', 'base_app', (spec) => Object.assign(spec['TaskTemplate'] as object, { Networks: [{ Target: 'unlisted' }] }))
    await controller.later(180_000)
    expect(await controller.shown('a')).toMatchObject({ drift: 'unknown' })
    await controller.later(360_000)
    await controller.later(180_000)
    expect(await controller.shown('a')).toMatchObject({ drift: 'none', error: null })
    expect(lookups).toBe(2)
  })
})
