import { randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, it } from 'vitest'
import { openSqliteStore } from '../../src/store/sqlite/index.ts'
import { syncData, type Sync } from '../../src/store/sqlite/flush.ts'
import type { Store } from '../../src/store/store.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'
import { program } from './processes/run.ts'

const rounds = { sqlite: 20, postgresql: 10 }
const names = async (store: Store): Promise<Set<string>> =>
  new Set((await store.read(({ db }) => db.selectFrom('projects').select('name').execute())).map((row) => row.name))

eachStore('an acknowledged write', (_open, database) => {
  it('survives a kill -9 at any moment', { timeout: 60_000 }, async () => {
    const db = await database()
    const store = await db.open()
    const answered: string[] = []
    let killedInWork = 0
    const oneRound = async (round: number): Promise<void> => {
      const writer = program('writer', db.target, String(round))
      try {
        const dead = (): boolean => writer.child.exitCode !== null
        await until(() => writer.lines().length > 1 + randomInt(40) || dead(), 'the writer has written something', 30_000)
        // Kill at any point of a commit, not only right after an acknowledgement.
        await sleep(randomInt(8))
      } finally {
        writer.child.kill('SIGKILL')
      }
      expect(await writer.ended, writer.complaints()).toBeNull()
      const here = writer.lines().slice(1)
      if (here.length > 0) killedInWork++
      answered.push(...here)
      const stored = await names(store)
      expect(here.filter((name) => !stored.has(name))).toEqual([])
    }
    // Several at once, so that one is killed while others wait for it or write.
    const lanes = 2
    const all = Array.from({ length: rounds[store.dialect] }, (_, round) => round)
    while (all.length > 0) await Promise.all(all.splice(0, lanes).map(oneRound))
    // No later kill lost an earlier round's writes, and the rounds made progress.
    const stored = await names(store)
    expect(answered.filter((name) => !stored.has(name))).toEqual([])
    expect(killedInWork).toBe(rounds[store.dialect])
    expect(new Set(answered).size).toBe(answered.length)
  })

  it('is visible to another process at once, unlike an uncommitted one', async () => {
    const db = await database()
    const one = await db.open()
    const two = await db.open()
    const during = await one.write(async (tx) => {
      await tx.db.insertInto('projects').values({ name: 'late', created_at: tx.now, deleted_at: null }).execute()
      return names(two)
    })
    expect(during.has('late')).toBe(false)
    expect((await names(two)).has('late')).toBe(true)
  })

  it('is not there when the body failed', async () => {
    const db = await database()
    const store = await db.open()
    const failing = store.write(async (tx) => {
      await tx.db.insertInto('projects').values({ name: 'never', created_at: tx.now, deleted_at: null }).execute()
      throw new Error('changed my mind')
    })
    await expect(failing).rejects.toThrow('changed my mind')
    expect((await names(store)).has('never')).toBe(false)
  })
})

