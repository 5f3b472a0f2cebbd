/** Restarts, a few orphans and a copied database need no operator. Each case has a twin in which a resource must stay. */
import { afterEach, describe, expect, it } from 'vitest'
import { addHold, adoptInstallation, createFleet } from '../../../src/engine/admin/index.ts'
import { installationOf } from '../../../src/engine/installation/index.ts'
import { createLease } from '../../../src/engine/leases/index.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { findings, groupOn, groupsOn, release } from '../removals/support.ts'
import { graceSeconds, long, openCases, requestKey, type Case } from './support.ts'

const machines = (one: Case): string[] => one.running().filter((id) => id.startsWith('i-'))

eachStore('cleanup without an operator', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const start = async (mode: 'delete' | 'report' = 'delete') => cases.open(await open(), { mode, config: { group: 'full' } })
  const sweepAll = async (one: Case) => {
    for (let round = 0; round < 6; round++) await one.sweep(graceSeconds)
  }

  describe('a restart during slow creates', () => {
    /** The cloud takes 40 s of the 60 s deadline, and the caller is dead before any answer. */
    const restartDuring = async (one: Case, order: () => Promise<unknown>) => {
      one.fault('create', 'slow', { lengthMs: 40_000 })
      one.hooks.create = async (_request, real) => {
        await real()
        return { kind: 'uncertain', message: 'the caller died', resource: null }
      }
      await order()
      await one.advance(0)
      one.hooks.create = undefined
      await one.restart()
      await one.advanceInSteps(60, 2)
    }

    it('keeps each attempt open, so that 12 creates make 12 machines and no orphan', async () => {
      const one = await start('report')
      const create = () => createLease(one.engine.context, ann, { ...long, createAttemptID: requestKey() })
      await restartDuring(one, () => Promise.all(Array.from({ length: 12 }, create)))
      await one.sweep()
      expect([one.count('create'), machines(one).length, await findings(one)]).toEqual([12, 12, []])
      const leases = await one.store.read(({ db }) => db.selectFrom('leases').select('state').execute())
      expect(leases).toEqual(Array.from({ length: 12 }, () => ({ state: 'active' })))
      expect(one.count('remove')).toBe(0)
    })

    it('deletes the machine of a create that no client can find again, and not a clone of it', async () => {
      const one = await start('report')
      await restartDuring(one, () => createLease(one.engine.context, ann, long))
      expect(one.running()).toEqual([])
      one.cloud.clearFaults()
      const kept = await one.lease()
      const clone = one.cloud.copy(kept.cloudID)
      await release(one, kept)
      await one.advanceInSteps(5, 60)
      expect(one.running()).toEqual([clone.id])
    })

    it('deletes what is left of a machine that vanished before it was recorded, and not a clone of its disk', async () => {
      const one = await start('report')
      let clone
      one.hooks.create = async (_request, real) => {
        await real()
        clone = one.cloud.copy('d-00000002')
        one.cloud.end('i-00000001')
        return { kind: 'uncertain', message: 'the answer was lost', resource: null }
      }
      await createLease(one.engine.context, ann, long)
      await one.advance(0)
      one.hooks.create = undefined
      await one.advanceInSteps(10, 60)
      expect(one.running().filter((id) => /-0000000[1-5]$/.test(id))).toEqual([clone.id])
    })

    it('makes 3 machines for a fleet of 3', async () => {
      const one = await start('report')
      await restartDuring(one, () => createFleet(one.engine.context, root, { name: 'pool', size: 3 }))
      expect([one.count('create'), machines(one).length]).toEqual([3, 3])
    })
  })

  describe('orphans beside 20 live machines', () => {
    const withOrphans = async (count: number) => {
      const one = await start()
      const live = await groupsOn(one, 20)
      for (let made = 0; made < count; made++) await one.orphan()
      return { one, live: live.map(({ ids }) => ids.machine).toSorted() }
    }

    it.each([2, 10])('deletes %i whatever their share', async (count) => {
      const { one, live } = await withOrphans(count)
      await sweepAll(one)
      expect([machines(one).toSorted(), await findings(one)]).toEqual([live, []])
    })

    it.each([11, 50])('needs one approval for %i', async (count) => {
      const { one } = await withOrphans(count)
      await sweepAll(one)
      expect(one.count('remove')).toBe(0)
      expect((await findings(one)).filter((code) => code !== 'orphan')).toEqual(['plan-waiting'])
    })

    it('needs approval for 2 if the user set the share to 5%', async () => {
      const { one } = await withOrphans(2)
      one.engine.context.orphanShareExempt = 1
      await sweepAll(one)
      expect([one.count('remove'), await findings(one)]).toEqual([0, ['orphan', 'orphan', 'plan-waiting']])
    })
  })

  describe('a copied database', () => {
    const moves = { n: 0 }
    /** Makes the database look as if it was last used, or last found, somewhere else. */
    const copy = async (one: Case) => {
      await one.stop()
      await one.advance(1)
      const place = JSON.parse((await installationOf(one.store)).place ?? '{}')
      const other = { ...place, inode: `copy-${++moves.n}`, databaseOid: `copy-${moves.n}` }
      await one.store.write(async ({ db }) => {
        await db
          .updateTable('installation')
          .set({ place: JSON.stringify(other) })
          .execute()
        await db
          .updateTable('stops')
          .set({ evidence: JSON.stringify({ found: other }) })
          .execute()
      })
      await one.restart()
      await one.advance(1)
    }

    it('deletes what was leased after the stop, and the rest only after adopt', async () => {
      const one = await start()
      const before = await groupOn(one)
      const oldOrphan = await one.orphan()
      await copy(one)
      const after = await groupOn(one)
      await one.orphan()
      await release(one, before.lease)
      await release(one, after.lease)
      await sweepAll(one)
      expect(machines(one).toSorted()).toEqual([before.ids.machine, oldOrphan.cloudID])
      await adoptInstallation(one.engine.context, root, { reason: 'the original is gone', original: 'stopped' })
      await sweepAll(one)
      expect([one.running(), await findings(one)]).toEqual([[], []])
    })

    it('does not switch a backend to another cloud account on adopt, so the machines of the former account stay', async () => {
      const one = await start()
      const { lease, ids } = await groupOn(one)
      await copy(one)
      const scopes = () => one.store.read(({ db }) => db.selectFrom('backends').select('scope').execute())
      const before = await scopes()
      one.cloud.database.run("update account set id = 'other'")
      await adoptInstallation(one.engine.context, root, { reason: 'a new host', original: 'stopped' })
      await release(one, lease)
      await one.advanceInSteps(3, 600)
      expect([await scopes(), one.count('remove'), one.isRunning(ids.machine)]).toEqual([before, 0, true])
    })

    it('keeps deleting them after a plain restart, but not once it is copied again', async () => {
      const one = await start()
      await copy(one)
      const [first, second] = [await groupOn(one), await groupOn(one)]
      await one.advance(1)
      await one.restart()
      await release(one, first.lease)
      await one.advance(0)
      await copy(one)
      await release(one, second.lease)
      await one.advanceInSteps(3, 600)
      expect(machines(one)).toEqual([second.ids.machine])
    })
  })

  it('never deletes a clone, an unmanaged machine, a held one, a retained one or an orphan labelled keep', async () => {
    const one = await start()
    const [ordinary, held, retained] = [await groupOn(one), await groupOn(one), await groupOn(one)]
    const kept = await one.orphan()
    one.cloud.addTags(kept.cloudID, { keep: 'true' })
    const clone = one.cloud.copy(ordinary.ids.machine)
    const [unmanaged] = one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'unmanaged', tags: {} }]).resources
    await addHold(one.engine.context, root, { targetType: 'lease', targetID: held.lease.id, reason: 'debugging' })
    await one.orphan()
    await release(one, ordinary.lease)
    await release(one, held.lease)
    await release(one, retained.lease, false)
    await sweepAll(one)
    expect(new Set(machines(one))).toEqual(new Set([held.ids.machine, retained.ids.machine, kept.cloudID, clone.id, unmanaged?.id]))
    expect(one.running()).toHaveLength(3 * 4 + 2)
  })
})
