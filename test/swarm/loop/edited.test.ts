/** The app set is edited during a reconciliation of the application. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import type { EngineCalls, EngineRequest } from '../../../src/swarm/docker/index.ts'
import { filesOf, imagesOn, pruneController, pruneScratch, stopClock, toldOf, type Scratch } from '../../support/prune-world.ts'
import { advance, eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

eachStore('an application that is edited during its reconciliation', (open) => {
  it.each([true, false])('is planned again at once, and the old plan is not applied; edited: %s', { timeout: 90_000 }, async (edited) => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    let gate = Promise.resolve()
    const engine: EngineCalls = {
      async call<T>(request: EngineRequest) {
        if (request.path === '/services') await gate
        return fake.engine.call<T>(request)
      },
    }
    scratch.repository('repo').commit(filesOf('a'))
    scratch.repository('moved').commit({ ...filesOf('b'), 'a.releases.yaml': filesOf('b')['b.releases.yaml'] ?? '' })
    scratch.appSet({ name: 'a' })
    const one = await pruneController(scratch, store, { swarms: { '': engine } })
    await one.round()
    await one.prune.settled()
    const opened = Promise.withResolvers<void>()
    gate = opened.promise
    scratch.repository('repo').commit(filesOf('a', 'app:2'))
    scratch.appSet(edited ? { name: 'a', repo: 'moved', automated: false } : { name: 'a' }, { name: 'marker' })
    // One tick starts both the app set load and the due reconciliation.
    one.clock.ms += 180_000
    await advance(store, 180_000)
    await one.prune.tick()
    await vi.waitUntil(async () => (await toldOf(store, 'marker')).length > 0, { timeout: 60_000 })
    opened.resolve()
    await one.round()
    expect((await one.shown('a')).declared).toEqual([edited ? 'b' : 'a'])
    expect(imagesOn(fake)).toEqual([edited ? 'a_app app:1' : 'a_app app:2'])
  })
})
