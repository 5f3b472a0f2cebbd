/** A held resource is classified again when its hold ends, even in an idle project. */
import { afterEach, expect, it } from 'vitest'
import { addHold, removeHold } from '../../../src/engine/admin/index.ts'
import { drain } from '../../support/drain.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { openCases } from './support.ts'

eachStore('the end of a hold in an idle project', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const held = async (durationSeconds: number | null) => {
    const one = await cases.open(await open())
    const { cloudID } = await one.orphan()
    const targetID = `simulated/sim-a/${cloudID}`
    const hold = await addHold(one.engine.context, root, { targetType: 'resource', targetID, reason: 'mine', durationSeconds })
    await one.sweep(3_600)
    await one.scheduled(60)
    const listings = one.count('list')
    await one.scheduled()
    // Control: an active hold triggers no listing.
    expect(one.count('list')).toBe(listings)
    expect(await one.told()).toEqual([`protected ${cloudID}`])
    return { one, hold, cloudID }
  }

  it('by removal triggers a sweep at once, and a quarantine begins', async () => {
    const { one, hold, cloudID } = await held(null)
    await removeHold(one.engine.context, root, hold.id)
    await drain(one.engine)
    expect((await one.told()).join(), 'it is an orphan again').toBe(`orphan ${cloudID}`)
    expect(one.count('remove')).toBe(0)
  })

  it('by expiry makes the next sweep list', async () => {
    const { one, cloudID } = await held(7_200)
    await one.scheduled()
    expect(await one.told()).toEqual([`orphan ${cloudID}`])
  })
})
