/** A lease's duplicate is named and counted, and a receipt tells the whole story. */
import { describe, expect, it } from 'vitest'
import { addHold, approvePlan } from '../../src/engine/admin/index.ts'
import { runSweep } from '../support/drain.ts'
import { root } from '../support/engine.ts'
import { cliOn } from './cli.ts'
import { simulated } from './clouds.ts'
import { world } from './orphan-world.ts'
import { answer, whileDraining, wrapProvider } from './support.ts'

const anywhere = { page: null, location: null, kind: null }
const duplicate = 'simulated/sim-a/i-00000001'

const open = async (mode, settings = {}) => {
  const e = await world(mode, () => simulated({ createDeadlineSeconds: 1, ...settings }))
  const { run } = await cliOn(e)
  return Object.assign(e, {
    cli: (line) => whileDraining(e, run(line)),
    /** A box whose first create succeeded, answered with an error, and was not found. */
    async leak() {
      e.cloud.addFault({ operation: 'create', effect: 'error-after', count: 1, lengthMs: null, ...anywhere })
      e.cloud.addFault({ operation: 'list', effect: 'lag', count: null, lengthMs: 6_000_000, ...anywhere })
      const box = await e.box()
      e.cloud.clearFaults()
      return box
    },
  })
}

describe("a lease's duplicate", () => {
  const mentions = async (e, { id }) => {
    const machines = JSON.parse((await e.cli('machines --json')).out)
    const explained = await e.cli(`explain ${id}`)
    const stopped = await e.cli(`stop ${id}`)
    return {
      counted: machines.some(({ name }) => name === duplicate),
      explained: explained.out.includes(`is not deleted with its box: ${duplicate}`),
      warned: stopped.err.includes('another machine of this lease still runs'),
      status: stopped.status,
    }
  }
  const named = { counted: true, explained: true, warned: true }

  it('is named while the lease is live, once a sweep has listed it', async () => {
    const e = await open('report')
    const { lease } = await e.leak()
    await e.sweep()
    expect(await mentions(e, lease)).toEqual({ ...named, status: 0 })
  })

  it('is named by the first sweep after the lease has ended, and no longer once it is deleted', async () => {
    const e = await open('delete')
    const { lease } = await e.leak()
    const unnamed = { counted: false, explained: false, warned: false, status: 0 }
    expect(await mentions(e, lease)).toEqual(unnamed)
    const [{ verdicts }] = await runSweep(e.engine, root)
    expect(verdicts).toMatchObject({ 'settling.changed': 1 })
    expect(await mentions(e, lease)).toEqual({ ...named, status: 0 })
    expect((await answer(e, lease.id)).join()).not.toContain('Already deleted')
    expect((await e.view(lease.id)).status).toMatchObject({ text: 'released, orphan remains', why: expect.stringContaining(duplicate) })
    await e.sweep(3)
    expect((await e.view(lease.id)).status.text).toBe('released, deleted')
    expect(await mentions(e, lease)).toEqual(unnamed)
  })

  it('has its sweep and backstop in the list of machines before it is classified, and its hold', async () => {
    const e = await open('delete')
    await e.leak()
    await runSweep(e.engine, root)
    expect(await e.findings()).toEqual([])
    const listed = async () => JSON.parse((await e.cli('machines --kind orphan --json')).out)[0].forecast
    const { ends } = JSON.parse((await e.cli(`explain ${duplicate} --json`)).out).forecast
    expect((await listed()).ends).toMatchObject([{ by: 'sweep', condition: 'found-orphaned' }, ends.at(-1)])
    await e.hold({ target: duplicate })
    expect((await listed()).blocked).toContain('hold')
  })

  it('is found while a hold blocks the deletion of the lease, which keeps it too', async () => {
    const e = await open('delete')
    const { lease } = await e.leak()
    await addHold(e.context, root, { targetType: 'lease', targetID: lease.id, reason: 'wanted' })
    await e.cli(`stop ${lease.id}`)
    await e.sweep(3)
    expect(await mentions(e, lease)).toEqual({ ...named, status: 7 })
    expect((await e.cli(`explain ${duplicate}`)).out).toContain('[protected.hold]')
  })

  it("is explained with the lease's own machine, once the lift of their hold would delete that", async () => {
    const e = await open('report')
    const { lease, machine } = await e.leak()
    const { id } = await addHold(e.context, root, { targetType: 'lease', targetID: lease.id, reason: 'wanted' })
    await e.sweep(3)
    const warnings = async () => [(await e.cli(`explain ${duplicate}`)).err, (await e.cli(`explain ${duplicate} --after-lift ${id}`)).err]
    expect(await warnings()).toEqual(['', ''])
    await e.cli(`stop ${lease.id}`)
    const warning = expect.stringContaining(`covers 2 machines, and lifting it starts the deletion of ${lease.slug} (${machine})\n`)
    expect(await warnings()).toEqual([warning, warning])
    await e.cli(`hold remove ${id}`)
    await e.pass(1)
    expect([e.exists('i-00000001'), e.exists(machine)]).toEqual([true, false])
  })

  it("does not end the warning about the backstop of the lease's own machine", async () => {
    const e = await open('report')
    const { lease, machine } = await e.leak()
    await e.sweep(3)
    wrapProvider(e, (real) => ({ rearm: async (one, ...rest) => (one.nativeId === machine ? undefined : real.rearm(one, ...rest)) }))
    await addHold(e.context, root, { targetType: 'lease', targetID: lease.id, reason: 'wanted' })
    const warnings = async () => (await e.findings()).filter(({ code }) => code === 'backstop-due').map(({ id }) => id)
    const before = await warnings()
    await e.pass(70, 10)
    expect([before.length, await warnings()]).toEqual([1, before])
  })

  it("is deleted without touching the lease's own machine, if only that is held", async () => {
    const e = await open('delete')
    const { lease, machine } = await e.leak()
    await e.hold({ target: `simulated/sim-a/${machine}` })
    await e.cli(`stop ${lease.id}`)
    await e.sweep(3)
    expect([e.exists('i-00000001'), e.exists(machine), (await e.view(lease.id)).cleanup.state]).toEqual([false, true, 'held'])
  })
})

