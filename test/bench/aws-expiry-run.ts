/** Expires many EC2 leases at once in virtual time, under EC2's token buckets. Prints the figures as JSON. */
import { syncBuiltinESMExports } from 'node:module'
import { mock } from 'node:test'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { fakeEc2, transportTo } from '../support/aws/fake.ts'

const [target, count] = [process.argv[2], Number(process.argv[3])]
const origin = Date.now()
mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: origin })
syncBuiltinESMExports()
performance.now = () => Date.now() - origin

// These modules read the clocks when they load.
const { countOf, leaseMany, openAwsEngine } = await import('./aws-world.ts')
const { providerRegistry } = await import('../../src/providers/registry.ts')
const { sweepsOff } = await import('../../src/model/settings/sweep.ts')
await Promise.all([import('@aws-sdk/client-ec2'), import('@aws-sdk/client-sts'), import('@aws-sdk/credential-provider-ini')])

let stepMs = 20
/** The clock moves only while no callback or file operation is pending. */
const inVirtualTime = async <T>(work: Promise<T>): Promise<T> => {
  let done = false
  const finished = work.finally(() => (done = true))
  for (;;) {
    await turn()
    if (done) return finished
    if (!process.getActiveResourcesInfo().some((kind) => /^(Immediate|FSReq)/.test(kind))) mock.timers.tick(stepMs)
  }
}

const ttlSeconds = 1800
const fake = fakeEc2(['us-east-1'], { shutdownMs: 45_000 })
const run = async () => {
  const { callsPerSecond } = providerRegistry.find(({ name }) => name === 'aws')
  let limit: number | null = null
  const engine = await openAwsEngine(
    target,
    transportTo(fake, () => sleep(60)),
    { callsPerSecond: () => limit, sweepSettings: () => sweepsOff('bench') },
  )
  await engine.start()
  await leaseMany(engine, count, { regions: ['us-east-1'], endpoint: 'http://127.0.0.1' }, ttlSeconds)
  const { store } = engine.context
  const [{ first }] = await store.read(({ db }) => db.selectFrom('leases').select(db.fn.min('expires_at').as('first')).execute())
  stepMs = 500
  await sleep(Number(first) - (await store.now()) - 1000)
  stepMs = 20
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
