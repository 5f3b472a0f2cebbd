import { expect, it } from 'vitest'
import { listDirect } from '../../../src/engine/direct/backends.ts'
import type { DirectRuntime } from '../../../src/engine/direct/runtime.ts'
import { readLive } from '../../../src/engine/explain/live-read.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { marginMs, t0 } from '../cases/support.ts'
import { cloudCases, give } from './support.ts'

eachStore('listing a cloud', (open) => {
  const start = cloudCases(open)

  it('is incomplete in direct mode while the default settings cannot be completed', async () => {
    const one = await start()
    await one.store.write((tx) => tx.db.updateTable('backends').set({ deleted_at: tx.now }).execute())
    const list = () => listDirect({ context: one.engine.context } as DirectRuntime, 'simulated')
    expect(await list()).toMatchObject([{ gap: null }])
    give(one, { completeConfig: () => Promise.reject(new Error('no default region')) })
    expect(await list()).toMatchObject([{ boxes: [], gap: expect.stringMatching(/incomplete.*no default region.*leasehold backend add/) }])
  })

  it('says until when a copy is too young to be classified', async () => {
    const one = await start()
    const lease = await one.lease()
    await one.advance(60)
    const copy = await one.launch(lease, 'machine', { token: null })
    const until = new Date(t0 + 60_000 + marginMs + 1).toISOString()
    const explained = async () =>
      JSON.stringify(await readLive(one.engine.context, root, `simulated/sim-a/${copy.id}`, new AbortController().signal))
    expect((await one.sweep(1)).why).toContain(`1 group is too young to be classified until ${until}`)
    expect(await explained()).toContain(`too young to be classified before ${until}`)
    expect((await one.sweep(10)).why.join() + (await explained())).not.toMatch(/too young/i)
  })
})
