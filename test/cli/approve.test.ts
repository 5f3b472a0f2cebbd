/** `approve` on a terminal, against the real engine through its API. */
import { afterEach, expect, it, onTestFinished } from 'vitest'
import { createApi } from '../../src/api/index.ts'
import { firstStart, makePlans } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { shortPlanId } from '../../src/model/sweep/limits.ts'
import { planById } from '../../src/store/plans.ts'
import { graceSeconds, openCases } from '../simulation/cases/support.ts'
import { root } from '../support/engine.ts'
import { eachStore } from '../support/stores.ts'
import { sandbox } from './run-cli.ts'

eachStore('approve without a hash', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('shows what waits, and approves only by its typed hash and a reason', async () => {
    const one = await cases.open(await open(), {})
    const { engine } = one
    const { adminToken } = await firstStart(engine.context)
    const api = await createApi({ context: engine.context, engine, version: 'test', log: silentLog })
    const box = sandbox(await api.listen({ host: '127.0.0.1', port: 0 }))
    onTestFinished(async () => {
      box.remove()
      await api.close()
    })
    box.environment['LEASEHOLD_TOKEN'] = adminToken ?? ''
    const typing = (...lines: string[]) => box.run(['plans', 'approve'], { ask: async () => lines.shift() ?? '' })
    expect(await typing()).toMatchObject({ status: 4, err: expect.stringContaining('sweep --plan') })

    const { cloudID } = await one.orphan()
    await one.sweep()
    await one.advance(graceSeconds - 1)
    one.settings.graceMs = 60_000
    const id = (await makePlans(engine.context, root, {}, new AbortController().signal))[0]?.id ?? ''
    const stored = () => one.store.read((session) => planById(session, id))
    expect(await box.run(['plans', 'approve', '--reason', 'r'])).toMatchObject({ status: 2, err: expect.stringContaining('no terminal') })
    for (const lines of [[], ['y', 'sure'], [id, ' ']]) expect((await typing(...lines)).status).not.toBe(0)
    expect(await stored()).toMatchObject({ state: 'waiting' })

    expect(await typing(shortPlanId(id), 'looked through')).toMatchObject({ status: 0, err: expect.stringContaining(cloudID) })
    expect(await stored()).toMatchObject({ approved_by: 'admin' })
  })
})
