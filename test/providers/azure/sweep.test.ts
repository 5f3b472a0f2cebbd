/** Sweeps in `delete` mode. Each orphan that must stay has an unchanged twin, which is deleted. */
import { expect, it } from 'vitest'
import { deregister } from '../../simulation/cases/support.ts'
import { groupOf } from '../../support/azure/server.ts'
import { azureEngine, group } from './support.ts'

const foreign = (type) => ({ id: `${group}/providers/${type}/theirs` })
const [theirVm, theirNic, theirIp, other] = [
  'Microsoft.Compute/virtualMachines',
  'Microsoft.Network/networkInterfaces',
  'Microsoft.Network/publicIPAddresses',
  'Microsoft.Network/other',
].map(foreign)

const orphan = async (w) => {
  const lease = await w.lease()
  await deregister(w.store, lease)
  const [vm, nic, ip, disk] = groupOf(lease.cloudID).map(w.fake.named)
  const remove = (...resources) => resources.forEach(w.fake.remove)
  return { name: lease.cloudID, ref: lease.ref, vm, nic, ip, disk, remove, configuration: nic.properties.ipConfigurations[0].properties }
}
const on = (part, key, value) => [`${part} with ${key}`, (g) => ((g[part].properties ?? g[part])[key] = value), key]

const shapes = [
  ['a mixed group', (g) => (g.ip.tags.lease = 'lh_000000000000'), 'different values of label lease'],
  ['keep on one member', (g) => (g.disk.tags.keep = 'true'), 'keep=true'],
  ['an untagged member', (g) => (g.disk.tags = {}), 'it has no disk'],
  ['no disk', (g) => g.remove(g.vm, g.disk), 'it has no disk'],
  ['no NIC', (g) => g.remove(g.vm, g.nic), 'it has no nic'],
  ['no public IP', (g) => (g.remove(g.ip), delete g.configuration.publicIPAddress), 'it has no public-ip'],
  ['a disk that was created again', (g) => (g.disk.properties.uniqueId = 'another'), 'not verified'],
  ['a data disk', (g) => (g.vm.properties.storageProfile.dataDisks = [{ name: 'data', deleteOption: 'Detach' }]), 'data disk'],
  ['a cascade to the OS disk', (g) => (g.vm.properties.storageProfile.osDisk.deleteOption = 'Delete'), 'deleteOption'],
  ['a cascade to the NIC', (g) => (g.vm.properties.networkProfile.networkInterfaces[0].properties.deleteOption = 'Delete'), 'deleteOption'],
  ['a cascade to the public IP', (g) => (g.configuration.publicIPAddress.properties = { deleteOption: 'Delete' }), 'deleteOption'],
  [
    'an ephemeral OS disk',
    (g) => (g.remove(g.disk), (g.vm.properties.storageProfile.osDisk.diffDiskSettings = { option: 'Local' })),
    'ephemeral',
  ],
  ['a VM without its NIC', (g) => (g.vm.properties.networkProfile.networkInterfaces = [theirNic]), 'network interfaces'],
  ['a NIC on a foreign VM', (g) => (g.nic.properties.virtualMachine = theirVm), 'theirs'],
  ['no VM, and a NIC on a VM', (g) => (g.remove(g.vm), (g.nic.properties.virtualMachine = theirVm)), 'theirs'],
  ['a NIC with a foreign IP', (g) => (g.configuration.publicIPAddress = theirIp), 'public IP outside'],
  ...['privateEndpoint', 'privateLinkService'].map((key) => on('nic', key, other)),
  ...['hostedWorkloads', 'tapConfigurations'].map((key) => on('nic', key, [other])),
  ...['loadBalancerBackendAddressPools', 'applicationGatewayBackendAddressPools'].map((key) => on('configuration', key, [other])),
  ...['applicationSecurityGroups', 'loadBalancerInboundNatRules', 'virtualNetworkTaps'].map((key) => on('configuration', key, [other])),
  on('configuration', 'gatewayLoadBalancer', other),
  ...['linkedPublicIPAddress', 'servicePublicIPAddress'].map((key) => on('ip', key, theirIp)),
  ['an IP on a NAT gateway', (g) => (g.ip.properties.natGateway = other), 'theirs'],
  ['an IP on a foreign NIC', (g) => (g.ip.properties.ipConfiguration = { id: `${theirNic.id}/ipConfigurations/primary` }), 'theirs'],
  ['a disk of a foreign VM', (g) => (g.disk.managedBy = theirVm.id), 'theirs'],
  ['a shared disk', (g) => (g.disk.managedByExtended = [g.vm.id, theirVm.id]), 'theirs'],
]

it.each(shapes)('only reports an orphan: %s', async (_, change, reason) => {
  const w = await azureEngine()
  w.fake.lag = 0
  const [odd, twin] = [await orphan(w), await orphan(w)]
  change(odd)
  const kept = w.leftovers().filter((name) => name.startsWith(odd.name))
  await w.sweep(3)
  await w.leaves(kept)
  await w.sweep(2)
  expect(w.deletes()).toEqual(groupOf(twin.name))
  expect(JSON.stringify((await w.findings()).filter((one) => JSON.stringify(one).includes(odd.ref)))).toContain(reason)
})

it.each([
  ['without its VM', {}, (g) => g.remove(g.vm)],
  ['that never had a public IP', { privateAddress: true }, () => {}],
])('deletes a complete group %s, after two inventories', async (_, settings, change) => {
  const w = await azureEngine(settings)
  const one = await orphan(w)
  change(one)
  const members = groupOf(one.name).filter(w.fake.named)
  await w.sweep()
  expect(w.deletes()).toEqual([])
  await w.sweep()
  await w.leaves()
  expect([w.deletes(), members.length]).toEqual([members, 3])
})

it.each([
  ['a label', (g) => (g.nic.tags.team = 'web')],
  ['the members', (g) => g.remove(g.vm)],
])('restarts the quarantine after a change of %s', async (_, change) => {
  const w = await azureEngine()
  const one = await orphan(w)
  await w.sweep()
  change(one)
  await w.sweep()
  expect(w.deletes()).toEqual([])
  await w.sweep()
  await w.leaves()
})

it('does not count an inventory in which one kind failed', async () => {
  const w = await azureEngine()
  await orphan(w)
  await w.sweep()
  const restore = w.refuse(/^GET .*\/disks$/, 404, 'NotFound')
  await w.sweep(2)
  expect(w.deletes()).toEqual([])
  restore()
  await w.sweep(2)
  await w.leaves()
})

it('deletes no further member once a survivor is labelled keep', async () => {
  const w = await azureEngine()
  const one = await orphan(w)
  w.inject(({ method }) => void (method === 'DELETE' && (one.disk.tags.keep = 'true')))
  await w.sweep(6)
  expect([w.deletes(), w.leftovers().length]).toEqual([[one.name], 3])
})

it('reports a copy with the same tags and never deletes it', async () => {
  const w = await azureEngine()
  const one = await orphan(w)
  const copy = w.launch({ ...one.vm.tags }).name
  await w.sweep(3)
  await w.leaves([copy])
  await w.sweep(3)
  expect([w.deletes(), JSON.stringify(await w.findings())]).toEqual([groupOf(one.name), expect.stringContaining(copy)])
})
