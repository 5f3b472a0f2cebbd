/** A sweep in `delete` mode on the fakes of GCP, Hetzner and Daytona. Azure and Kubernetes have suites of their own. */
import { randomBytes } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { deregister } from '../../simulation/cases/support.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { daytonaWorld } from '../daytona/support.ts'
import { testWorld } from '../gcp/support.ts'
import { hetznerWorld } from '../hetzner/support.ts'

/** Each returns its world and the fake's machines. */
const clouds = {
  async gcp() {
    const world = await testWorld()
    return { ...world, machines: () => [...world.gcp.instances.values()] }
  },
  async hetzner() {
    const world = await hetznerWorld()
    return { ...world, machines: () => [...world.fake.servers.values()] }
  },
  async daytona() {
    const world = await daytonaWorld()
    onTestFinished(() => world.daytona.stop())
    return { ...world, machines: () => [...world.daytona.sandboxes.values()].filter(({ state }) => state !== 'destroyed') }
  },
}

it.each(Object.keys(clouds))('on %s, deletes an orphan, but not one labelled keep or a leased machine', async (name) => {
  const { provider, config, machines } = await clouds[name]()
  const input = provider.ssh ? { sshPublicKey: sshKeyPair(randomBytes(32)).publicKey } : {}
  const engine = await cloudEngine(provider, name, config, { input, pauseMs: 20 })
  const [orphan, kept, leased] = [await engine.lease(), await engine.lease(), await engine.lease()]
  for (const lease of [orphan, kept]) await deregister(engine.store, lease)
  machines().find(({ labels }) => labels.leasehold_ref === kept.ref).labels.keep = 'true'
  await engine.sweep(3)
  await engine.eventually('the orphan is deleted', () => machines().length === 2)
  await engine.sweep(2)
  expect(machines().map(({ labels }) => labels.leasehold_ref)).toEqual([kept.ref, leased.ref])
})

it.each(Object.keys(clouds))('on %s, a new database names the machines of a lost one, and deletes none', async (name) => {
  const { provider, config, machines, daytona } = await clouds[name]()
  const input = provider.ssh ? { sshPublicKey: sshKeyPair(randomBytes(32)).publicKey } : {}
  const lost = await cloudEngine(provider, name, config, { input, pauseMs: 20 })
  const leases = [await lost.lease(), await lost.lease(), await lost.lease()]
  const [, bare, unrelated] = leases.map(({ ref }) => machines().find(({ labels }) => labels.leasehold_ref === ref).labels)
  for (const labels of [bare, unrelated]) delete labels.leasehold_ref
  unrelated.leasehold = 'coordinator'
  for (const one of machines()) daytona?.change(one, {})
  const { untracked } = await (await cloudEngine(provider, name, config)).sweep(3)
  const named = untracked.resources.map(({ target, why }) => [target.split('/').at(-1), why])
  expect(Object.fromEntries(named)).toMatchObject({ [leases[0].cloudID]: 'other-installation', [leases[1].cloudID]: 'no-ref' })
  expect([named.some(([id]) => id === leases[2].cloudID), untracked.error, machines().length]).toEqual([false, null, 3])
})
