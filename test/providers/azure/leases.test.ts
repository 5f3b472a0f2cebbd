/** The engine with the `azure` provider, under its default `onMissingMember=stop` unless a test says otherwise. */
import { describe, expect, it } from 'vitest'
import { addHold } from '../../../src/engine/admin/index.ts'
import { createLeaseChecks } from '../../../src/engine/leases/check.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { refusal, subscription } from '../../support/azure/fake.ts'
import { groupOf } from '../../support/azure/server.ts'
import { drain } from '../../support/drain.ts'
import { elapse, elapseUntil } from '../../support/elapse.ts'
import { root } from '../../support/engine.ts'
import { azureEngine } from './support.ts'

const putVm = /^PUT .*\/virtualMachines\//
const noCapacity = { code: 'AllocationFailed', message: 'There is not enough capacity.' }

describe('a release', () => {
  it.each([
    ['a managed disk', {}, /./],
    ['an ephemeral disk', { ephemeralDisk: true }, /(?<!osdisk)$/],
    ['a private address', { privateAddress: true }, /(?<!pip)$/],
  ])('deletes a VM with %s in order, and keeps the shared network', async (_, settings, exists) => {
    const w = await azureEngine({ visibilitySeconds: 60, ...settings })
    w.fake.groups.clear()
    w.fake.lag = 3
    const { id, cloudID } = await w.lease()
    const members = groupOf(cloudID).filter((name) => exists.test(name))
    expect(w.leftovers()).toEqual(members.toSorted())
    const { releasedAt, cleanup } = await w.release(id)
    expect(Date.parse(cleanup.goneAt) - Date.parse(releasedAt)).toBeLessThan(300_000)
    expect([w.deletes(), w.leftovers(), await w.findings(), w.fake.resources.size]).toEqual([members, [], [], 2])
  })

  it.each([
    ['stop', {}, 2],
    ['continue', { onMissingMember: 'continue' }, 0],
  ])('of a group that lost its VM and disk leaves, under %s, this many members', async (_, settings, left) => {
    const w = await azureEngine(settings)
    const { id, cloudID } = await w.lease()
    for (const name of [cloudID, `${cloudID}-osdisk`]) w.fake.remove(w.fake.named(name))
    await w.end(id)
    await elapseUntil(w.engine, 5000, 'it ends or stops', async () => w.leftovers().length === 0 || (await w.findings()).length > 0)
    expect(w.leftovers()).toHaveLength(left)
  })

  it.each([
    ['a disk that was created again under its name', (w, name) => (w.fake.named(`${name}-osdisk`).properties.uniqueId = 'another')],
    [
      'a data disk that would be deleted with the VM',
      (w, name) => (w.fake.named(name).properties.storageProfile.dataDisks = [{ name: 'data', deleteOption: 'Delete' }]),
    ],
  ])('deletes nothing of a group with %s', async (_, change) => {
    const w = await azureEngine()
    const { id, cloudID } = await w.lease()
    change(w, cloudID)
    await w.end(id)
    await elapseUntil(w.engine, 5000, 'it is reported', async () => (await w.findings()).length > 0)
    expect(w.deletes()).toEqual([])
  })

  it.each(['nic', 'osdisk'])('names the %s if that member has lost a tag', async (suffix) => {
    const w = await azureEngine()
    const { id, cloudID } = await w.lease()
    delete w.fake.named(`${cloudID}-${suffix}`).tags.leasehold_mac
    await w.end(id)
    const { cleanup } = await w.when(id, (lease) => lease.cleanup.state === 'failed')
    expect([cleanup.error, w.deletes()]).toEqual([expect.stringContaining(`${cloudID}-${suffix}: its leasehold_mac tag is missing`), []])
  })

  it('is not credited with a VM that someone else deleted just before its request', async () => {
    const w = await azureEngine()
    const { id, cloudID } = await w.lease()
    w.inject(({ method, path }) => void (method === 'DELETE' && path.endsWith(cloudID) && w.fake.remove(w.fake.named(cloudID))))
    await w.release(id)
    const { summary } = await readReceipt(w.engine.context, root, id)
    expect(summary).toMatch(new RegExp(`no confirmed delete call for vm azure/eastus/${cloudID}$`))
  })

  it('retries a reserved NIC and a throttled delete without a finding', async () => {
    const w = await azureEngine()
    const { id } = await w.lease()
    const refusals = [refusal(400, 'NicReservedForAnotherVm'), refusal(429, 'TooManyRequests'), refusal(400, 'NicReservedForAnotherVm')]
    w.inject(({ line }) => /^DELETE .*-nic$/.test(line) && refusals.shift())
    await w.release(id)
    expect([refusals, w.leftovers(), await w.findings()]).toEqual([[], [], []])
  })

  it('is repeated after its operation has failed', async () => {
    const w = await azureEngine()
    const { id, cloudID } = await w.lease()
    const headers = { location: `${w.url}/subscriptions/${subscription}/failed` }
    const restore = w.inject(({ method, path }) => {
      if (path.endsWith('/failed')) return { status: 200, body: { status: 'Failed', error: { code: 'InternalExecutionError' } } }
      return method === 'DELETE' && { status: 202, headers }
    })
    await w.end(id)
    await w.when(id, ({ cleanup }) => JSON.stringify(cleanup).includes('InternalExecutionError'))
    restore()
    await w.leaves()
    expect(w.deletes()).toEqual([cloudID, ...groupOf(cloudID)])
  })

  it('proves nothing absent while the resource group is missing', async () => {
    const w = await azureEngine()
    const [kept, released] = [await w.lease(), await w.lease()]
    w.fake.groups.clear()
    await w.end(released.id)
    expect((await w.sweep(3)).outcome).not.toBe('clean')
    expect([(await w.view(kept.id)).state, (await w.view(released.id)).cleanup.state]).toEqual(['active', 'failed'])
    w.fake.groups.add('leasehold-leases')
    await w.leaves(groupOf(kept.cloudID))
  })
})

