/** The short output of `explain` and `receipt` for groups of several resources. */
import { afterEach, expect, it } from 'vitest'
import { createCli } from '../../../src/cli/support/cli.ts'
import { explanationText } from '../../../src/cli/output/explain-text.ts'
import type { Io } from '../../../src/cli/support/io.ts'
import { shortReceiptText } from '../../../src/cli/output/receipt-text.ts'
import { addHold } from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { createLeaseChecks } from '../../../src/engine/leases/check.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { groupOn, vanish } from '../removals/support.ts'
import { graceSeconds, openCases } from './support.ts'

const cli = createCli({ colours: false } as Io)

eachStore('the explanation of a vanished machine', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const vanished = async (onMissingMember: string) => {
    const one = await cases.open(await open(), { mode: 'report', config: { group: 'full', onMissingMember } })
    const { lease, ids } = await groupOn(one)
    await one.advance(600)
    vanish(one, ids.machine)
    for (let round = 0; round < 2; round++) {
      await one.advance(120)
      await createLeaseChecks(one.engine.context, 120_000).run()
      await one.advance(0)
    }
    const explained = async () =>
      explanationText(cli, await explainKey(one.engine.context, root, lease.id, new AbortController().signal), false)
    return { one, lease, ids, explained }
  }

  it('names the leftovers and their fate until they are deleted', async () => {
    const { one, ids, explained } = await vanished('stop')
    const expectLeftovers = async (fate: RegExp) => {
      const text = await explained()
      for (const id of [ids.disk, ids.nic, ids.ip]) expect(/^Result:.*/m.exec(text)?.[0]).toContain(id)
      expect(text).toMatch(fate)
      expect(text).not.toMatch(/Already deleted|resources are gone/)
    }
    await expectLeftovers(/not be deleted.*"report".*MODE=approve/s)
    one.settings.mode = 'delete'
    await expectLeftovers(/will be deleted.*leasehold sweep/s)
    await one.sweep()
    await expectLeftovers(/will be deleted.*hold add/s)
    await one.advance(graceSeconds + 1)
    expect(await explained()).toContain('its waiting time has ended')
    await one.advanceUntil(async () => {
      await one.sweep()
      return one.running().length === 0
    }, 'the leftovers are deleted')
    await one.advance(60)
    expect(await explained()).toContain('Already deleted')
  })

  it('shows a hold on the waiting disk, and all four resources in the receipt', async () => {
    const { one, lease, ids, explained } = await vanished('continue')
    const targetID = `simulated/sim-a/${ids.disk}`
    const hold = await addHold(one.engine.context, root, { targetType: 'resource', targetID, reason: 'forensics' })
    await one.advance(graceSeconds)
    const text = await explained()
    for (const fact of [`${targetID}: forensics`, `hold remove ${hold.id}`, '3 of 4 resources']) expect(text).toContain(fact)
    const receipt = shortReceiptText(cli, await readReceipt(one.engine.context, root, lease.id))
    for (const id of Object.values(ids)) expect(receipt).toContain(`${id} in sim-a`)
  })
})
