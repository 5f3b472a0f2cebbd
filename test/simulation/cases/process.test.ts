/**
 * Ownership checks on real local processes in delete mode. A process with no ref, an unknown ref, another installation's id or a live box's
 * copied ref is not touched, and the copy is reported.
 */
import { mkdirSync, rmSync } from 'node:fs'
import { afterEach, describe, expect, it } from 'vitest'
import { requestSweep } from '../../../src/engine/admin/index.ts'
import type { Engine } from '../../../src/engine/engine.ts'
import { installationOf } from '../../../src/engine/installation/index.ts'
import { getLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { reportContradictions } from '../../../src/engine/record.ts'
import { processStat } from '../../../src/lib/host.ts'
import type { LeaseView, SweepView } from '../../../src/model/wire/index.ts'
import { createProcessProvider } from '../../../src/providers/process/index.ts'
import type { Store } from '../../../src/store/store.ts'
import { argumentsOf, initAlive, openBoxes, uniqueSleep, type Boxes } from '../../providers/process/support.ts'
import { leaseOn, makeEngine, root } from '../../support/engine.ts'
import { advance, eachStore, setClock } from '../../support/stores.ts'
import { sweepsAs } from '../../support/sweep-settings.ts'
import { until } from '../../support/until.ts'
import { deregister, graceSeconds, long } from './support.ts'

interface World {
  store: Store
  engine: Engine
  boxes: Boxes
  sweep(seconds?: number): Promise<SweepView>
  box(): Promise<{ lease: LeaseView; folder: string; environment: Record<string, string> }>
  outside(environment: Record<string, string>): Promise<number>
  told(): Promise<string[]>
}

const alive = (pid: number): boolean => processStat(pid)?.alive === true

describe.skipIf(process.platform !== 'linux')('real processes', () => {
  eachStore('in delete mode', (open) => {
    const undo: (() => Promise<unknown>)[] = []
    afterEach(async () => {
      for (const step of undo.splice(0).toReversed()) await step()
    })

    const world = async (store: Store, boxes: Boxes): Promise<World> => {
      // Processes have real start times, so the database's clock starts at the real time.
      await setClock(store, Date.now())
      const installation = (await installationOf(store)).installation_id
      const sweeps = sweepsAs({ mode: 'delete', graceMs: graceSeconds * 1000 })
      const engine = await makeEngine(store, createProcessProvider({ dataFolder: boxes.dataFolder, installation }), { sweeps })
      undo.push(() => engine.stop(0))
      await engine.start()
      return {
        store,
        engine,
        boxes,
        async sweep(seconds = 60) {
          await advance(store, seconds * 1000)
          const [view] = await requestSweep(engine.context, root, {}, 20_000, new AbortController().signal)
          return view as SweepView
        },
        async box() {
          const lease = await leaseOn(engine, long)
          const { token } = await store.read(({ db }) =>
            db
              .selectFrom('attempts')
              .select('token')
              .where('ref', '=', lease.ref as never)
              .executeTakeFirstOrThrow(),
          )
          const environment = { LEASEHOLD_REF: lease.ref, LEASEHOLD_INSTALLATION: installation, LEASEHOLD_ATTEMPT: token }
          return { lease, folder: `${boxes.dataFolder}/boxes/${lease.cloudID}`, environment }
        },
        async outside(environment) {
          const pid = boxes.outside(['sleep', uniqueSleep()], environment).pid as number
          await until(() => argumentsOf(pid)[0] === 'sleep', 'it runs')
          return pid
        },
        told: () =>
          store.read(async ({ db }) => {
            const rows = await db.selectFrom('findings').select(['code', 'target_id']).where('state', '=', 'open').execute()
            return rows.map((row) => `${row.code} ${row.target_id.split('/').at(-1)}`).toSorted()
          }),
      }
    }
    const fresh = async (): Promise<World> => {
      const boxes = openBoxes({ graceSeconds: 0 })
      undo.push(() => boxes.dispose())
      return world(await open(), boxes)
    }
    const sweepOut = async (one: World): Promise<void> => {
      await one.sweep()
      await one.sweep(graceSeconds + 60)
      await one.sweep()
    }

    it("processes with no ref, an unknown ref or another installation's id are left alone", async () => {
      const one = await fresh()
      const live = await one.box()
      const pids = [
        await one.outside({ SOMETHING: 'else' }),
        await one.outside({ LEASEHOLD_REF: 'r00000000001' }),
        await one.outside({ ...live.environment, LEASEHOLD_REF: 'r00000000002' }),
        await one.outside({ ...live.environment, LEASEHOLD_INSTALLATION: 'zzzzzzzz' }),
        await one.outside({ LEASEHOLD_REF: 'r00000000003', LEASEHOLD_INSTALLATION: 'zzzzzzzz' }),
        await one.outside({ LEASEHOLD_REF: 'not a ref' }),
      ]
      await sweepOut(one)
      expect(pids.filter(alive)).toEqual(pids)
      expect(initAlive(live.folder)).toBe(true)
      expect(await one.told()).toEqual([])
    })

    it('a process with the copied tags of a live box is reported and left alone, and so is the box', async () => {
      const one = await fresh()
      const live = await one.box()
      const copy = await one.outside(live.environment)
      await sweepOut(one)
      expect(await one.told()).toEqual([`contradiction pid:${copy}`])
      expect([alive(copy), initAlive(live.folder)]).toEqual([true, true])
      // The finding is resolved when the copy exits.
      process.kill(copy, 'SIGKILL')
      await until(() => !alive(copy), 'the copy has ended')
      await one.sweep()
      expect(await one.told()).toEqual([])
    })

    const release = async (one: World, lease: LeaseView): Promise<void> => {
      await releaseLease(one.engine.context, root, lease.id, { delete: true })
      await until(async () => (await getLease(one.engine.context, root, lease.id)).cleanup.state === 'gone', 'the box is deleted')
    }

    it('a tagged process that outlives its box is reported until a sweep finds that it has exited', async () => {
      const one = await fresh()
      const { lease, environment } = await one.box()
      const copy = await one.outside(environment)
      await release(one, lease)
      expect(await one.told()).toEqual([`contradiction pid:${copy}`])
      process.kill(copy, 'SIGKILL')
      await until(() => !alive(copy), 'the copy has ended')
      await one.sweep()
      expect(await one.told()).toEqual([])
    })

    it("a deleted box's folder and untagged process, which no listing shows, are reported for as long as they exist", async () => {
      const one = await fresh()
      const { lease, folder } = await one.box()
      await release(one, lease)
      const pid = await one.outside({})
      const elsewhere = `${one.boxes.dataFolder}/elsewhere`
      mkdirSync(elsewhere)
      await one.store.write(async (tx) => {
        const attempt = await tx.db.selectFrom('attempts').selectAll().executeTakeFirstOrThrow()
        await tx.db
          .updateTable('attempts')
          .set({ facts: attempt.facts.replace(folder, elsewhere) })
          .execute()
        const left = [`folder:${lease.cloudID}`, `pid:${pid}`].map((nativeId) => ({ nativeId, location: attempt.location, why: 'left' }))
        await reportContradictions(tx, { ...attempt, provider: 'process', id: attempt.instance_id }, left)
      })
      await sweepOut(one)
      expect(await one.told()).toEqual([`contradiction folder:${lease.cloudID}`, `contradiction pid:${pid}`])
      rmSync(elsewhere, { recursive: true })
      process.kill(pid, 'SIGKILL')
      await until(() => !alive(pid), 'the process has ended')
      await one.sweep()
      expect(await one.told()).toEqual([])
    })

    it("control: a box whose owner has ended is deleted, while a live box and a copy of the orphan's tags stay", async () => {
      const one = await fresh()
      const live = await one.box()
      const ended = await one.box()
      const copy = await one.outside(ended.environment)
      await deregister(one.store, ended.lease)
      await one.sweep()
      expect(await one.told()).toEqual([`contradiction pid:${copy}`, `orphan ${ended.lease.cloudID}`])
      expect(initAlive(ended.folder)).toBe(true)
      await one.sweep(graceSeconds + 60)
      await until(() => one.boxes.folders().join() === live.lease.cloudID, 'its folder is gone, and no other')
      expect([alive(copy), initAlive(live.folder)]).toEqual([true, true])
    })

    it('boxes of another installation in the same folder are foreign, and not touched', async () => {
      const one = await fresh()
      const other = await world(await open(), one.boxes)
      const mine = await one.box()
      const theirs = await other.box()
      await deregister(one.store, mine.lease)
      const view = await one.sweep()
      expect(view.verdicts).toMatchObject({ 'foreign.other-installation': 1, 'orphan.owner-ended': 1 })
      await one.sweep(graceSeconds + 60)
      await until(() => !one.boxes.folders().includes(mine.lease.cloudID ?? ''), 'ours is gone')
      await sweepOut(one)
      expect(initAlive(theirs.folder)).toBe(true)
      expect(await one.told()).toEqual([])
      // Control: for its own installation it is an orphan once its owner has ended.
      await deregister(other.store, theirs.lease)
      await other.sweep()
      await other.sweep(graceSeconds + 60)
      await until(() => other.boxes.folders().length === 0, 'theirs is gone too')
    })
  })
})
