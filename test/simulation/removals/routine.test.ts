/** Routine failures during a removal end without an operator. Each has a twin in which a survivor must stay. */
import { afterEach, describe, expect, it } from 'vitest'
import { addHold } from '../../../src/engine/admin/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, type Case } from '../cases/support.ts'
import { runToEnd, startProcess } from './dying.ts'
import { acknowledge, findings, groupOn, order, release, removalOf, removals, vanish, type Ids } from './support.ts'

const retrySeconds = 300

/** The ways in which someone shows that a disk is still wanted. Each returns the id of the disk that must stay. */
const rescues: [string, (one: Case, ids: Ids) => Promise<string> | string][] = [
  [
    'attached elsewhere',
    (one, { disk }) => {
      const [rescuer] = one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'rescuer', tags: {} }]).resources
      one.cloud.attach({ member: disk, target: rescuer?.id ?? '', onEnd: 'keep' })
      return disk
    },
  ],
  [
    'retagged',
    (one, { disk }) => {
      one.cloud.addTags(disk, { leasehold_ref: 'aaaaaaaaaaaa' })
      return disk
    },
  ],
  [
    'replaced by a copy',
    (one, { disk }) => {
      const copy = one.cloud.copy(disk)
      vanish(one, disk)
      return copy.id
    },
  ],
  [
    'held',
    async (one, { disk }) => {
      await addHold(one.engine.context, root, { targetType: 'resource', targetID: `simulated/sim-a/${disk}`, reason: 'rescue' })
      return disk
    },
  ],
]

