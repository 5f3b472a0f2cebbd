/** How a coordinator detects its database's location, at startup and while running. The restore drill is in `restore.test.ts`. */
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { afterEach, describe, expect, it } from 'vitest'
import { adoptInstallation, readInstallationView } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import type { Engine } from '../../src/engine/engine.ts'
import { installationOf } from '../../src/engine/installation/index.ts'
import { createLocationCheck } from '../../src/engine/installation/location-check.ts'
import { listStops } from '../../src/store/stops.ts'
import { makeEngine, root } from '../support/engine.ts'
import { copyFileOf } from '../support/copies.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { eachStore } from '../support/stores.ts'

eachStore('the epoch', (open) => {
  it('increases at each start, and concurrent starts each get their own', async () => {
    const store = await open()
    const { installation_id: id } = await installationOf(store)
    const starts = [1, 2, 3].map(() => createLocationCheck(store, id, silentLog, false))
    await Promise.all(starts.map((one) => one.start()))
    const { epoch, place } = await installationOf(store)
    expect(epoch).toBe(3)
    expect(place).not.toBeNull()
  })

  it('a change of location at run time pauses all removals, and the check does not overwrite the recorded location', async () => {
    const store = await open()
    const { installation_id: id } = await installationOf(store)
    const one = createLocationCheck(store, id, silentLog, false)
    await one.start()
    await one.check()
    expect(await store.read(listStops)).toEqual([])
    const { place } = await installationOf(store)
    const then = JSON.parse(place ?? '{}') as Record<string, unknown>
    const moved = JSON.stringify(then['kind'] === 'file' ? { ...then, inode: '1' } : { ...then, timeline: Number(then['timeline']) - 1 })
    await store.write((tx) => tx.db.updateTable('installation').set({ place: moved }).execute())
    await one.check()
    expect(await store.read(listStops)).toMatchObject([{ scope: '*', code: 'elsewhere' }])
    expect((await installationOf(store)).place).toBe(moved)
    // Moving back does not lift the pause: an operator has yet to say which database is authoritative.
    await store.write((tx) => tx.db.updateTable('installation').set({ place }).execute())
    await one.check()
    expect(await store.read(listStops)).toHaveLength(1)
  })
})

describe('a backup restored over the file in place', () => {
  const running: Engine[] = []
  afterEach(async () => {
    await Promise.all(running.splice(0).map((engine) => engine.stop(0)))
  })
  const startOn = async (database: ReturnType<typeof sqliteDatabase>) => {
    const store = await database.open()
    const engine = await makeEngine(store, scriptedProvider())
    await engine.start()
    running.push(engine)
    return {
      engine,
      async end() {
        running.splice(running.indexOf(engine), 1)
        await engine.stop(0)
        await store.close()
      },
    }
  }
  const stops = async ({ engine }: { engine: Engine }) => (await readInstallationView(engine.context, root)).stops

  it("keeps the file's identity, and is detected by the marker file", async () => {
    const database = sqliteDatabase()
    await (await startOn(database)).end()
    const backup = copyFileOf(database.target)
    await (await startOn(database)).end()
    copyFileSync(backup.target, database.target)
    const restored = await startOn(database)
    expect(await stops(restored)).toMatchObject([
      { code: 'elsewhere', why: expect.stringMatching(/a backup was written over it/) as string },
    ])
    await adoptInstallation(restored.engine.context, root, { reason: 'restored after a mistake', original: 'stopped' })
    await restored.end()
    const again = await startOn(database)
    expect(await stops(again)).toEqual([])
    await again.end()
    await backup.drop()
    await database.drop()
  })

  it("control: the file's newest state is not a restore, nor is a file with a missing or corrupt marker", async () => {
    const database = sqliteDatabase()
    await (await startOn(database)).end()
    const backup = copyFileOf(database.target)
    copyFileSync(backup.target, database.target)
    for (const text of [null, '', '{', '{"mark":"x"}']) {
      if (text !== null) writeFileSync(`${database.target}.mark`, text)
      const one = await startOn(database)
      expect(await stops(one)).toEqual([])
      await one.end()
      expect(JSON.parse(readFileSync(`${database.target}.mark`, 'utf8'))).toMatchObject({ mark: expect.any(Number) as number })
    }
    await backup.drop()
    await database.drop()
  })
})
