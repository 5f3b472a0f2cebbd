/** What is kept can be entered, ended and bounded. */
import { describe, expect, it } from 'vitest'
import { shortReceiptText } from '../../src/cli/output/receipt-text.ts'
import { addHold, createFleet, removeHold } from '../../src/engine/admin/index.ts'
import { accessTo, createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { readReceipt } from '../../src/engine/receipt/index.ts'
import { withAws } from '../support/aws/suite.ts'
import { ann, root } from '../support/engine.ts'
import { aws, azure, gcp, simulated } from './clouds.ts'
import { codes, discardNow, events, holdLease, retain, short, wrapProvider } from './support.ts'

const ended = async (e, box) => {
  await e.end(box.lease.id)
  await e.pass(2)
}
const messages = async (e, wanted) => (await e.findings()).filter(({ code }) => code === wanted).map(({ message }) => message)

describe('retaining a kept box whose lease has ended', () => {
  it.each([
    ['hold', 'operator', 0, true],
    ['hold', 'owner', 1, false],
    ['label', 'owner', 1, true],
    ['label', 'owner', 0, false],
    ['label', 'token', 1, false],
  ])('under a %s, by the %s, with allowRetain %i: %s', async (sign, who, allowRetain, isAllowed) => {
    const e = await simulated()
    const { context } = e.engine
    await e.store.write(({ db }) => db.updateTable('projects').set({ allow_retain: allowRetain }).execute())
    const { id } = (await createLease(context, ann, short)).lease
    const box = e.boxOf(await e.when(id, ({ state }) => state === 'active'))
    const hold = sign === 'hold' && (await holdLease(e, box.lease))
    if (!hold) box.labelMachine('DoNotDelete', 'true')
    await (hold ? e.pass(12, 6) : ended(e, box))
    const actor = { operator: root, owner: ann, token: { ...ann, onlyLease: id } }[who]
    const result = await releaseLease(context, actor, id, { delete: false }).catch(({ code }) => code)
    expect(result).toEqual(isAllowed ? expect.objectContaining({ state: 'released', releaseDeletesServer: false }) : 'forbidden')
    if (hold) await removeHold(context, root, hold.id)
    else box.labelMachine('DoNotDelete', null)
    await e.pass(20, 5)
    expect(e.exists(box.machine)).toBe(isAllowed)
    if (!isAllowed) return
    expect([await accessTo(context, ann, id), await codes(e)]).toEqual([expect.objectContaining({ access: expect.anything() }), []])
    expect(
      await e.store.read(({ db }) => db.selectFrom('audit').select('actor').where('body', 'like', '%lease.retain%').execute()),
    ).toEqual([{ actor: actor.name }])
    await releaseLease(context, root, id, { delete: true })
    await e.pass(3)
    expect([e.leftovers(), (await readReceipt(context, root, id)).removals.length]).toEqual([[], 1])
  })

  it.each([
    ['read', true],
    ['remove', false],
  ])("during the removal's %s call wins: %s", async (method, wins) => {
    const e = await simulated({ group: 'machine' })
    const box = await e.box()
    let result
    const undo = wrapProvider(e, (real) => ({
      async [method](...given) {
        undo()
        const hold = await holdLease(e, box.lease)
        result = [
          await retain(e, box.lease).then(
            ({ state }) => state,
            ({ code }) => code,
          ),
          hold.warning,
        ]
        await removeHold(e.engine.context, root, hold.id)
        return real[method](...given)
      },
    }))
    await ended(e, box)
    expect(result).toEqual(wins ? ['released', undefined] : ['cleanup_in_progress', expect.stringContaining('too late')])
    expect(e.exists(box.machine)).toBe(wins)
  })
})

it('a hold after the delete call says that it came too late, and the deletion is not blamed on someone else', async () => {
  const e = await simulated({ deleteSeconds: 200 })
  const box = await e.box()
  await ended(e, box)
  const hold = await holdLease(e, box.lease)
  expect(hold.warning).toContain(`the delete call for machine ${box.machine} was already sent`)
  await e.pass(20, 2)
  expect(await events(e, 'keeping.machine-gone')).toEqual([])
  await removeHold(e.engine.context, root, hold.id)
  await e.pass(4)
  const again = await addHold(e.engine.context, root, {
    targetType: 'resource',
    targetID: `simulated/sim-a/${box.machine}`,
    reason: 'late',
  })
  expect(again.warning).toContain(`machine ${box.machine} is already deleted`)
})

const endsForeignDiskOnlyByItsId = async (cloud) => {
  const e = await cloud()
  const box = await e.box()
  const { id } = await box.attachForeign()
  await ended(e, box)
  expect(await messages(e, 'kept')).toEqual([expect.stringContaining(`"leasehold discard ${id} --reason TEXT"`)])
  for (const key of [box.lease.id, box.machine]) await expect(discardNow(e, key)).rejects.toThrow(id)
  expect((await discardNow(e, id)).deletes).toContain(id)
  await e.when(box.lease.id, ({ cleanup }) => cleanup.state === 'gone')
}

describe('a discard', () => {
  it("by a machine's id leaves its saved disk, also when it is repeated", async () => {
    const e = await simulated()
    const box = await e.box()
    box.labelMachine('DoNotDelete', 'true')
    box.turnFlagOff()
    await ended(e, box)
    expect(await messages(e, 'kept')).toEqual([expect.stringContaining(box.member)])
    expect((await discardNow(e, box.machine)).deletes).not.toContain(`disk ${box.member}`)
    await e.pass(4)
    await expect(discardNow(e, box.machine)).rejects.toThrow('no sign to discard')
    expect(e.leftovers()).toEqual([box.member])
    const receipt = await readReceipt(e.engine.context, root, box.member)
    expect(receipt.summary).toContain(`not asked to delete disk simulated/sim-a/${box.member};`)
    expect(shortReceiptText({ fields: String }, receipt)).toContain('Partly deleted')
    await discardNow(e, box.member)
    await e.pass(2)
    expect(e.leftovers()).toEqual([])
  })

  it.each(Object.entries({ simulated, gcp }))('on %s ends a foreign disk only by its own id', (_name, cloud) =>
    endsForeignDiskOnlyByItsId(cloud),
  )

  it('ends an orphan with a foreign disk', async () => {
    const e = await gcp()
    const box = await e.box()
    const { id } = box.attachForeign()
    await e.abandon(box.lease)
    await e.sweep(3)
    expect(e.exists(box.machine)).toBe(true)
    await discardNow(e, id)
    await e.sweep(4)
    expect(e.exists(box.machine)).toBe(false)
  })
})

describe('a scratch disk', () => {
  it.each([
    [{ role: 'scratch' }, 'lease', false],
    [{ role: 'data' }, 'lease', true],
    [{ role: 'scratch', DoNotDelete: 'true' }, 'lease', true],
    [{ role: 'scratch' }, 'orphan', true],
  ])('with the labels %j on the machine of a %s stays: %s', async (labels, kind, stays) => {
    const e = await simulated({ scratchLabel: 'role=scratch' })
    const box = await e.box(short)
    const { id } = box.attachForeign()
    e.cloud.addTags(id, labels)
    await e.pass(2)
    await (kind === 'lease' ? e.end(box.lease.id) : e.abandon(box.lease))
    await e.pass(14, 2)
    await e.sweep(3)
    expect([e.exists(box.machine), e.exists(id)]).toEqual([stays, stays])
  })

  it('on azure is read from the resource group', async () => {
    const e = await azure({ scratchLabel: 'role=scratch' })
    const box = await e.box()
    box.attachForeign()
    await ended(e, box)
    expect(e.exists(box.machine)).toBe(true)
    const { resources } = e.world.fake
    const [key, disk] = [...resources].find(([, { name }]) => name === box.member)
    resources.set(key.replace(box.member, 'theirs'), {
      ...disk,
      id: disk.id.replace(box.member, 'theirs'),
      name: 'theirs',
      tags: { role: 'scratch' },
    })
    await e.eventually('the machine is deleted', () => !e.exists(box.machine), 60_000)
  })

  it('needs a label with a value', () => expect(simulated({ scratchLabel: 'role' })).rejects.toThrow('must be KEY=VALUE'))
})

withAws('on aws', () => {
  it('a discard ends a foreign volume only by its own id', () => endsForeignDiskOnlyByItsId(aws))

  it('a scratch volume does not keep its machine', async () => {
    const e = await aws({ scratchLabel: 'Name=theirs' })
    const box = await e.box()
    await box.attachForeign()
    expect((await e.release(box.lease.id)).cleanup.state).toBe('gone')
  })

  it('a discard ends a machine and leaves its address on another', async () => {
    const e = await aws({ elasticIp: true })
    const box = await e.box()
    const { ec2 } = e.world
    const [{ AllocationId, AssociationId }] = (await ec2.describeAddresses({})).Addresses
    const other = await e.box()
    await ec2.disassociateAddress({ AssociationId })
    await ec2.associateAddress({ AllocationId, InstanceId: other.machine, AllowReassociation: true })
    await ended(e, box)
    expect(await e.exists(box.machine)).toBe(true)
    await discardNow(e, box.lease.id)
    await e.pass(5)
    for (const key of [box.lease.id, AllocationId]) await expect(discardNow(e, key)).rejects.toThrow('detach it')
    expect([await e.exists(box.machine), await e.exists(AllocationId)]).toEqual([false, true])
  })
})

describe('a pool', () => {
  const machines = (e) => e.leftovers().filter((id) => e.cloud.get(id).kind === 'machine')
  const poolOf = async (size) => {
    const e = await simulated({ group: 'machine' })
    await createFleet(e.engine.context, root, { name: 'ci', size })
    await e.pass(2)
    return e
  }

  it('stops replacing boxes that a job labels, and refills once they are deleted', async () => {
    const e = await poolOf(2)
    for (let hour = 0; hour < 5; hour++) {
      await e.pass(60, 20)
      for (const id of machines(e)) e.cloud.addTags(id, { DoNotDelete: 'true' })
    }
    expect([machines(e).length, await messages(e, 'fleet-kept')]).toEqual([5, [expect.stringContaining('keep 5 of its')]])
    for (const id of machines(e)) e.cloud.addTags(id, { DoNotDelete: null })
    await e.pass(60, 15)
    expect([machines(e).length, await codes(e)]).toEqual([2, []])
  })

  it('names the disk that its boxes attach at boot, and the remedy', async () => {
    const e = await poolOf(3)
    for (const cloudID of machines(e)) e.boxOf({ cloudID }).attachForeignWithoutCascade()
    await e.pass(8, 2)
    expect(await messages(e, 'fleet-held')).toEqual([expect.stringMatching(/d-\w+ is attached to it.*scratchLabel/)])
  })

  it.each(['lease', 'resource'])('replaces a box that a hold on its %s sets aside, and reminds of it after a day', async (targetType) => {
    const e = await poolOf(1)
    const { context } = e.engine
    const lease = targetType === 'lease' && (await createLease(context, root, { fleet: 'ci' })).lease
    const hold = await addHold(context, root, {
      targetType,
      targetID: lease ? lease.id : `simulated/sim-a/${machines(e)[0]}`,
      reason: 'wanted',
    })
    if (lease) await e.end(lease.id)
    await e.pass(3)
    expect([machines(e).length, await codes(e)]).toEqual([2, []])
    await e.pass(25 * 60, 300)
    expect(await messages(e, 'kept-overdue')).toEqual([expect.stringContaining(hold.id)])
    await removeHold(context, root, hold.id)
    await e.pass(3)
    expect(await codes(e)).toEqual([])
  })

  it('does not wipe a held box that an operator has retained', async () => {
    const e = await poolOf(1)
    const { lease } = await createLease(e.engine.context, root, { fleet: 'ci' })
    e.cloud.leave(lease.cloudID, 'data')
    const hold = await holdLease(e, lease)
    await ended(e, { lease })
    await retain(e, lease)
    await removeHold(e.engine.context, root, hold.id)
    await e.pass(3)
    expect(e.cloud.contents(lease.cloudID)).toContain('data')
  })
})