describe('a file whose log is flushed off the event loop', () => {
  const undo: (() => Promise<void>)[] = []
  afterEach(async () => {
    for (const step of undo.splice(0).toReversed()) await step()
  })
  const add = (store: Store, name: string): Promise<void> =>
    store.write(async (tx) => void (await tx.db.insertInto('projects').values({ name, created_at: tx.now, deleted_at: null }).execute()))

  /** Checks from inside a read, because the read's result waits for the flush. */
  const isCommitted = (store: Store, name: string): Promise<boolean> =>
    new Promise((resolve, reject) => {
      store
        .read(async ({ db }) => resolve((await db.selectFrom('projects').select('name').where('name', '=', name).execute()).length > 0))
        .catch(reject)
    })

  /** Every flush after the store has opened waits until the test releases it. */
  const opened = async (
    policy?,
  ): Promise<{
    store: Store
    target: string
    flushes: { seen: () => Promise<Set<string>>; end: (error?: Error) => Promise<void> }[]
  }> => {
    const database = sqliteDatabase()
    undo.push(() => database.drop())
    const flushes: Awaited<ReturnType<typeof opened>>['flushes'] = []
    let isOpen = false
    const sync: Sync = async (log) => {
      if (!isOpen) return
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      flushes.push({
        seen: () => names(store),
        end: async (error) => (error ? reject(error) : syncData(log).then(resolve)),
      })
      return promise
    }
    const store = await openSqliteStore(database.target, undefined, sync, policy)
    isOpen = true
    undo.push(() => store.close())
    return { store, target: database.target, flushes }
  }
  const changeNothing = (store: Store) => store.write((tx) => tx.db.deleteFrom('projects').where('name', '=', 'absent').execute())
  const addNote = (store: Store) =>
    store.write((tx) => tx.db.insertInto('projects').values({ name: 'note', created_at: tx.now }).execute(), 'bookkeeping')

  it('flushes bookkeeping and writes that change nothing for a coordinator, but not in direct mode', async () => {
    const [coordinator, direct] = [await opened(), await opened('changed-records')]
    for (const [at, write] of [addNote, changeNothing].entries()) {
      await write(direct.store)
      const writing = write(coordinator.store)
      await until(() => coordinator.flushes.length > at, 'it is flushed')
      await coordinator.flushes[at].end()
      await writing
    }
    expect([direct.flushes, await names(direct.store)]).toEqual([[], new Set(['note'])])
  })

  it('in direct mode, flushes a write that changes nothing if another process has committed before it', async () => {
    const { store, target, flushes } = await opened('changed-records')
    const other = await openSqliteStore(target)
    await add(other, 'theirs')
    await other.close()
    const writing = changeNothing(store)
    await until(() => flushes.length === 1, 'it is flushed')
    await flushes[0].end()
    await writing
    await changeNothing(store)
    expect(flushes).toHaveLength(1)
  })

  it('in direct mode, lets a write that changes nothing wait for an earlier flush, and fail with it', async () => {
    const { store, flushes } = await opened('changed-records')
    const first = add(store, 'one')
    await until(() => flushes.length === 1, 'it is flushed')
    const started = Promise.withResolvers<void>()
    const results = Promise.allSettled([first, store.write(async () => started.resolve())])
    await started.promise
    await new Promise((resolve) => setImmediate(resolve))
    await flushes[0].end(new Error('input/output error'))
    expect((await results).map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  })

  it('acknowledges a write only once it is on disk; writes that arrive during two flushes share the next', async () => {
    const { store, flushes } = await opened()
    const told: string[] = []
    const write = async (name: string): Promise<void> => {
      await add(store, name)
      told.push(name)
    }
    const one = write('one')
    await until(() => flushes.length === 1, 'the first is flushed')
    const two = write('two')
    await until(() => flushes.length === 2, 'the second is flushed beside it')
    const three = write('three')
    await until(() => isCommitted(store, 'three'), 'the third is committed')
    const four = write('four')
    await until(() => isCommitted(store, 'four'), 'the fourth is committed')
    expect(told).toEqual([])
    expect(flushes).toHaveLength(2)
    await flushes[1]?.end()
    await two
    await until(() => flushes.length === 3, 'the others are flushed together')
    expect(told).toEqual(['two'])
    await flushes[2]?.end()
    await Promise.all([three, four])
    await flushes[0]?.end()
    await one
    expect(told).toEqual(['two', 'three', 'four', 'one'])
    expect(flushes).toHaveLength(3)
  })

  it('returns a read of unflushed data only after the flush, and after its writer', async () => {
    const { store, flushes } = await opened()
    const told: string[] = []
    const writing = add(store, 'one').then(() => told.push('written'))
    await until(() => flushes.length === 1, 'it is flushed')
    const reading = names(store).then((seen) => told.push(...seen))
    await flushes[0]?.end()
    await Promise.all([writing, reading])
    expect(told).toEqual(['written', 'one'])
  })

  it('is closed when every flush has ended, also one that ends after a later one', async () => {
    const { store, flushes } = await opened()
    const one = add(store, 'one')
    await until(() => flushes.length === 1, 'the first is flushed')
    const two = add(store, 'two')
    await until(() => flushes.length === 2, 'the second is flushed beside it')
    await flushes[1]?.end()
    await two
    let closed = false
    const closing = store.close().then(() => (closed = true))
    // Gives the close time to finish its own work.
    for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve))
    expect(closed).toBe(false)
    await flushes[0]?.end()
    await one
    await closing
  })

  it('acknowledges no write once the disk has failed, even if a later flush would succeed', async () => {
    const { store, flushes } = await opened()
    const failing = add(store, 'lost')
    await until(() => flushes.length === 1, 'it is flushed')
    await flushes[0]?.end(new Error('input/output error'))
    await expect(failing).rejects.toThrow(/^failed to flush .*SQLite file .*restart$/)
    await expect(add(store, 'later')).rejects.toThrow('failed to flush')
    expect(flushes).toHaveLength(1)
  })
})
