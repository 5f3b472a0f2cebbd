/** A tag that a policy adds during a lease's removal does not stop it. A change of ownership or an explicit keep label does. */
import { afterEach, expect, it } from 'vitest'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases } from '../cases/support.ts'
import { findings, groupOn, release } from './support.ts'

eachStore('a disk that is tagged while its machine is being deleted', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  /** @returns whether the disk is still there afterwards */
  const survives = async (tags: Record<string, string>, { isOld = false, isUntagged = false, keep = false } = {}) => {
    const one = await cases.open(await open(), { config: { group: 'full', deleteSeconds: 20 } })
    const lease = await one.lease({ keep })
    const disk = one.cloud.all().find(({ kind }) => kind === 'disk').id
    if (isUntagged) one.cloud.setTags(disk, {})
    await release(one, lease)
    await one.advance(0)
    // Released versions did not record what they asked for.
    if (isOld) await one.store.write((tx) => tx.db.updateTable('attempts').set({ requested: null }).execute())
    one.cloud.addTags(disk, tags)
    await one.advanceInSteps(3, 30)
    expect(await findings(one)).toHaveLength(one.isRunning(disk) ? 1 : 0)
    return one.isRunning(disk)
  }
  const bindings = [{}, { isOld: true }, { isUntagged: true }]

  it.each([...bindings, { keep: true }])('is deleted with the tags of a policy (%j)', async (binding) => {
    expect(await survives({ azsecpack: 'nonprod', Owner: 'platform', retention: '30d', expires: '2099-01-01' }, binding)).toBe(false)
  })

  const changes = [{ 'do-not-delete': 'yes' }, { leasehold_ref: 'aaaaaaaaaaaa' }]
  it.each(changes.flatMap((tags) => bindings.map((binding) => [tags, binding])))('stays with %j (%j)', async (tags, binding) => {
    expect(await survives({ azsecpack: 'nonprod', ...tags }, binding)).toBe(true)
  })

  it('stays with a keep label if its machine vanished for an unknown cause', async () => {
    const one = await cases.open(await open(), { config: { group: 'full' } })
    const { lease, ids } = await groupOn(one)
    one.cloud.end(ids.machine)
    await release(one, lease)
    await one.advanceUntil(() => one.running().length === 1, 'only the disk waits')
    one.cloud.addTags(ids.disk, { DoNotDelete: 'case 4711' })
    await one.advanceInSteps(2, graceSeconds)
    expect(one.running()).toEqual([ids.disk])
  })
})
