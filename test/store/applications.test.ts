import { expect, it } from 'vitest'
import {
  applicationRow,
  endRequest,
  forgetApplications,
  leaveAppSet,
  listApplications,
  lockApplication,
  renewAppSet,
  requestSync,
  saveApplication,
  takeAppSet,
  voidControllerLocks,
  whileLocked,
  type ApplicationStatus,
  type Holding,
} from '../../src/store/swarm/applications.ts'
import type { Store } from '../../src/store/store.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'

const status = (changed: Partial<ApplicationStatus> = {}): ApplicationStatus => ({
  application: 'edge',
  cluster_id: null,
  spec: '{}',
  spec_hash: 'a',
  state: 'waiting',
  commit_id: null,
  sync: 'unknown',
  health: 'unknown',
  drift: 'unknown',
  body: '{}',
  plan: null,
  plan_hash: null,
  declared: null,
  declared_from: null,
  failures: 0,
  due_at: null,
  planned_at: null,
  synced_at: null,
  ...changed,
})
const take = (store: Store, owner: string): Promise<Holding | null> =>
  store.write((tx) => takeAppSet(tx, 'default', owner, tx.now + 30_000))
const save = (store: Store, holding: Holding, changed: Partial<ApplicationStatus> = {}): Promise<true | undefined> =>
  store.write((tx) => whileLocked(tx, holding, async (): Promise<true> => (await saveApplication(tx, holding, status(changed)), true)))

eachStore('the rows of applications', (open) => {
  it('are written only by the process that has the controller lock (I3)', async () => {
    const store = await open()
    await setClock(store, 1_780_000_000_000)
    const first = await take(store, 'rp_1')
    if (first === null) throw new Error('not taken')
    expect(await take(store, 'rp_2')).toBeNull()
    expect(await save(store, first)).toBe(true)
    await advance(store, 29_000)
    expect(await store.write((tx) => renewAppSet(tx, first, tx.now + 30_000))).toBe(true)
    await advance(store, 29_000)
    expect(await take(store, 'rp_2')).toBeNull()
    await advance(store, 2000)
    const second = await take(store, 'rp_2')
    if (second === null) throw new Error('not taken over')
    expect(await save(store, first, { failures: 7 })).toBeUndefined()
    expect(await store.write((tx) => renewAppSet(tx, first, tx.now + 30_000))).toBe(false)
    expect(await save(store, second, { failures: 1 })).toBe(true)
    expect((await store.read((session) => applicationRow(session, 'default', 'edge')))?.failures).toBe(1)
    await store.write((tx) => leaveAppSet(tx, second))
    expect(await take(store, 'rp_1')).not.toBeNull()
  })

  it('are free at once if the lock holder is known to be dead, and it can write nothing more', async () => {
    const store = await open()
    const first = await take(store, 'rp_1')
    if (first === null) throw new Error('not taken')
    await store.write((tx) => voidControllerLocks(tx, ['rp_9']))
    expect(await save(store, first)).toBe(true)
    await store.write((tx) => voidControllerLocks(tx, ['rp_1']))
    expect(await save(store, first)).toBeUndefined()
    expect(await take(store, 'rp_2')).not.toBeNull()
  })

  it('keep a request when status is written, and keep a newer request when an older one ends', async () => {
    const store = await open()
    const holding = await take(store, 'rp_1')
    if (holding === null) throw new Error('not taken')
    await save(store, holding)
    const ask = (request: string): Promise<void> => store.write((tx) => requestSync(tx, 'default', 'edge', request))
    await ask('{"id":"rq_1"}')
    await save(store, holding, { failures: 3 })
    const row = await store.write((tx) => lockApplication(tx, 'default', 'edge'))
    expect(row).toMatchObject({ request: '{"id":"rq_1"}', failures: 3 })
    await ask('{"id":"rq_2"}')
    const end = (request: string): Promise<unknown> =>
      store.write((tx) => whileLocked(tx, holding, () => endRequest(tx, holding, 'edge', request, `ended ${request}`)))
    await end('{"id":"rq_1"}')
    expect(await store.read((session) => applicationRow(session, 'default', 'edge'))).toMatchObject({
      request: '{"id":"rq_2"}',
      ended: 'ended {"id":"rq_1"}',
    })
    await end('{"id":"rq_2"}')
    expect((await store.read((session) => applicationRow(session, 'default', 'edge')))?.request).toBeNull()
  })

  it('do not carry over to a forked database, and the former holder loses its lock', async () => {
    const store = await open()
    const holding = await take(store, 'rp_1')
    if (holding === null) throw new Error('not taken')
    await save(store, holding)
    await store.write(forgetApplications)
    expect(await store.read((session) => listApplications(session, 'default'))).toEqual([])
    expect(await save(store, holding)).toBeUndefined()
  })
})
