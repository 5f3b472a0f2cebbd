/** Leasehold never changes the tags that users put on a resource. */
import { afterEach, expect, it } from 'vitest'
import { createHeartbeat, releaseLease } from '../../../src/engine/leases/index.ts'
import { ann } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { openCases } from './support.ts'

eachStore('user tags', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('survive every operation on a live machine, even across a coordinator crash', async () => {
    const one = await cases.open(await open(), { mode: 'report' })
    const live = await one.lease()
    const orphan = await one.orphan()
    const tags = (id: string) => one.cloud.get(id)?.tags
    for (const { cloudID } of [live, orphan]) one.cloud.setTags(cloudID, { ...tags(cloudID), team: 'x', note: 'mine' })
    const before = [tags(live.cloudID), tags(orphan.cloudID)]
    expect(before[0]).toMatchObject({ team: 'x' })
    await createHeartbeat(one.engine.context)(ann, live.id, {})
    for (let i = 0; i < 2; i++) await one.sweep(60)
    await one.restart()
    await one.sweep(60)
    await releaseLease(one.engine.context, ann, live.id, { delete: false })
    await one.sweep(60)
    expect([tags(live.cloudID), tags(orphan.cloudID)]).toEqual(before)
    expect(one.isRunning(live.cloudID) && one.isRunning(orphan.cloudID)).toBe(true)
  })
})