it.each(['deallocated', 'stopped'])('deletes a %s VM at its TTL without a finding, as after an eviction or the backstop', async (power) => {
  const w = await azureEngine({ spot: true, ephemeralDisk: true })
  const { id, cloudID } = await w.lease({ ttlSeconds: 600, idleTimeoutSeconds: 600 })
  const vm = w.fake.named(cloudID)
  expect(vm.properties).toMatchObject({
    priority: 'Spot',
    evictionPolicy: 'Deallocate',
    storageProfile: { osDisk: { deleteOption: 'Detach' } },
  })
  vm.power = power
  await elapse(w.store, 120_000)
  await createLeaseChecks(w.engine.context, 120_000).run()
  expect(await w.when(id, ({ cleanup }) => cleanup.state === 'gone', 30_000)).toMatchObject({ state: 'expired' })
  expect([w.deletes(), await w.findings()]).toEqual([groupOf(cloudID), []])
})

it('moves the backstop of a held VM', async () => {
  const w = await azureEngine()
  const { id, cloudID } = await w.lease()
  await addHold(w.engine.context, root, { targetType: 'lease', targetID: id, reason: 'debugging' })
  await w.end(id)
  const { tags } = w.fake.named(cloudID)
  await elapseUntil(w.engine, 30_000, 'the backstop moves', async () => !('leasehold_backstop_0' in w.fake.named(cloudID).tags))
  expect([Object.keys(w.fake.named(cloudID).tags).length, w.deletes()]).toEqual([Object.keys(tags).length, []])
})

describe('a create that fails half-way', () => {
  it.each([
    ['quota', /Quotas page/, {}, (w) => w.refuse(putVm, 409, 'OperationNotAllowed', 'It exceeds the approved cores quota.')],
    ['quota', /Quotas page/, {}, (w) => w.refuse(/^PUT .*-pip$/, 400, 'PublicIPCountLimitReached')],
    ['permission_denied', /networkInterfaces\/write is missing/, {}, (w) => w.refuse(/^PUT .*-nic$/, 403, 'AuthorizationFailed')],
    ['type_unknown', /list-skus/, { type: 'Standard_Huge' }, () => {}],
    ['image_unknown', /image list/, { image: 'No:such:image:latest' }, () => {}],
    ['capacity', /another size/, {}, (w) => (w.fake.allocationError = () => noCapacity)],
  ])('fails with %s and is rolled back', async (failureCode, message, machine, arrange) => {
    const w = await azureEngine({ visibilitySeconds: 60 })
    arrange(w)
    expect(await w.lease({ machine })).toMatchObject({ state: 'failed', failureCode, failureError: expect.stringMatching(message) })
    await w.leaves()
    expect(await w.findings()).toEqual([])
  })

  it.each([
    [
      'the request is refused',
      (w) => w.inject(({ line, body }) => putVm.test(line) && body.location === 'eastus' && refusal(409, 'SkuNotAvailable')),
    ],
    ['the operation fails', (w) => (w.fake.allocationError = ({ location }) => (location === 'eastus' ? noCapacity : undefined))],
  ])('falls back over zones, sizes and regions when %s, and remembers that', async (_, arrange) => {
    const w = await azureEngine({ regions: 'eastus,westeurope', zones: '1,2', types: 'Standard_D2s_v5,Standard_D2as_v5,Standard_D2s_v4' })
    arrange(w)
    const leases = [await w.lease(), await w.lease()]
    expect(leases.map(({ location }) => location)).toEqual(['westeurope', 'westeurope'])
    expect(w.calls.filter(({ line }) => putVm.test(line))).toHaveLength(8)
    await w.leaves(leases.flatMap(({ cloudID }) => groupOf(cloudID)))
    expect(await w.findings()).toEqual([])
  })

  const steps = [/^PUT .*-pip$/, /^PUT .*-nic$/, putVm, /^PATCH /]
  it.each(steps)('is completed after a lost answer to %s', async (step) => {
    const w = await azureEngine()
    w.fake.disksInheritTags = false
    const restore = w.inject(({ line }, forward) => step.test(line) && (restore(), forward(), 'drop'))
    const { id, state, cloudID } = await w.lease()
    expect([state, w.leftovers()]).toEqual(['active', groupOf(cloudID).toSorted()])
    await w.release(id)
    expect([w.leftovers(), await w.findings()]).toEqual([[], []])
  })

  it.each(steps)('is rolled back if the lease is released after a lost answer to %s', async (step) => {
    const w = await azureEngine({ visibilitySeconds: 60 })
    w.fake.disksInheritTags = false
    w.inject(({ line }, forward) => step.test(line) && (forward(), 'drop'))
    const { id } = await w.start()
    await drain(w.engine)
    expect(w.leftovers()).not.toEqual([])
    await w.end(id)
    await w.leaves()
    expect(await w.findings()).toEqual([])
  })

  it('waits for the disk of a VM that is released while it is being created', async () => {
    const w = await azureEngine()
    w.inject(({ line }, forward) => putVm.test(line) && ((w.fake.lag = Infinity), forward(), 'drop'))
    const { id } = await w.start()
    await drain(w.engine)
    await w.end(id)
    await w.when(id, ({ cleanup }) => JSON.stringify(cleanup).includes('no disk yet'))
    w.fake.lag = 1
    await w.leaves()
    expect(w.deletes()).toHaveLength(4)
  })
})
