/**
 * Brings out tests that pass only while one side is the faster one. `LEASEHOLD_TEST_LAG=engine` makes whatever a started engine does by itself wait at random
 * around its statements, `LEASEHOLD_TEST_LAG=test` everything else. Loaded before each file, and only when that is set.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { vi } from 'vitest'
import type * as engines from '../../src/engine/engine.ts'
import type { Store } from '../../src/store/store.ts'
import type * as databases from './databases.ts'

const slowSide = process.env.LEASEHOLD_TEST_LAG
if (slowSide !== 'engine' && slowSide !== 'test') throw new Error(`LEASEHOLD_TEST_LAG is "${slowSide}": set it to engine or test`)

/** Three polls of `until`: a test that waited for something else has gone on by then. */
const longestMs = 60
const side = new AsyncLocalStorage<'engine'>()

const isSlow = (): boolean => (side.getStore() ?? 'test') === slowSide

/** Waits before and after `run`, each by its chance. */
const late = async <T>(before: number, after: number, run: () => Promise<T>): Promise<T> => {
  if (Math.random() < before) await sleep(Math.random() * longestMs)
  const result = await run()
  if (Math.random() < after) await sleep(Math.random() * longestMs)
  return result
}

const lagging = (database: databases.TestDatabase): databases.TestDatabase => ({
  ...database,
  async open(): Promise<Store> {
    const store = await database.open()
    const [read, write] = [store.read.bind(store), store.write.bind(store)]
    // With its rows locked and its time taken. On SQLite everybody would wait alike.
    const beforeCommit = store.dialect === 'postgresql' ? 0.5 : 0
    store.read = (body) => (isSlow() ? late(0.15, 0.05, () => read(body)) : read(body))
    store.write = (body) => (isSlow() ? late(0.6, 0.25, () => write((tx) => late(0, beforeCommit, () => body(tx)))) : write(body))
    return store
  },
})

vi.mock('./databases.ts', async (original): Promise<typeof databases> => {
  const real = await original<typeof databases>()
  return {
    ...real,
    sqliteDatabase: () => lagging(real.sqliteDatabase()),
    postgresDatabase: async (...given) => lagging(await real.postgresDatabase(...given)),
  }
})

vi.mock('../../src/engine/engine.ts', async (original): Promise<typeof engines> => {
  const real = await original<typeof engines>()
  return {
    async createEngine(options) {
      const engine = await real.createEngine(options)
      return { ...engine, start: (mode) => side.run('engine', () => engine.start(mode)) }
    },
  }
})
