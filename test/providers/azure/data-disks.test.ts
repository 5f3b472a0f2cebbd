/** Images with data disks, which Azure makes and names itself. */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, it } from 'vitest'
import { createFleet } from '../../../src/engine/admin/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { deregister } from '../../simulation/cases/support.ts'
import { groupOf } from '../../support/azure/server.ts'
import { root } from '../../support/engine.ts'
import { instancesOf } from '../../support/fleets.ts'
import { azureDirect, azureEngine, azureWorld, group } from './support.ts'

const open = async (changes = {}, settings = {}) => {
  const w = await azureEngine(settings)
  Object.assign(w.fake, { imageDataDisks: 2, ...changes })
  return w
}
const dataDisksIn = ({ fake }) => [...fake.resources.values()].filter(({ name }) => name.includes('_Disk'))

it.each([
  ['inherit tags', {}, {}],
  ['have no tags', { disksInheritTags: false }, {}],
  ['stand beside an ephemeral OS disk', {}, { ephemeralDisk: true }],
])('deletes and verifies data disks that %s, and no sweep minds them', async (_, changes, settings) => {
  const w = await open(changes, settings)
  const { id } = await w.lease()
  const names = dataDisksIn(w).map(({ name }) => name.toLowerCase())
  await w.sweep(2)
  expect([names.length, await w.findings()]).toEqual([2, []])
  const { cleanup } = await w.release(id)
  expect([w.leftovers(), cleanup.leftBehind, await w.findings()]).toEqual([[], undefined, []])
  const receipt = JSON.stringify(await readReceipt(w.engine.context, root, id))
  for (const name of names) expect(receipt).toContain(name)
})

it('records them after a lost response', async () => {
  const w = await open({ disksInheritTags: false })
  let losses = 1
  w.inject(({ method, path }, forward) => method === 'PUT' && path.includes('/virtualMachines/') && losses-- > 0 && forward() && 'drop')
  await w.release((await w.lease()).id)
  expect([losses < 1, w.leftovers()]).toEqual([true, []])
})

it('leaves a disk that was attached later, even with the tags of the box', async () => {
  const w = await open()
  const { id, cloudID } = await w.lease()
  const [disk] = dataDisksIn(w)
  const theirs = { ...structuredClone(disk), id: `${group}/providers/Microsoft.Compute/disks/theirs`, name: 'theirs' }
  theirs.properties.uniqueId = 'another'
  w.fake.resources.set(theirs.id.toLowerCase(), theirs)
  w.fake
    .named(cloudID)
    .properties.storageProfile.dataDisks.push({ managedDisk: { id: theirs.id }, createOption: 'Attach', deleteOption: 'Detach' })
  await w.release(id)
  expect(w.leftovers()).toEqual(['theirs'])
})

it.each([
  ['was created again under its name', (disk) => Object.assign(disk.properties, { uniqueId: 'another' })],
  [
    'is shared with another VM',
    (disk) => Object.assign(disk, { managedByExtended: [disk.managedBy, `${group}/providers/Microsoft.Compute/virtualMachines/theirs`] }),
  ],
  ['has a keep label', (disk) => Object.assign(disk.tags, { DoNotDelete: 'true' })],
])('deletes nothing if a data disk %s', async (_, change) => {
  const w = await open()
  const { id } = await w.lease()
  change(dataDisksIn(w)[0])
  await w.end(id)
  await w.when(id, ({ cleanup }) => cleanup.state === 'held' || cleanup.error !== null)
  expect(w.deletes()).toEqual([])
})

it.each([true, false])('only reports the data disks of an orphan, and its VM if it has one (%s)', async (hasVm) => {
  const w = await open()
  const lease = await w.lease()
  w.fake.imageDataDisks = 0
  const twin = await w.lease()
  for (const one of [lease, twin]) {
    await deregister(w.store, one)
    if (!hasVm) w.fake.remove(w.fake.named(one.cloudID))
  }
  const kept = w.leftovers().filter((name) => (hasVm ? !groupOf(twin.cloudID).includes(name) : name.includes('_Disk')))
  await w.sweep(3)
  await w.leaves(kept)
  await w.sweep(2)
  expect([w.leftovers(), JSON.stringify(await w.findings())]).toEqual([kept, expect.stringContaining('data disk')])
})

it('keeps such a box in a warm pool', async () => {
  const w = await open({ lag: 0 })
  await createFleet(w.engine.context, root, { name: 'ci', size: 1 })
  await w.eventually('it is ready', async () => (await instancesOf(w.store))[0]?.state === 'idle')
  await w.sweep()
  expect((await instancesOf(w.store)).map(({ state }) => state)).toEqual(['idle'])
})

it.each([true, false])('"stop" deletes a recorded disk (%s), and names one that an earlier version did not record', async (isRecorded) => {
  const azure = await azureWorld()
  Object.assign(azure.fake, { lag: 0, imageDataDisks: 1 })
  const cli = await azureDirect(azure)
  await cli('warmup --backend azure --slug box')
  const [disk] = dataDisksIn(azure)
  using database = new DatabaseSync(join(cli.data, 'direct/leasehold.db'))
  if (!isRecorded) database.exec(`update attempts set members = json_remove(members, '$[#-1]')`)
  const { status, err } = await cli('stop box')
  expect([status, azure.leftovers(), err.includes(disk.name.toLowerCase())]).toEqual([0, isRecorded ? [] : [disk.name], !isRecorded])
})
