/** Dependencies and cascades. */
import { afterEach, expect, it } from 'vitest'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import { drain } from '../../support/drain.ts'
import { ann } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases } from './support.ts'

eachStore('dependencies', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('two resources that depend on each other are reported by name as a cycle, and never tried', async () => {
    const one = await cases.open(await open())
    const lease = await one.orphan()
    const [first, second] = [await one.launch(lease, 'disk'), await one.launch(lease, 'disk')]
    one.cloud.end(lease.cloudID)
    one.cloud.attach({ member: first.id, target: second.id, onEnd: 'keep' })
    one.cloud.attach({ member: second.id, target: first.id, onEnd: 'keep' })
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds + 60)
    expect(await one.told()).toEqual([`protected ${first.id}`])
    expect(JSON.stringify(await one.open())).toContain(`blocked by each other: disk ${first.id}, disk ${second.id}`)
    expect(one.count('remove')).toBe(0)
    expect(one.running()).toEqual([first.id, second.id])
    // Control: once the cycle is broken, one removal deletes both.
    one.cloud.database.run('delete from attachments')
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    await one.gone(first.id)
    await one.gone(second.id)
    const removals = await one.store.read(({ db }) => db.selectFrom('removals').selectAll().execute())
    expect(removals.map((row) => row.state)).toEqual(['gone'])
  })

  it('a release whose machine is in a dependency cycle waits for review, and names the members', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    const disk = await one.launch(lease, 'disk')
    one.cloud.attach({ member: disk.id, target: lease.cloudID, onEnd: 'keep' })
    one.cloud.attach({ member: lease.cloudID, target: disk.id, onEnd: 'keep' })
    await releaseLease(one.engine.context, ann, lease.id, {})
    await drain(one.engine)
    expect((await one.told()).length, 'a person is told').toBeGreaterThan(0)
    const [finding] = await one.open()
    expect(finding).toMatchObject({ code: 'removal-needs-person' })
    expect(finding?.message).toEqual(mentions('each other', lease.cloudID, disk.id))
    await one.advanceInSteps(6, 3600)
    expect(one.count('remove')).toBe(0)
    expect(one.running()).toEqual([lease.cloudID, disk.id])
  })

  it('only the identified machine is deleted, even if many have the same name', async () => {
    const one = await cases.open(await open())
    const living = [await one.lease(), await one.lease(), await one.lease()]
    const orphan = await one.orphan()
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    await one.gone(orphan.cloudID)
    expect(one.calls.filter((call) => call.op === 'remove').map((call) => call.id)).toEqual([orphan.cloudID])
    expect(one.running()).toEqual(living.map((lease) => lease.cloudID))
  })

  it('a disk that would be deleted with its machine makes the group report-only', async () => {
    const one = await cases.open(await open(), { config: { group: 'full', cascade: 'delete' } })
    const orphan = await one.orphan()
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    expect(await one.told()).toEqual([`protected ${orphan.cloudID}`])
    expect([one.running().length, one.count('remove')]).toEqual([4, 0])
  })

  it('an address that an attempt created is kept while an unmanaged machine uses it, and deleted afterwards', async () => {
    const one = await cases.open(await open())
    const orphan = await one.orphan()
    const nic = await one.launch(orphan, 'nic')
    const theirs = one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'balancer', tags: { team: 'x' } }]).resources[0]
    one.cloud.attach({ member: nic.id, target: theirs?.id ?? '', onEnd: 'keep' })
    for (let i = 0; i < 4; i++) await one.sweep(graceSeconds)
    expect(one.isRunning(nic.id)).toBe(true)
    expect(one.calls.filter((call) => call.op === 'remove').map((call) => call.id)).not.toContain(nic.id)
    // One attempt created both, so they are one group, and protecting one member protects all.
    expect(await one.told()).toEqual([`protected ${orphan.cloudID}`])
    // Control: once unused, it is deleted.
    one.cloud.database.run('delete from attachments')
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds + 60)
    await one.gone(nic.id)
    await one.gone(orphan.cloudID)
    expect(one.isRunning(theirs?.id ?? '')).toBe(true)
  })

  it('an attachment between an orphan and an unmanaged resource, in either direction, makes it report-only', async () => {
    const one = await cases.open(await open())
    const orphan = await one.orphan()
    const theirs = one.cloud.launch([{ kind: 'disk', location: 'sim-a', name: 'data', tags: { team: 'x' } }]).resources[0]
    await one.sweep()
    one.cloud.attach({ member: theirs?.id ?? '', target: orphan.cloudID, onEnd: 'delete' })
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    expect(await one.told()).toEqual([`protected ${orphan.cloudID}`])
    expect(one.isRunning(orphan.cloudID)).toBe(true)
    // Control: after detaching, its quarantine restarts and it is deleted.
    one.cloud.database.run('delete from attachments')
    await one.sweep()
    expect(one.isRunning(orphan.cloudID)).toBe(true)
    await one.sweep(graceSeconds + 60)
    await one.gone(orphan.cloudID)
    expect(one.isRunning(theirs?.id ?? '')).toBe(true)
  })
})
