/** The provider refuses to delete a resource that changed since its fresh read. The resource is then read and evaluated again. */
import { afterEach, expect, it } from 'vitest'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases } from '../cases/support.ts'
import { chain, findings, groupOn, progress, release, removalOf, removalWhen } from './support.ts'

eachStore('a removal whose resource changes right before the call', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('keeps and reports a member that has just got a keep label, and calls nothing gone', async () => {
    const one = await cases.open(await open(), { config: { group: 'full' } })
    const { lease, ids } = await groupOn(one)
    one.hooks.remove = async (resource, real) => {
      if (resource.kind === 'disk') one.cloud.setTags(ids.disk, { ...one.cloud.get(ids.disk)?.tags, DoNotDelete: 'true' })
      return real()
    }
    await release(one, lease)
    const row = await removalWhen(one, 'it is kept', (now) => now.held_by !== null)
    expect(row.held_by).toBe(`disk ${ids.disk}: label DoNotDelete=true`)
    expect(progress(row)).toEqual([ids.machine, ids.nic, ids.ip])
    expect(one.running()).toEqual([ids.disk])
    expect(one.count('remove', ids.disk)).toBe(1)
    expect((await chain(one)).slice(-2)).toEqual([`intent ${ids.disk}`, 'outcome changed'])
    expect(await findings(one)).toEqual(['kept'])
  })

  it('keeps the group and reports it if something was attached to a cascading member', async () => {
    const one = await cases.open(await open(), { config: { group: 'full', cascade: 'delete' } })
    const { lease, ids } = await groupOn(one)
    const spec = { kind: 'disk', location: 'sim-a', name: 'data', tags: { team: 'x' } } as const
    const theirs = one.cloud.launch([spec]).resources[0]?.id ?? ''
    one.hooks.remove = async (resource, real) => {
      if (resource.kind === 'machine' && one.count('remove') === 1) one.cloud.attach({ member: theirs, target: ids.nic, onEnd: 'delete' })
      return real()
    }
    await release(one, lease)
    const row = await removalWhen(one, 'it is kept', (now) => now.held_by !== null)
    expect(row.held_by).toContain(`nic ${ids.nic}: deleting it would also delete ${theirs}`)
    expect(one.running().toSorted()).toEqual([...Object.values(ids), theirs].toSorted())
    expect((await chain(one)).slice(-2)).toEqual([`intent ${ids.machine}`, 'outcome changed'])
    expect(await findings(one)).toEqual(['kept'])
  })

  it('keeps and reports a replacement with the same name and tags, and stays open', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    one.hooks.remove = async (_, real) => {
      if (one.count('remove') === 1) one.cloud.database.run("update resources set token = 'of-somebody-else'")
      return real()
    }
    await release(one, lease)
    const refused = await removalWhen(one, 'it is refused', (row) => row.failures === 1)
    expect(refused.error).toMatch(/created by .* request/)
    expect(await chain(one)).toEqual([`intent ${lease.cloudID}`, 'outcome blocked'])
    await one.advanceUntil(async () => (await removalOf(one)).failures === 2, 'it is read again', 300)
    expect(one.running()).toEqual([lease.cloudID])
    expect(one.count('remove')).toBe(1)
    expect(await one.told()).toEqual([`contradiction ${lease.cloudID}`, `removal-needs-person ${lease.instanceID}`])
    expect((await removalOf(one)).state).toBe('removing')
  })

  it('deletes unchanged cascading members in one call', async () => {
    const one = await cases.open(await open(), { config: { group: 'full', cascade: 'delete' } })
    const { lease } = await groupOn(one)
    await release(one, lease)
    await one.advanceUntil(async () => (await removalOf(one)).state === 'gone', 'it is gone', 30)
    expect(one.running()).toEqual([])
    expect(await chain(one)).not.toContain('outcome changed')
  })

  it('retries a still managed resource with a new intent and no failure, but fails if it keeps changing', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    let changes = 1
    one.hooks.remove = async (_, real) => {
      if (changes-- > 0) one.cloud.setTags(lease.cloudID, { ...one.cloud.get(lease.cloudID)?.tags, count: String(changes) })
      return real()
    }
    const reads = (): number => one.count('read', lease.cloudID)
    const before = reads()
    await release(one, lease)
    await removalWhen(one, 'it is gone', (row) => row.state === 'gone')
    expect(await chain(one)).toEqual([
      `intent ${lease.cloudID}`,
      'outcome changed',
      `intent ${lease.cloudID}`,
      'outcome gone',
      `proof ${lease.cloudID}`,
    ])
    expect(reads() - before).toBeGreaterThanOrEqual(2)
    expect(await one.events('removal.failed')).toEqual([])

    const other = await cases.open(await open())
    const second = await other.lease()
    let count = 0
    other.hooks.remove = async (_, real) => {
      other.cloud.setTags(second.cloudID, { ...other.cloud.get(second.cloudID)?.tags, count: String(count++) })
      return real()
    }
    await release(other, second)
    const failed = await removalWhen(other, 'it fails at last', (row) => row.failures === 1)
    expect(failed.error).toMatch(/changed after it was read/)
    expect(other.isRunning(second.cloudID)).toBe(true)
  })

  it('is dropped and classified again if a sweep ordered it', async () => {
    const one = await cases.open(await open())
    const { cloudID } = await one.orphan()
    one.hooks.remove = async (_, real) => {
      one.cloud.setTags(cloudID, { ...one.cloud.get(cloudID)?.tags, cost: 'unit-7' })
      return real()
    }
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    expect((await one.events('removal.dropped')).length, 'it is dropped').toBeGreaterThan(0)
    expect((await removalOf(one)).error).toMatch(/^dropped: /)
    expect(one.isRunning(cloudID)).toBe(true)
    expect(one.count('remove')).toBe(1)
  })
})
