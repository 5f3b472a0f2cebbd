import { afterEach, expect, it } from 'vitest'
import { runDoctor } from '../../../src/engine/admin/index.ts'
import { silentLog } from '../../../src/engine/context.ts'
import { createEngine, type Engine, type EngineOptions } from '../../../src/engine/engine.ts'
import { noCaps } from '../../../src/model/lease/admission.ts'
import type { Store } from '../../../src/store/store.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { scriptedProvider } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'
import { sweepsAs } from '../../support/sweep-settings.ts'

const checkOf = async ({ context }: Engine) => (await runDoctor(context, root, null)).find(({ name }) => name === 'replicas')

eachStore('doctor with several replicas', (open) => {
  const engines: Engine[] = []
  afterEach(() => Promise.all(engines.splice(0).map((engine) => engine.stop(0))))
  const start = async (store: Store, own: Partial<EngineOptions> = {}): Promise<Engine> => {
    const shared = { log: silentLog, version: 'test', watchClocks: false, sweepSettings: sweepsAs({ mode: 'report' }) }
    const engine = await createEngine({ store, providers: [scriptedProvider('cloud')], ...shared, ...own })
    engines.push(engine)
    await engine.start()
    return engine
  }

  it('names each setting that differs, until the other replica goes silent', async () => {
    const store = await open()
    const first = await start(store)
    const other = await start(store, { caps: { ...noCaps, leasesPerOwner: 4 }, sweepSettings: sweepsAs({ mode: 'delete' }) })
    const check = await checkOf(first)
    expect(check?.level).toBe('warning')
    expect(check?.message.split('; ')).toEqual([
      expect.stringMatching(/^maxLeasesPerOwner is (?=.*not set on )(?=.*4 on )/),
      expect.stringMatching(/^sweep\.cloud\.mode is (?=.*report on )(?=.*delete on )/),
    ])
    await store.write((tx) =>
      tx.db
        .updateTable('replicas')
        .set({ alive_at: tx.now - 60_000 })
        .where('id', '=', other.self.id)
        .execute(),
    )
    expect(await checkOf(first)).toBeUndefined()
  })

  it('reports nothing if the settings agree, even if one replica has an extra provider', async () => {
    const store = await open()
    const first = await start(store)
    await start(store, { providers: [scriptedProvider('cloud'), scriptedProvider('another')] })
    expect(await checkOf(first)).toMatchObject({ level: 'ok', message: mentions('2 replicas', 'same') })
  })
})
