/** Real coordinators, killed with SIGKILL, against the fake. The official management SDKs judge what is left. */
import { ComputeManagementClient } from '@azure/arm-compute'
import { NetworkManagementClient } from '@azure/arm-network'
import { readFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { subscription } from '../support/azure/fake.ts'
import { dummyToken, groupOf, startAzure } from '../support/azure/server.ts'
import { crashSize, createUnderCrashes } from '../support/cloud-kill.ts'

const { creates, title, timeout } = crashSize('azure')

it(title, { timeout }, async () => {
  const azure = await startAzure({ tls: true })
  onTestFinished(azure.stop)
  // Tagging the disk is one more step to crash in.
  azure.fake.disksInheritTags = false
  const { machines } = await createUnderCrashes({
    provider: 'azure',
    env: { ...azure.env, LEASEHOLD_AZURE_CALLS_PER_SECOND: 'any' },
    config: { ...azure.settings, onMissingMember: 'continue', visibilitySeconds: 2, createDeadlineSeconds: 60 },
    arm: ({ launched, loses }) =>
      azure.inject(async ({ line }, forward) => {
        if (!/^(PUT|PATCH) .*\/lh-/.test(line)) return undefined
        const answer = forward()
        if (line.includes('/virtualMachines/') && answer.status === 201) await launched()
        return loses() ? 'drop' : answer
      }),
  })
  azure.fake.pageSize = 4
  const options = { endpoint: azure.tlsUrl, tlsOptions: { ca: readFileSync(azure.cert, 'utf8') } }
  const compute = new ComputeManagementClient({ getToken: dummyToken }, subscription, options)
  const network = new NetworkManagementClient({ getToken: dummyToken }, subscription, options)
  const group = 'leasehold-leases'
  const seen = async () => {
    const listings = [
      compute.virtualMachines.list(group),
      network.networkInterfaces.list(group),
      network.publicIPAddresses.list(group),
      compute.disks.listByResourceGroup(group),
    ]
    return (await Promise.all(listings.map((one) => Array.fromAsync(one))))
      .flat()
      .map(({ name }) => name)
      .toSorted()
  }
  expect(await seen()).toEqual(machines.flatMap(groupOf).toSorted())
  expect([...azure.fake.launches.values()].map(({ count }) => count)).toEqual(Array(creates).fill(1))

  // The SDKs also accept the fake's errors and long-running operations.
  const [vm, nic, ip, disk] = groupOf(machines[0])
  const fast = { updateIntervalInMs: 1 }
  await expect(network.networkInterfaces.delete(group, nic, fast)).rejects.toThrow(/NicInUse/)
  await compute.virtualMachines.delete(group, vm, fast)
  await network.networkInterfaces.delete(group, nic, fast)
  await network.publicIPAddresses.delete(group, ip, fast)
  await compute.disks.delete(group, disk, fast)
  expect(await seen()).toEqual(machines.slice(1).flatMap(groupOf).toSorted())
})
