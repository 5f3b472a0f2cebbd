/** A lease's protection applies to a fleet's box, although it is not written on the box. */
import { afterEach, expect, it } from 'vitest'
import { createFleet } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases } from '../cases/support.ts'

eachStore("a fleet's box whose record was ended by mistake", (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it.each([{ keep: true }, { labels: { 'do-not-delete': 'true' } }])(
    'is protected from sweeps by %j on its lease, and not without it',
    async (input) => {
      const one = await cases.open(await open())
      await createFleet(one.engine.context, root, { name: 'ci', size: 0 })
      const kept = await one.orphan({ fleet: 'ci', ...input })
      const twin = await one.orphan({ fleet: 'ci' })
      for (let i = 0; i < 3; i++) await one.sweep(graceSeconds + 60)
      await one.gone(twin.cloudID)
      expect([one.isRunning(kept.cloudID), await one.told()]).toEqual([true, [`protected ${kept.cloudID}`]])
    },
  )
})
