import { sql } from 'kysely'
import { expect, it } from 'vitest'
import { firstStart } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { lockIn } from '../../src/store/bulk.ts'
import { claimWatches, rescheduleWatches, watchInOrder, watchNow, watchOlderAttempts } from '../../src/store/watch.ts'
import { scriptedProvider, testScope } from '../support/scripted-provider.ts'
import { seedLeases } from '../support/seed.ts'
import { eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'

const seeding = { count: 50, owner: 'ci', provider: 'process', backend: 'local', scope: testScope, createdAgoMs: 0, endsInMs: 60_000 }
const waiting = sql`select 1 from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`

eachStore("the backstop's queue", (open) => {
  it.each([
    ['claimWatches', 1, (tx, ids) => claimWatches(tx, ids, 2)],
    ['rescheduleWatches', 1, (tx, ids) => rescheduleWatches(tx, new Map(ids.map((id) => [id, 2])), 1)],
    ['watchNow', 1, watchNow],
    ['watchInOrder', 1, watchInOrder],
    ['watchOlderAttempts', null, watchOlderAttempts],
  ])('%s does not deadlock with a batch that locks in id order', async (_, before, update) => {
    const store = await open()
    const { context } = await createEngine({ store, providers: [scriptedProvider('process')], log: silentLog, version: 'test' })
    await firstStart(context)
    await seedLeases(store, seeding)
    const attempts = () => store.read(({ db }) => db.selectFrom('attempts').select(['id', 'watch_at']).orderBy('id').execute())
    const ids = (await attempts()).map(({ id }) => id)
    // A scan of the table then meets the rows in reverse order.
    await store.write(async ({ db }) => {
      for (const id of ids.toReversed()) await db.updateTable('attempts').set({ watch_at: before }).where('id', '=', id).execute()
    })
    const updates = []
    let tries = 0
    const counted = async (tx) => {
      tries++
      // A scan of the primary key would lock in id order by accident.
      if (tx.dialect === 'postgresql') await sql`set local enable_indexscan = off`.execute(tx.db)
      return update(tx, ids.toReversed())
    }
    await store.write(async (tx) => {
      tries++
      await lockIn(tx, 'attempts', ids.slice(0, 1))
      updates.push(store.write(counted))
      if (store.dialect === 'postgresql')
        await until(async () => (await store.read(({ db }) => waiting.execute(db))).rows.length > 0, 'the update waits')
      await lockIn(tx, 'attempts', ids)
    })
    await Promise.all(updates)
    // A deadlock victim would run again.
    expect(tries).toBe(2)
    expect((await attempts()).filter((row) => row.watch_at === before)).toEqual([])
  })
})