eachStore('routine failures of a removal', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const start = async (config = {}, more = {}) =>
    cases.open(await open(), { mode: 'report', config: { group: 'full', ...config }, ...more })
  const receiptOf = async (one: Case) => JSON.stringify(await readReceipt(one.engine.context, root, (await removalOf(one)).id))
  const expectClean = async (one: Case) => {
    expect(one.running()).toEqual([])
    expect(await findings(one)).toEqual([])
    expect(await removalOf(one)).toMatchObject({ state: 'gone' })
    expect((await readReceipt(one.engine.context, root, (await removalOf(one)).id)).whole).toBe(true)
  }
  const expectKept = async (one: Case, disk: string) => {
    await one.advance(31)
    await one.advanceInSteps(12, 600)
    expect(one.isRunning(disk)).toBe(true)
    expect(one.count('remove', disk)).toBe(0)
  }

  describe('a lease reaches its TTL', () => {
    it('deletes the whole group before the box ends itself, although reads are slow', async () => {
      const one = await start({}, { start: true })
      const lease = await one.lease({ ttlSeconds: 60 })
      await one.stop()
      await one.advance(62)
      expect(one.isRunning(lease.cloudID)).toBe(true)
      await one.restart()
      await one.advance(0)
      await expectClean(one)
      expect(one.count('remove', lease.cloudID)).toBe(1)
    })

    it('deletes the rest at once when the box ended itself while no coordinator ran', async () => {
      const one = await start()
      const lease = await one.lease({ ttlSeconds: 60 })
      await one.stop()
      await one.advance(60 + 300)
      expect(one.isRunning(lease.cloudID)).toBe(false)
      await one.restart()
      await one.advance(0)
      await expectClean(one)
      expect(await receiptOf(one)).toContain("the box's backstop was due at")
    })

    it.each(rescues)('keeps a disk that was %s after the box ended itself', async (_how, rescue) => {
      const one = await start()
      await one.lease({ ttlSeconds: 60 })
      const disk = one.running().find((id) => id.startsWith('d-'))
      await one.stop()
      await one.advance(60 + 300)
      const kept = await rescue(one, { disk })
      await one.restart()
      await expectKept(one, kept)
    })

    it('leaves a retained box and its group alone', async () => {
      const one = await start()
      const lease = await one.lease({ ttlSeconds: 60, keep: true })
      await release(one, lease, false)
      await one.advanceInSteps(4, 600)
      expect(one.running()).toHaveLength(4)
    })
  })

  describe.each(order)('the delete call of the %s', (kind) => {
    /** The cloud deletes the member, and the process dies before it records the answer. */
    const killedDuringCall = async (config = {}) => {
      const one = await start(config)
      const first = await groupOn(one)
      await one.stop()
      const alive = await startProcess(one, one.provider, { kind: 'lives' })
      await release(one, first.lease)
      await runToEnd(one, alive, (await removalOf(one)).id)
      await one.restart()
      const { lease, ids } = await groupOn(one)
      await one.stop()
      await release(one, lease)
      const id = (await removals(one)).find((row) => row.lease_id === lease.id)?.id ?? ''
      const dying = await startProcess(one, one.provider, { kind: 'killed', at: alive.steps.indexOf(`remove ${kind}`) })
      await runToEnd(one, dying, id)
      expect([dying.isStruck(), one.isRunning(ids[kind])]).toEqual([true, false])
      return { one, ids, id }
    }

    it('resumes after kill -9, and the receipt says that the call had no answer', async () => {
      const { one, id } = await killedDuringCall()
      await one.restart()
      await one.advance(31)
      expect([one.running(), await findings(one)]).toEqual([[], []])
      const receipt = await readReceipt(one.engine.context, root, id)
      expect(receipt.whole).toBe(true)
      expect(JSON.stringify(receipt)).toContain('had no answer')
    })

    it('resumes after a lost answer', async () => {
      const one = await start()
      const { lease } = await groupOn(one)
      one.fault('delete', 'error-after', { kind, count: 1 })
      await release(one, lease)
      await one.advance(retrySeconds)
      await expectClean(one)
      expect(await receiptOf(one)).toContain('had no answer')
    })

    if (kind === 'machine')
      it.each(rescues)('keeps a disk that was %s after kill -9', async (_how, rescue) => {
        const { one, ids } = await killedDuringCall()
        const disk = await rescue(one, ids)
        await one.restart()
        await expectKept(one, disk)
      })
  })

  const loseAnswer = async (config = {}) => {
    const one = await start(config)
    const { lease, ids } = await groupOn(one)
    one.fault('delete', 'error-after', { kind: 'machine', count: 1 })
    await release(one, lease)
    await one.advance(0)
    return { one, ids, lease }
  }

  it.each(rescues)('keeps a disk that was %s after a lost answer', async (_how, rescue) => {
    const { one, ids } = await loseAnswer()
    await expectKept(one, await rescue(one, ids))
  })

  it('waits for an acknowledgement under onMissingMember: stop, and keeps waiting when the setting changes', async () => {
    const { one, lease } = await loseAnswer({ onMissingMember: 'stop' })
    await one.advance(retrySeconds)
    expect(await findings(one)).toEqual(['unexplained-absence'])
    await one.configure({ group: 'full' })
    await release(one, lease)
    await one.advanceInSteps(3, retrySeconds)
    expect(one.running()).toHaveLength(3)
    await acknowledge(one, 'the call went through')
    await one.advance(0)
    await expectClean(one)
  })

  it('deletes the rest when a companion was gone before the release, and claims no deletion of it', async () => {
    const one = await start()
    const { lease, ids } = await groupOn(one)
    vanish(one, ids.ip)
    await release(one, lease)
    await one.advance(0)
    await expectClean(one)
    const receipt = await receiptOf(one)
    expect(receipt).toMatch(/\bip\b[^"]*cause unknown/)
    expect(receipt).not.toContain(ids.ip)
  })

  describe('a machine that was deleted by hand before its lease ended', () => {
    const deletedByHand = async () => {
      const one = await start()
      const { lease, ids } = await groupOn(one)
      const reappear = vanish(one, ids.machine)
      await release(one, lease)
      await one.advance(0)
      return { one, ids, reappear }
    }

    it('keeps its disk for one grace period, and the event shows how to hold it', async () => {
      const { one, ids } = await deletedByHand()
      expect(one.running()).toEqual([ids.disk])
      const [waits] = await one.events('removal.disk-waits')
      expect(waits?.event.message).toContain(`leasehold hold add simulated/sim-a/${ids.disk}`)
      await one.advance(graceSeconds - 1)
      expect(one.running()).toEqual([ids.disk])
      await one.advance(1)
      await expectClean(one)
      expect(await receiptOf(one)).toContain('cause unknown')
    })

    it.each(rescues)('keeps a disk that was %s during the grace period', async (_how, rescue) => {
      const { one, ids } = await deletedByHand()
      await expectKept(one, await rescue(one, ids))
    })

    it('deletes nothing more once the machine reappears', async () => {
      const { one, ids, reappear } = await deletedByHand()
      reappear()
      await expectKept(one, ids.disk)
      expect(one.count('remove', ids.machine)).toBe(0)
      expect(await findings(one)).toContain('contradiction')
    })
  })
})
