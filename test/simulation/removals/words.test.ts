/** An operator's acknowledgement of a missing member is checked against later reads. Some absences need none. */
import { afterEach, expect, it } from 'vitest'
import { getRemoval } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import { gate } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'
import { openCases, type Case } from '../cases/support.ts'
import {
  acknowledge,
  afterMachine,
  findings,
  groupOn,
  isStopped,
  order,
  progress,
  release,
  removalOf,
  removalWhen,
  vanish,
  type Ids,
} from './support.ts'

const reason = 'deleted by hand on Monday'

eachStore('an acknowledgement of a missing member', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const world = async (config: Record<string, unknown> = {}, options = {}): Promise<Case> =>
    cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop', ...config }, ...options })
  const gone = (one: Case) => removalWhen(one, 'the group is proved gone', (row) => row.state === 'gone')
  /** One read falsely reports the NIC as absent. Later reads are correct. */
  const stopByLie = async (one: Case): Promise<Ids> => {
    const ids = await afterMachine(one, ({ nic }) => {
      one.hooks.read = async (resource, real) =>
        resource.nativeId === nic ? { kind: 'absent', proof: 'not found', contradictions: [] } : real()
    })
    await removalWhen(one, 'it stops', isStopped)
    one.hooks.read = undefined
    return ids
  }

  it('lapses when the member is seen again: the removal reports that and deletes it with its own call', async () => {
    const one = await world({}, { live: true })
    const ids = await stopByLie(one)
    const stalled = gate()
    one.hooks.remove = async (_, real) => {
      await stalled.promise
      return real()
    }
    await acknowledge(one, reason)
    await removalWhen(one, 'the word lapsed', (row) => row.acknowledged === '[]')
    const said = `nic ${ids.nic} exists although pat acknowledged its absence, so the acknowledgement no longer applies`
    expect((await getRemoval(one.engine.context, root, (await removalOf(one)).id)).reason).toBe(said)
    expect((await one.events('removal.acknowledgement-lapsed')).map(({ event }) => JSON.parse(event.payload))).toEqual([
      { missing: `nic ${ids.nic}`, by: 'pat' },
    ])
    stalled.open()
    expect(progress(await gone(one))).toEqual(order.map((kind) => ids[kind]))
    expect(one.count('remove', ids.nic)).toBe(1)
    expect(await findings(one)).toEqual([])
  })

  it('explains nothing once lapsed: if the member vanishes later, it needs review again', async () => {
    const one = await world()
    const ids = await stopByLie(one)
    one.hooks.remove = async (_, real) => {
      await real()
      return { kind: 'unknown', error: 'socket closed' }
    }
    await acknowledge(one, reason)
    await removalWhen(one, 'the call fails', (row) => row.failures === 1)
    await one.advance(300)
    const stopped = await removalWhen(one, 'it stops again', isStopped)
    expect(stopped.error).toContain(`nic ${ids.nic} of the group is gone`)
    expect(await findings(one)).toEqual(['unexplained-absence'])
    expect(one.running().toSorted()).toEqual([ids.disk, ids.ip].toSorted())
  })

  it('from before binding lapses too, and the returned member is deleted with the others', async () => {
    const one = await world()
    const { lease, ids } = await groupOn(one)
    const putBack = vanish(one, ids.ip)
    await release(one, lease)
    await removalWhen(one, 'it is refused', isStopped)
    putBack()
    one.cloud.attach({ member: ids.ip, target: ids.nic, onEnd: 'keep' })
    await acknowledge(one, reason)
    await gone(one)
    expect(one.running()).toEqual([])
    expect(one.count('remove', ids.ip)).toBe(1)
    expect((await one.events('removal.acknowledgement-lapsed')).map(({ event }) => JSON.parse(event.payload))).toEqual([
      { missing: 'a ip', by: 'pat' },
    ])
    // Control: the acknowledgement stays valid while the member is absent.
    const other = await world()
    const second = await groupOn(other)
    vanish(other, second.ids.ip)
    await release(other, second.lease)
    await removalWhen(other, 'it is refused', isStopped)
    await acknowledge(other, reason)
    await gone(other)
    expect(await other.events('removal.acknowledgement-lapsed')).toEqual([])
  })

  it('is not needed for a cascade from a member with a recorded response, but is if the response was lost', async () => {
    for (const recorded of [true, false]) {
      const one = await world({ cascade: 'delete', deleteSeconds: 600 })
      const { lease, ids } = await groupOn(one)
      one.hooks.remove = async (resource, real) => {
        const answer = await real()
        // The cloud deletes it before the machine itself is gone.
        if (resource.kind === 'machine') vanish(one, ids.nic)
        return recorded ? answer : { kind: 'unknown', error: 'socket closed' }
      }
      await release(one, lease)
      if (recorded) {
        await one.advanceUntil(async () => progress(await removalOf(one)).includes(ids.nic), 'the nic is explained', 5)
        expect(one.isRunning(ids.machine)).toBe(true)
        await one.advanceUntil(async () => (await removalOf(one)).state === 'gone', 'the group is gone')
        expect(await findings(one)).toEqual([])
      } else {
        await removalWhen(one, 'the call fails', (row) => row.failures === 1)
        await one.advance(300)
        expect((await removalWhen(one, 'it stops', isStopped)).error).toContain(`nic ${ids.nic} of the group is gone`)
      }
    }
  })
})