it('says that a clone is gone once no sweep lists it, and not when a person resolves its finding', async () => {
  const e = await open('report', { group: 'machine' })
  e.cloud.copy((await e.box()).machine)
  const finding = async () => {
    await e.sweep()
    return (await e.findings())[0]
  }
  const first = await finding()
  await e.cli(`findings resolve ${first.id} --reason seen`)
  expect((await e.cli(`explain ${first.id}`)).out).not.toContain('is gone')
  const { id, target } = await finding()
  e.cloud.end(target.id.split('/').at(-1))
  await e.sweep()
  for (const key of [id, target.id]) expect((await answer(e, key)).join()).toContain('The resource is gone')
})

describe('a receipt', () => {
  it("shows a stop's reason if one was given, and the lease's owner", async () => {
    const e = await open('report')
    const [first, second] = [await e.box(), await e.box()]
    await e.cli(`stop ${first.lease.id} --reason forgotten`)
    await e.cli(`stop ${second.lease.id}`)
    await e.store.write(({ db }) => db.deleteFrom('event_targets').execute())
    expect((await e.cli(`receipt ${first.lease.id}`)).out).toMatch(/Reason given: +forgotten\nOwner: +root/)
    expect((await e.cli(`receipt ${second.lease.id}`)).out).not.toContain('Reason given')
    expect((await e.cli(`stop ${first.lease.id} --reason=`)).status).toBe(2)
  })

  it.each([
    [{ ttlSeconds: 3600, idleTimeoutSeconds: 60 }, 'the lease expired at its idle timeout'],
    [{ ttlSeconds: 60, idleTimeoutSeconds: 3600 }, 'the lease expired at its TTL'],
  ])('names the clock that ended a lease with %j', async (clocks, text) => {
    const e = await open('report')
    const { lease } = await e.box(clocks)
    await e.pass(2)
    expect((await e.cli(`receipt ${lease.id}`)).out).toContain(text)
  })

  it('shows a call that answered with an error, after the rest of its group was approved', async () => {
    const e = await open('delete', { cascade: 'keep' })
    await e.leak()
    await e.sweep()
    const undo = wrapProvider(e, (real) => ({
      async remove(...given) {
        await real.remove(...given)
        e.setSweeps({ mode: 'approve' })
        return { kind: 'unknown', error: 'internal error' }
      },
    }))
    await e.sweep()
    undo()
    await e.sweep(3)
    const [plan] = await e.open()
    await approvePlan(e.context, root, plan.id, 'the rest')
    await e.sweep(2)
    const receipt = JSON.parse((await e.cli(`receipt ${duplicate} --json`)).out)
    expect(receipt.summary).not.toContain('no delete call')
    expect(receipt.removals.flatMap(({ calls }) => calls)).toContainEqual(
      expect.objectContaining({ resource: expect.objectContaining({ nativeID: 'i-00000001' }) }),
    )
  })
})
