/** Expires many EC2 leases at once in virtual time, under EC2's token buckets. Prints the figures as JSON. */
import { setTimeout as sleep } from 'node:timers/promises'
import { fakeEc2, transportTo } from '../support/aws/fake.ts'
import { isolated } from '../support/aws/moto.ts'
import { inVirtualTime, virtual } from './virtual-time.ts'

const [target, count] = [process.argv[2], Number(process.argv[3])]
Object.assign(process.env, isolated)

const { countOf, leaseMany, openCloudEngine } = await import('./cloud-world.ts')
const { createAwsProvider } = await import('../../src/providers/aws/index.ts')
const { providerRegistry } = await import('../../src/providers/registry.ts')
const { sweepsOff } = await import('../../src/model/settings/sweep.ts')
await Promise.all([import('@aws-sdk/client-ec2'), import('@aws-sdk/client-sts'), import('@aws-sdk/credential-provider-ini')])

const ttlSeconds = 1800
const fake = fakeEc2(['us-east-1'], { shutdownMs: 45_000 })
const run = async () => {
  const { callsPerSecond } = providerRegistry.find(({ name }) => name === 'aws')
  let limit: number | null = null
  const provider = createAwsProvider({ installation: 'bench', transport: transportTo(fake, () => sleep(60)) })
  const engine = await openCloudEngine(target, provider, { callsPerSecond: () => limit, sweepSettings: () => sweepsOff('bench') })
  await engine.start()
  const config = { region: 'us-east-1', endpoint: 'http://127.0.0.1', securityGroups: ['sg-00000001'] }
  await leaseMany(engine, count, { provider: 'aws', config, regions: [config.region] }, ttlSeconds)
  const { store } = engine.context
  const [{ first }] = await store.read(({ db }) => db.selectFrom('leases').select(db.fn.min('expires_at').as('first')).execute())
  virtual.stepMs = 500
  await sleep(Number(first) - (await store.now()) - 1000)
  virtual.stepMs = 20
  limit = callsPerSecond
  fake.throttles = true
  fake.requests.clear()
  const start = Date.now()
  while ((await countOf(engine, 'instances', 'terminated')) < count || fake.left() > 0) {
    if (Date.now() - start > 7_200_000) throw new Error(`${fake.left()} resources are left after two hours`)
    await sleep(1000)
  }
  const seconds = Math.round((Date.now() - start) / 1000)
  await engine.stop()
  await store.close()
  return seconds
}
const seconds = await inVirtualTime(run())
process.stdout.write(`${JSON.stringify({ seconds, throttled: fake.throttled, requests: Object.fromEntries(fake.requests) })}\n`)
