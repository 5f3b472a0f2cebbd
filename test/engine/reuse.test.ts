import { afterEach, expect, it } from 'vitest'
import { createLease, getLease, listLeases } from '../../src/engine/leases/index.ts'
import { ann, leaseOn, manualEngine } from '../support/engine.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'

const request = { reuse: 'dev', backend: 'local', ttlSeconds: 3600, idleTimeoutSeconds: 3600 }
const minutes = 60_000

eachStore('a reuse name', (open, database) => {
  const engines = []
  afterEach(() => Promise.all(engines.splice(0).map((engine) => engine.stop(0))))
  const engineOn = async (store, provider = scriptedProvider()) => {
    const engine = await manualEngine(store, provider)
    engines.push(engine)
    return engine
  }
  const start = async (changes = {}) => {
    const engine = await engineOn(await open(), Object.assign(scriptedProvider(), changes))
    const again = (more = {}, actor = ann) => createLease(engine.context, actor, { ...request, ...more })
    return { context: engine.context, first: await leaseOn(engine, request), again }
  }

  it('gives twenty callers on two replicas one box, and extends it once', async () => {
    const [shared, provider] = [await database(), scriptedProvider()]
    const store = await shared.open()
    const replicas = [await engineOn(store, provider), await engineOn(store.dialect === 'sqlite' ? store : await shared.open(), provider)]
    const crowd = () => Promise.all(Array.from({ length: 20 }, (_, at) => createLease(replicas[at % 2].context, ann, request)))
    await advance(store, 0)
    expect((await crowd()).filter(({ reused }) => !reused)).toHaveLength(1)
    const { id } = await leaseOn(replicas[0], request)
    await advance(store, 40 * minutes)
    expect((await crowd()).map(({ lease, warnings }) => [lease.id, lease.ttlSeconds, warnings])).toEqual(Array(20).fill([id, 6000, []]))
  })

  it('is separate for each owner, each ref of a job, and each isolated run', async () => {
    const { again, context, first } = await start()
    const job = (ref, run, isolated = false) => ({ ...ann, job: { context: ref, run, isolated } })
    const actors = [
      ann,
      { ...ann, name: 'bob' },
      job('main', '1'),
      job('main', '2'),
      job('pr', '3'),
      job('pr', '4', true),
      job('pr', '5', true),
    ]
    const reused = []
    for (const actor of actors) reused.push((await again({}, actor)).reused)
    expect(reused).toEqual([true, false, false, true, false, false, false])
    expect(await listLeases(context, ann, { reuse: 'dev', limit: 9 })).toMatchObject([{ id: first.id }])
  })

  it('shortens no timer, and refuses a request for another kind of box', async () => {
    const { again, first } = await start()
    await expect(again({ withholdToken: true })).rejects.toThrow('its withholdToken is false, not true')
    expect((await again({ ttlSeconds: 60, idleTimeoutSeconds: 60 })).lease).toMatchObject({ ...request, id: first.id })
  })

  it('warns if the box cannot be extended, and moves on below half of the TTL without ending it', async () => {
    const { again, context, first } = await start({ rearm: undefined })
    await advance(context.store, 20 * minutes)
    expect(await again()).toMatchObject({ reused: true, warnings: [expect.stringMatching(/could not be extended, and ends in (39|40)m/)] })
    await advance(context.store, 11 * minutes)
    expect((await again()).reused).toBe(false)
    expect(await getLease(context, ann, first.id)).toMatchObject({ state: 'active', cleanup: { state: 'none' } })
  })

  it('moves on from a dead box that the request would conflict with', async () => {
    const { again } = await start({ refreshAccess: async () => ({ warning: 'it was deleted' }) })
    expect((await again({ withholdToken: true })).reused).toBe(false)
  })

  it('warns of changed backend settings, and refuses if a new box may be more isolated or has another image', async () => {
    const { again, context } = await start()
    const set = (config) =>
      context.store.write(({ db }) =>
        db
          .updateTable('backends')
          .set({ config: JSON.stringify(config) })
          .execute(),
      )
    await set({ diskGB: 50, pageSize: 5, setup: 'true' })
    expect((await again()).warnings).toEqual([
      expect.stringMatching(/: the backend's diskGB setting has changed; the setup script has changed\./),
    ])
    for (const config of [{ runtimeClass: 'gvisor' }, { image: 'newer' }]) {
      await set(config)
      await expect(again()).rejects.toMatchObject({ code: 'reuse_conflict' })
    }
  })

  it.each([
    ['moves on from a dead box', async () => ({ warning: 'it has stopped' }), false],
    ['stays with a box that cannot be read', () => Promise.reject(new Error('no answer')), true],
  ])('%s', async (_, refreshAccess, reused) => {
    expect((await (await start({ refreshAccess })).again()).reused).toBe(reused)
  })
})
