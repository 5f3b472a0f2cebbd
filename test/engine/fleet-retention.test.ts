import { expect, it } from 'vitest'
import { addHold, removeHold } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { createLease, putLease, releaseLease } from '../../src/engine/leases/index.ts'
import { compactOld, defaultRetain } from '../../src/engine/background/retention.ts'
import { ann, leaseWhen, root } from '../support/engine.ts'
import { fleetOf } from '../support/fleets.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { wipingProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'

const day = 86_400_000

eachStore('a lease that returned its box to a fleet', (open) => {
  const started = startedEngines(open)

  it('is compacted after the retention period and stays known, unless it retains its box or is held (I2, I10)', async () => {
    const { engine } = await started(wipingProvider())
    const { context } = engine
    await fleetOf(engine, 3)
    const released = async (slug: string, input: { delete?: boolean }) => {
      const { lease } = await createLease(context, ann, { slug, fleet: 'ci', ttlSeconds: 3600 })
      await releaseLease(context, ann, lease.id, input)
      if (input.delete === undefined) await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'returned')
      return lease
    }
    const [plain, held, kept] = [await released('plain', {}), await released('held', {}), await released('kept', { delete: false })]
    const hold = await addHold(context, root, { targetType: 'lease', targetID: held.id, reason: 'mine' })
    await engine.stop(0)
    const leftAfter = async (ms: number): Promise<Set<string>> => {
      await advance(context.store, ms)
      await compactOld(context, defaultRetain)
      return new Set((await context.store.read(({ db }) => db.selectFrom('leases').select('id').execute())).map((row) => row.id))
    }
    expect(await leftAfter(89 * day)).toEqual(new Set([plain.id, held.id, kept.id]))
    expect(await leftAfter(2 * day)).toEqual(new Set([held.id, kept.id]))
    for (const key of [plain.id, plain.slug])
      expect((await explainKey(context, ann, key, new AbortController().signal)).subject).toContain(plain.id)
    await expect(putLease(context, ann, plain.id, {})).rejects.toMatchObject({ code: 'lease_id_conflict' })
    await removeHold(context, root, hold.id)
    expect(await leftAfter(0)).toEqual(new Set([kept.id]))
  })
})
