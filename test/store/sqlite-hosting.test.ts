/** SQLite on a full disk and in old versions. These tests also run on the oldest supported Node.js. */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { sql } from 'kysely'
import { expect, it, onTestFinished } from 'vitest'
import { getLease } from '../../src/engine/leases/index.ts'
import { hasResetBug, setUpCheckpoints } from '../../src/store/sqlite/checkpoint.ts'
import { openSqliteStore } from '../../src/store/sqlite/index.ts'
import { diskProblem } from '../../src/store/unavailable.ts'
import { drain, startEngine } from '../support/drain.ts'
import { ann, leaseOn, makeEngine } from '../support/engine.ts'
import { scratchFolder } from '../support/git.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { advance, setClock } from '../support/stores.ts'

const newFile = () => {
  const scratch = scratchFolder()
  onTestFinished(() => scratch.remove())
  return join(scratch.folder, 'test.db')
}
const open = async () => {
  const store = await openSqliteStore(newFile())
  onTestFinished(() => store.close())
  const run = (text) => store.write(async ({ db }) => (await sql.raw(text).execute(db)).rows)
  await run('create table t (value)')
  return { store, run }
}

it('writes again after a failed write, and waits for other processes', async () => {
  const { store, run } = await open()
  await expect(run('insert into missing values (1)')).rejects.toThrow('no such table')
  expect(await run('pragma busy_timeout')).toEqual([{ timeout: 5000 }])
  expect(store.outages()).toBe(0)
})

it("makes checkpoints flush a Mac's drive cache", async () => {
  const { run } = await open()
  expect(await run('pragma checkpoint_fullfsync')).toEqual([{ checkpoint_fullfsync: 1 }])
})

it('fails every write of a shared commit with the cause when the disk is full', async () => {
  const { store, run } = await open()
  await run('pragma max_page_count = 1')
  const results = await Promise.allSettled(['1', 'zeroblob(1000000)', '2'].map((value) => run(`insert into t values (${value})`)))
  expect(results.map(({ reason }) => diskProblem(reason))).toEqual(Array(3).fill(expect.stringContaining('disk is full')))
  expect([await run('select * from t'), store.outages()]).toEqual([[], 1])
})

it.each([
  [true, 'active'],
  [false, 'expired'],
])('after 20 s with a full disk (%s), a lease with an idle timeout of 10 s is %s', async (full, state) => {
  const { store, run } = await open()
  await setClock(store, Date.now())
  const engine = await makeEngine(store, scriptedProvider('process'), { watchClocks: true })
  await startEngine(engine)
  const { id } = await leaseOn(engine, { idleTimeoutSeconds: 10 })
  if (full) {
    await run('pragma max_page_count = 1')
    await expect(run('insert into t values (zeroblob(1000000))')).rejects.toThrow('full')
    await run('pragma max_page_count = 1000000')
  }
  await advance(store, 20_000)
  await drain(engine)
  await engine.liveness.catchUp()
  await drain(engine)
  const lease = await getLease(engine.context, ann, id)
  await engine.stop()
  expect(lease.state).toBe(state)
})

it('checkpoints under the write lock where SQLite has the log reset bug, and keeps the log bounded', () => {
  expect(['3.47.2', '3.51.2', '3.51.3', '3.100.0'].map(hasResetBug)).toEqual([true, true, false, false])
  const path = newFile()
  const writer = new DatabaseSync(path)
  onTestFinished(() => writer.close())
  writer.exec('pragma journal_mode = wal; pragma synchronous = off; create table t (value)')
  const afterCommit = setUpCheckpoints(writer, path, '3.47.2')
  const megabytes = (file) => Math.round(statSync(file).size / 2 ** 20)
  writer.exec('insert into t values (zeroblob(40 * 1024 * 1024))')
  const other = new DatabaseSync(path)
  other.exec('begin immediate')
  afterCommit()
  expect(megabytes(path)).toBe(0)
  other.close()
  afterCommit()
  writer.exec('insert into t values (1)')
  expect([megabytes(path), megabytes(`${path}-wal`)]).toEqual([40, 32])
})
