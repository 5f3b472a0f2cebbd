/** Which applications block pruning in the loop. A stored plan is valid only while it matches git and the app set. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { filesOf, pruneController, pruneScratch, stopClock, type Controller, type Scratch } from '../../support/prune-world.ts'
import { eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

const heldBy = async ({ prune }: Controller): Promise<string[]> =>
  (await prune.service.status()).pruneHeldBy.map((one) => `${one.application} ${one.reason}`)

eachStore('pruning', (open) => {
  const world = async () => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    scratch.repository('repo').commit(filesOf('a'))
    scratch.repository('other').commit(filesOf('b'))
    scratch.appSet({ name: 'a' }, { name: 'b', repo: 'other' })
    const one = await pruneController(scratch, store, { swarms: { '': fake.engine } })
    await one.round()
    return { store, fake, one }
  }
  const broken = { 'a.yml': 'services: {app: {image: x, pid: host}}' }

  it('is blocked by an application whose newest commit cannot be planned, until a commit can be', { timeout: 60_000 }, async () => {
    const { one } = await world()
    expect(await heldBy(one)).toEqual([])
    scratch.repository('repo').commit(broken)
    await one.later(180_000)
    expect((await one.shown('a')).declared).toEqual(['a'])
    expect(await heldBy(one)).toEqual(['a new-commit'])
    // Back at the planned commit, its stored plan is valid again.
    scratch.repository('repo').git('reset', '--quiet', '--hard', 'HEAD~1')
    await one.later(1_800_000)
    expect(await heldBy(one)).toEqual([])
  })

  it('is blocked by an application whose repository is unreachable, or whose app set entry changed', { timeout: 60_000 }, async () => {
    const { one } = await world()
    const { git } = scratch.repository('repo')
    git('branch', '--quiet', '-m', 'main', 'away')
    await one.later(180_000)
    expect(await heldBy(one)).toEqual(['a unresolved'])
    git('branch', '--quiet', '-m', 'away', 'main')
    await one.later(1_800_000)
    expect(await heldBy(one)).toEqual([])
    scratch.repository('repo').commit(broken)
    scratch.appSet({ name: 'a', policy: { historyMax: 3 } }, { name: 'b', repo: 'other' })
    await one.later(10_000)
    expect(await heldBy(one)).toEqual(['a changed'])
  })

  it(
    'is blocked by every application after a restart, until its commit is confirmed unchanged, which needs no new plan',
    { timeout: 60_000 },
    async () => {
      const { store, fake, one } = await world()
      await one.prune.stop()
      let unread = false
      const call: typeof fake.engine.call = (request) =>
        unread && request.path === '/configs' ? Promise.reject(new Error('no answer')) : fake.engine.call(request)
      const next = await pruneController(scratch, store, { swarms: { '': { call } }, clock: one.clock })
      unread = true
      await next.prune.tick()
      await next.prune.settled()
      // The status as the reconciliations start: the app set is loaded, and no repository was fetched yet.
      await next.prune.tick()
      expect(await heldBy(next)).toEqual(['a unresolved', 'b unresolved'])
      await next.round()
      expect(await next.shown('a')).toMatchObject({ sync: 'unknown' })
      expect(await heldBy(next)).toEqual([])
      scratch.repository('other').commit(filesOf('b', 'app:2'))
      await next.later(1_800_000)
      expect(await heldBy(next)).toEqual(['b new-commit'])
    },
  )
})
