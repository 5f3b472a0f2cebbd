/** A broken, hung or unknown application delays no other, and unknown state never causes a write. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { EngineCalls, EngineRequest } from '../../../src/swarm/docker/index.ts'
import {
  compose,
  filesOf,
  imagesOn,
  pruneController,
  pruneScratch,
  releaseFile,
  serviceNames,
  stopClock,
  toldOf,
  writesOn,
  type Scratch,
} from '../../support/prune-world.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { EngineSaysNo, FakeSwarm } from '../../support/swarm-engine.ts'
import { until } from '../../support/until.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

/** Refuses the calls that the predicate selects. */
const refusing = (fake: FakeSwarm, refused: (request: EngineRequest) => boolean): EngineCalls => ({
  async call<T>(request: EngineRequest) {
    if (refused(request)) throw new EngineSaysNo(500, 'rpc error: code = DeadlineExceeded desc = context deadline exceeded')
    return fake.engine.call<T>(request)
  },
})

eachStore('concurrent applications', (open) => {
  it(
    'continue while one has no repository, one an invalid release file, and one a Swarm that never responds',
    { timeout: 60_000 },
    async () => {
      const store = await open()
      await stopClock(store)
      const fake = new FakeSwarm()
      scratch.repository('repo').commit({ ...filesOf('good'), 'broken.releases.yaml': 'releases:\n- name: x\n', ...filesOf('hung') })
      scratch.appSet({ name: 'lost', repo: 'nowhere' }, { name: 'broken' }, { name: 'hung', swarm: 'far' }, { name: 'good' })
      const far: EngineCalls = { call: () => new Promise(() => {}) }
      const one = await pruneController(scratch, store, { swarms: { '': fake.engine, far } })
      await until(
        async () => {
          await one.prune.tick()
          const ended = (await one.prune.service.applications()).filter((each) => each.plannedAt !== null || each.failures > 0)
          const done = ended.filter((each) => each.sync === 'synced' || each.failures > 0).length === 3
          return done && (await one.prune.service.status()).pruneHeldBy.length === 3
        },
        'the good one is deployed, and two have failed',
        50_000,
      )
      expect(serviceNames(fake)).toEqual(['good_app'])
      expect(await one.shown('lost')).toMatchObject({ sync: 'unknown', health: 'unknown', drift: 'unknown', failures: 1 })
      expect(await one.shown('broken')).toMatchObject({
        sync: 'unknown',
        failures: 1,
        error: expect.stringMatching(/error in its files/) as string,
      })
      expect((await one.shown('broken')).faults[0]).toMatchObject({ file: 'broken.releases.yaml' })
      expect(await one.shown('hung')).toMatchObject({ state: 'waiting', sync: 'unknown', clusterId: null })
      // The tick after its reconciliation writes the status.
      await one.prune.tick()
      // All but the working one block pruning.
      expect((await one.prune.service.status()).pruneHeldBy).toMatchObject([
        { application: 'broken', reason: 'never-planned', clusterId: fake.clusterId },
        // Its Swarm is unknown.
        { application: 'hung', reason: 'never-planned', clusterId: null },
        { application: 'lost', reason: 'never-planned', clusterId: fake.clusterId },
      ])
      const plans = await Promise.all(['lost', 'broken', 'good'].map((name) => one.prune.service.plan(name)))
      expect(plans.map(([answer]) => answer?.kind)).toEqual(['failed', 'failed', 'plan'])
    },
  )

  it.each(['/services', '/configs', '/networks', '/secrets'])(
    'write nothing while the list of %s is unreadable, even on request, and resume when it is readable (I5)',
    { timeout: 60_000 },
    async (path) => {
      const store = await open()
      await stopClock(store)
      const fake = new FakeSwarm()
      let broken = false
      scratch.repository('repo').commit(filesOf('a'))
      scratch.appSet({ name: 'a' })
      const engine = refusing(fake, (request) => broken && request.method === 'GET' && request.path === path)
      const one = await pruneController(scratch, store, { swarms: { '': engine } })
      await one.round()
      scratch.repository('repo').commit(filesOf('a', 'app:2'))
      broken = true
      const before = fake.calls.length
      one.clock.ms += 2000
      const { request } = await one.prune.service.apply('a', { actor: root })
      await one.round()
      expect(await one.shown('a')).toMatchObject({ failures: 1, ended: { id: request.id, outcome: 'failed' } })
      expect((await one.shown('a')).error).toMatch(/could not be read/)
      expect(writesOn(fake, before)).toEqual([])
      expect(imagesOn(fake)).toEqual(['a_app app:1'])
      broken = false
      await one.later(180_000)
      expect(await one.shown('a')).toMatchObject({ failures: 0, error: null, sync: 'synced' })
      expect(imagesOn(fake)).toEqual(['a_app app:2'])
      expect((await toldOf(store, 'a')).filter((code) => /failed|recovered/.test(code))).toEqual([
        'application.sync-failed',
        'application.recovered',
      ])
    },
  )

  it('that declare the same release both report that and neither deploys it, until only one declares it', { timeout: 60_000 }, async () => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    const repository = scratch.repository('repo')
    repository.commit(filesOf('a'))
    scratch.appSet({ name: 'a' })
    const one = await pruneController(scratch, store, { swarms: { '': fake.engine } })
    await one.round()
    repository.commit({
      'b.releases.yaml': releaseFile({ a: { compose: 'b.yml' } }),
      'b.yml': compose('other:1'),
      'a.yml': compose('app:2'),
    })
    scratch.appSet({ name: 'a' }, { name: 'b' })
    await one.later(10_000)
    await one.later(180_000)
    for (const name of ['a', 'b']) {
      const { error, releases } = await one.shown(name)
      expect(error).toMatch(/a and b both declare release a/)
      expect(releases[0]?.notes.map((note) => note.code)).toContain('claimed-twice')
    }
    expect(imagesOn(fake)).toEqual(['a_app app:1'])
    // The previous owner hands the release over, and nothing is recreated.
    const [id] = fake.objects('service').map((service) => service.id)
    repository.commit({ 'a.releases.yaml': JSON.stringify({ releases: [] }) })
    await one.later(1_800_000)
    await one.later(1_800_000)
    expect(imagesOn(fake)).toEqual(['a_app other:1'])
    expect(fake.objects('service').map((service) => service.id)).toEqual([id])
    expect(await one.shown('b')).toMatchObject({ error: null, sync: 'synced' })
  })

  it(
    'are planned from one snapshot of their Swarm, and a reconciliation without changes writes nothing there',
    { timeout: 120_000 },
    async () => {
      const store = await open()
      await stopClock(store)
      const fake = new FakeSwarm()
      const names = Array.from({ length: 30 }, (_, index) => `app${String(index).padStart(3, '0')}`)
      scratch.repository('repo').commit(
        Object.assign({}, ...names.map((name) => ({ [`${name}.releases.yaml`]: releaseFile({ [name]: { compose: 'one.yml' } }) })), {
          'one.yml': compose(),
        }) as Record<string, string>,
      )
      scratch.appSet(...names.map((name) => ({ name })))
      const one = await pruneController(scratch, store, { swarms: { '': fake.engine } })
      await one.round()
      await one.round()
      expect(fake.objects('service')).toHaveLength(names.length)
      const before = fake.calls.length
      await one.later(180_000)
      const calls = fake.calls.slice(before)
      expect(calls.filter((call) => call === 'GET /services')).toHaveLength(1)
      expect(
        calls
          .filter((call) => !/^GET \/(services|networks|configs|secrets|tasks|info)$/.test(call))
          .every((call) => call.includes('/configs/')),
      ).toBe(true)
      expect(calls.length).toBeLessThan(12)
      expect((await one.prune.service.applications({ sync: 'synced' })).map((each) => each.name)).toEqual(names)
    },
  )
})
