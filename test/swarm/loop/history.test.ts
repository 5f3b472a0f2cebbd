/** The revisions of an application, from its Swarm's records. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { filesOf, pruneController, pruneScratch, stopClock, type Scratch } from '../../support/prune-world.ts'
import { eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

eachStore('the history of an application', (open) => {
  const world = async () => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    return { store, fake, one: await pruneController(scratch, store, { swarms: { '': fake.engine } }) }
  }

  it('names the commit of each revision, and a commit without changes adds none', { timeout: 60_000 }, async () => {
    const { one } = await world()
    const repository = scratch.repository('repo')
    const first = repository.commit(filesOf('a'))
    scratch.appSet({ name: 'a' })
    await one.round()
    repository.commit({ 'README.md': 'nothing of it' })
    await one.later(180_000)
    const third = repository.commit(filesOf('a', 'app:2'))
    await one.later(180_000)
    const { revisions } = await one.prune.service.history('a')
    expect(revisions).toMatchObject([
      { number: 2, current: true, commit: third },
      { number: 1, current: false, commit: first },
    ])
  })

  it('is not trimmed during a freeze, but by the first deploy after it', async () => {
    const { store, one } = await world()
    const repository = scratch.repository('repo')
    repository.commit(filesOf('a'))
    scratch.appSet({ name: 'a', policy: { historyMax: 1 } })
    await one.round()
    const afterDeploy = async (image: string) => {
      repository.commit(filesOf('a', image))
      await one.later(180_000)
      return (await one.prune.service.history('a')).revisions.map(({ number }) => number)
    }
    await store.write((tx) =>
      tx.db.insertInto('freezes').values({ scope: '*', reason: 'incident', created_by: 'ann', created_at: tx.now }).execute(),
    )
    expect(await afterDeploy('app:2')).toEqual([2, 1])
    await store.write((tx) => tx.db.deleteFrom('freezes').execute())
    expect(await afterDeploy('app:3')).toEqual([3])
  })

  it(
    'reads the records of all applications once for each that is applied, and once more for each new release',
    { timeout: 90_000 },
    async () => {
      const { fake, one } = await world()
      const names = ['a', 'b', 'c', 'd']
      const repository = scratch.repository('repo')
      const all = (image: string) => Object.assign({}, ...names.map((name) => filesOf(name, image))) as Record<string, string>
      repository.commit(all('app:1'))
      scratch.appSet(...names.map((name) => ({ name })))
      await one.round()
      const listed = (): number => fake.calls.filter((call) => call === 'GET /configs').length
      await one.later(180_000)
      const before = listed()
      await one.later(180_000)
      const idle = listed() - before
      repository.commit(all('app:2'))
      await one.later(180_000)
      expect((await one.prune.service.history('d')).revisions).toHaveLength(2)
      // One snapshot before each apply, and one after it as confirmation.
      expect(listed() - before - idle).toBeLessThanOrEqual(idle + 2 * names.length)
    },
  )
})
