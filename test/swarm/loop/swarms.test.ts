/** Several Swarms, processes and installations: which one writes where, and which only reports. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { EngineCalls } from '../../../src/swarm/docker/index.ts'
import {
  filesOf,
  imagesOn,
  pruneController,
  pruneScratch,
  serviceNames,
  stopClock,
  toldOf,
  writesOn,
  type Scratch,
} from '../../support/prune-world.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

const noAnswer: EngineCalls = { call: () => Promise.reject(new Error('connect ECONNREFUSED')) }

eachStore('applications on several Swarms', (open, database) => {
  it(
    'are deployed to their destination by cluster id; an unreachable Swarm is unknown and blocks only its own',
    { timeout: 60_000 },
    async () => {
      const store = await open()
      await stopClock(store)
      const [near, west] = [new FakeSwarm(), new FakeSwarm()]
      scratch.repository('repo').commit({ ...filesOf('a'), ...filesOf('b'), ...filesOf('c'), ...filesOf('d') })
      scratch.appSet({ name: 'a' }, { name: 'b', swarm: 'west' }, { name: 'c', swarm: 'down' }, { name: 'd', swarm: 'nowhere' })
      const one = await pruneController(scratch, store, { swarms: { '': near.engine, west: west.engine, down: noAnswer } })
      await one.round()
      expect([serviceNames(near), serviceNames(west)]).toEqual([['a_app'], ['b_app']])
      expect(await one.shown('b')).toMatchObject({ swarm: 'west', clusterId: west.clusterId, sync: 'synced' })
      expect((await one.shown('c')).error).toMatch(/Swarm down: .*ECONNREFUSED/)
      expect((await one.shown('d')).error).toMatch(/"nowhere" is not configured/)
      expect(await one.prune.service.swarms()).toMatchObject([
        { name: '', clusterId: near.clusterId, error: null, standing: { mode: 'act' } },
        { name: 'west', clusterId: west.clusterId, error: null },
        { name: 'down', clusterId: null, error: expect.stringMatching(/ECONNREFUSED/) as string },
      ])
      expect((await one.prune.service.applications({ swarm: west.clusterId })).map(({ name }) => name)).toEqual(['b'])
      // A moved application leaves its old copy, which is reported and kept.
      scratch.appSet({ name: 'a', swarm: 'west' }, { name: 'b', swarm: 'west' })
      await one.later(10_000)
      await one.later(60_000)
      expect([serviceNames(near), serviceNames(west)]).toEqual([['a_app'], ['a_app', 'b_app']])
      const { leftovers } = await one.prune.service.status()
      expect(leftovers.find(({ swarm }) => swarm === '')?.left).toMatchObject([{ reason: 'moved', release: 'a', application: 'a' }])
      expect(leftovers.find(({ swarm }) => swarm === 'west')?.left).toEqual([])
    },
  )

  it('two names for one Swarm are an error, and neither is written to', { timeout: 60_000 }, async () => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    scratch.repository('repo').commit({ ...filesOf('a'), ...filesOf('b') })
    scratch.appSet({ name: 'a' }, { name: 'b', swarm: 'again' })
    const one = await pruneController(scratch, store, { swarms: { '': fake.engine, again: fake.engine } })
    await one.round()
    for (const name of ['a', 'b']) expect((await one.shown(name)).error).toMatch(/"" and "again" refer to the same Swarm/)
    expect(serviceNames(fake)).toEqual([])
  })

  it(
    'an id that another installation owns is reported with its owner; plans are shown, and nothing is written',
    { timeout: 60_000 },
    async () => {
      const [first, second] = [await open(), await open()]
      for (const store of [first, second]) await stopClock(store)
      const fake = new FakeSwarm()
      scratch.repository('repo').commit(filesOf('a'))
      scratch.appSet({ name: 'a' })
      const one = await pruneController(scratch, first, { swarms: { '': fake.engine } })
      await one.round()
      scratch.repository('repo').commit({ ...filesOf('a', 'app:2'), ...filesOf('b') })
      scratch.appSet({ name: 'b' })
      const before = fake.calls.length
      const other = await pruneController(scratch, second, { swarms: { '': fake.engine } })
      await other.round()
      expect((await other.prune.service.swarms())[0]?.standing).toMatchObject({ mode: 'report', code: 'another-controller' })
      expect(await other.shown('b')).toMatchObject({
        sync: 'out-of-sync',
        failures: 0,
        error: expect.stringMatching(/is owned by instance/) as string,
      })
      const { request } = await other.prune.service.apply('b', { actor: root })
      await other.round()
      expect((await other.shown('b')).ended).toMatchObject({ id: request.id, outcome: 'refused' })
      expect(writesOn(fake, before)).toEqual([])
      expect(await toldOf(second, 'default')).toContain('applications.report-only')
      // The second installation owns none of the first one's releases.
      await other.later(60_000)
      expect((await other.prune.service.status()).leftovers[0]).toMatchObject({
        left: [],
        unmanaged: [{ release: 'a', controller: 'default' }],
      })
      // The first one continues.
      scratch.appSet({ name: 'a' })
      await one.later(180_000)
      expect(imagesOn(fake)).toEqual(['a_app app:2'])
    },
  )

  it(
    'one process of an installation is active; any other shows status, accepts requests, and can take over',
    { timeout: 60_000 },
    async () => {
      const db = await database()
      const [first, second] = [await db.open(), await db.open()]
      await stopClock(first)
      const fake = new FakeSwarm()
      scratch.repository('repo').commit(filesOf('a'))
      scratch.appSet({ name: 'a', automated: false })
      const clock = { ms: 1_000_000 }
      const one = await pruneController(scratch, first, { swarms: { '': fake.engine }, clock })
      const two = await pruneController(scratch, second, { swarms: { '': fake.engine }, clock })
      await one.round()
      await two.round()
      expect([one.prune.isLeader(), two.prune.isLeader()]).toEqual([true, false])
      expect(await two.shown('a')).toMatchObject({ sync: 'out-of-sync', waitsForPerson: true })
      const [answer] = await two.prune.service.plan('a')
      if (answer?.kind !== 'plan') throw new Error('no plan')
      await two.prune.service.apply('a', { approve: answer.plan.hash, actor: ann })
      await two.round()
      expect(serviceNames(fake)).toEqual([])
      await one.round()
      expect(serviceNames(fake)).toEqual(['a_app'])
      expect((await two.shown('a')).ended).toMatchObject({ by: 'ann', outcome: 'applied' })
      clock.ms += 2000
      expect(await two.prune.service.history('a')).toMatchObject({
        revisions: [{ release: 'a', number: 1, current: true, owner: 'cd/default/a' }],
      })
      // The first stops renewing. After 30 s the second is active, and the first reports nothing more.
      scratch.repository('repo').commit(filesOf('a', 'app:2'))
      await two.later(31_000)
      expect([one.prune.isLeader(), two.prune.isLeader()]).toEqual([false, true])
      await one.round()
      expect(one.prune.isLeader()).toBe(false)
      await two.prune.service.apply('a', { actor: ann })
      // At most half a TTL of the controller lease later.
      await two.later(91_000)
      await two.later(15_000)
      expect(imagesOn(fake)).toEqual(['a_app app:2'])
      // After a clean shutdown, the takeover needs no wait.
      await two.prune.stop()
      await one.round()
      expect(one.prune.isLeader()).toBe(true)
    },
  )
})
