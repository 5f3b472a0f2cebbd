/** What follows a discard of an orphan, which only a sweep deletes. */
import { describe, expect, it } from 'vitest'
import { getKeeping } from '../../src/engine/admin/index.ts'
import { root } from '../support/engine.ts'
import { simulated } from './clouds.ts'
import { discardNow, never, reportOnly } from './support.ts'

describe('the discard of an orphan', () => {
  const keptOrphan = async () => {
    const e = await simulated()
    const box = await e.box()
    await e.abandon(box.lease)
    box.labelMachine('DoNotDelete', 'true')
    await e.sweep(3)
    return { e, box }
  }

  it('requests its sweep in an idle account', async () => {
    const { e, box } = await keptOrphan()
    expect(await discardNow(e, box.machine)).not.toHaveProperty('warning')
    await e.pass(40, 5)
    expect(e.leftovers()).toEqual([])
  })

  it('says that report mode will not delete it', async () => {
    const { e, box } = await keptOrphan()
    reportOnly(e)
    expect((await getKeeping(e.engine.context, root, box.machine, never)).warning).toContain('sweep mode "report" will not delete')
  })
})
