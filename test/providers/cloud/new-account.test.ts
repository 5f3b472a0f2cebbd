/** Each fake as a new account: how many machines of the backend's first default type fit, and how the next is refused. */
import { expect, it, onTestFinished } from 'vitest'
import { context, createRequest, created } from '../../../src/plugin/conformance/request.ts'
import { withAws } from '../../support/aws/suite.ts'
import { awsWorld } from '../aws/support.ts'
import { azureWorld } from '../azure/support.ts'
import { daytonaWorld } from '../daytona/support.ts'
import { testWorld as gcpWorld } from '../gcp/support.ts'
import { hetznerWorld } from '../hetzner/support.ts'

/** @returns the resources that fitted */
const expectRoomFor = async (count, words, cloud, { provider, config }) => {
  cloud.useNewAccount()
  const create = () => provider.create(createRequest(provider, config), context())
  const resources = []
  while (resources.length < count) resources.push(created(await create()))
  expect(JSON.stringify(await create())).toMatch(words)
  expect(cloud.peakMachines()).toBe(count)
  return resources
}

it('has 4 vCPUs and 3 addresses on Azure', async () => {
  const w = await azureWorld()
  await expectRoomFor(2, /standardDSv5Family Cores quota.*Current Limit: 4, Current Usage: 4/, w, w)
  await expect(w.make()).rejects.toThrow('Cannot create more than 3 public IP addresses')
})

it('has 8 vCPUs on GCP, which a stopped instance releases', async () => {
  const w = await gcpWorld()
  const [first] = await expectRoomFor(4, /Quota 'CPUS' exceeded. +Limit: 8.0 in region us-central1/, w.gcp, w)
  w.gcp.instances.get(first.immutableId).status = 'TERMINATED'
  await w.make()
  expect(w.gcp.peakMachines()).toBe(5)
})

it('has 5 servers on Hetzner', async () => {
  const w = await hetznerWorld()
  await expectRoomFor(5, /limit exceeded/, w, w)
})

it('has 10 vCPUs on Daytona', async () => {
  const w = await daytonaWorld()
  onTestFinished(w.daytona.stop)
  await expectRoomFor(10, /Total CPU limit exceeded. Maximum allowed: 10/, w.daytona, w)
})

withAws('a new AWS account', () => {
  it('has 5 vCPUs for on-demand instances, which a terminated one releases, and 5 more for spot', async () => {
    const w = await awsWorld()
    onTestFinished(w.dispose)
    const [first] = await expectRoomFor(2, /VcpuLimitExceeded.*limit of 5/, w.proxy, w)
    await w.ec2.terminateInstances({ InstanceIds: [first.nativeId] })
    await w.make()
    expect(w.proxy.peakMachines()).toBe(2)
    const spot = { config: { ...w.config, spot: true } }
    await w.make(spot)
    await w.make(spot)
    await expect(w.make(spot)).rejects.toThrow('MaxSpotInstanceCountExceeded')
  })
})
