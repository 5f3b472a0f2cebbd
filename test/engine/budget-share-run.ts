/** Releases one Azure VM in virtual time at 4 requests a second, behind a number of creates. Prints the figures as JSON. */
import { subscribe } from 'node:diagnostics_channel'
import { setTimeout as sleep } from 'node:timers/promises'
import { subscription } from '../support/azure/fake.ts'
import { dummyToken, startAzure } from '../support/azure/server.ts'
import { inVirtualTime, virtual } from '../bench/virtual-time.ts'

const { admin, countOf, leaseMany, openCloudEngine } = await import('../bench/cloud-world.ts')
const { createLease, releaseLease } = await import('../../src/engine/leases/index.ts')
const { sshKeyPair } = await import('../../src/lib/ssh-key.ts')
const { sweepsOff } = await import('../../src/model/settings/sweep.ts')
const { createAzureProvider } = await import('../../src/providers/azure/index.ts')
await import('@azure-rest/core-client')

// Seeds the jitter of waits.
let seed = 1
Math.random = () => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647

const azure = await startAzure()
azure.fake.groups.add('leasehold-leases')
let onTheWire = 0
subscribe('http.client.request.start', () => onTheWire++)
subscribe('http.client.response.finish', () => onTheWire--)
virtual.isBusy = () => onTheWire > 0
azure.inject(async () => {
  onTheWire--
  await sleep(100)
  onTheWire++
})

const run = async () => {
  let limit: number | null = null
  const options = { callsPerSecond: () => limit, sweepSettings: () => sweepsOff('test') }
  const engine = await openCloudEngine(process.argv[2], createAzureProvider(dummyToken), options)
  const { context } = engine
  await engine.start()
  await leaseMany(engine, 2, { provider: 'azure', config: { subscription, ...azure.settings }, regions: ['eastus'] }, 3600)
  const [first, second] = await context.store.read(({ db }) => db.selectFrom('leases').select('id').execute())
  const firstDeleteMs = async ({ id }) => {
    const [start, before] = [Date.now(), azure.deletes().length]
    await releaseLease(context, admin, id, {})
    while (azure.deletes().length === before) await sleep(20)
    return Date.now() - start
  }
  limit = 4
  const aloneMs = await firstDeleteMs(first)
  while ((await countOf(engine, 'instances', 'terminated')) === 0) await sleep(1000)
  await sleep(10_000)
  const lease = { backend: 'cloud', sshPublicKey: sshKeyPair(Buffer.alloc(32)).publicKey }
  await Promise.all(Array.from({ length: 30 }, () => createLease(context, admin, lease)))
  await sleep(5000)
  const behindMs = await firstDeleteMs(second)
  return { aloneMs, behindMs, stillCreating: await countOf(engine, 'leases', 'provisioning') }
}
process.stdout.write(`${JSON.stringify(await inVirtualTime(run()))}\n`, () => process.exit())
