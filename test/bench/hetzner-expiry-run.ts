/** Expires many Hetzner leases at once in virtual time, from an empty rate bucket, and creates and releases one more meanwhile. Prints the figures as JSON. */
import { setTimeout as sleep } from 'node:timers/promises'
import { callOf, fakeProject } from '../support/hetzner/fake.ts'
import { inVirtualTime, virtual } from './virtual-time.ts'

const [target, count] = [process.argv[2], Number(process.argv[3])]
process.env['HCLOUD_TOKEN'] = 'dummy'

const { admin, countOf, leaseMany, openCloudEngine } = await import('./cloud-world.ts')
const { createLease, releaseLease } = await import('../../src/engine/leases/index.ts')
const { sshKeyPair } = await import('../../src/lib/ssh-key.ts')
const { createHetznerProvider } = await import('../../src/providers/hetzner/index.ts')
const { providerRegistry } = await import('../../src/providers/registry.ts')
const { sweepsOff } = await import('../../src/model/settings/sweep.ts')

const fake = fakeProject()
let requests = {}
const transport = async (url, { method, body }) => {
  await sleep(60)
  const call = callOf(method, url, body)
  const key = `${method} ${call.path.replace(/\d+/, 'ID')}`
  requests[key] = (requests[key] ?? 0) + 1
  const { status, headers, body: answer } = fake.answer(call)
  return { status, ok: status < 300, headers: new Headers(headers), json: async () => answer }
}

const run = async () => {
  let limit: number | null = null
  const options = { callsPerSecond: () => limit, sweepSettings: () => sweepsOff('bench') }
  const engine = await openCloudEngine(target, createHetznerProvider(transport), options)
  await engine.start()
  await leaseMany(engine, count, { provider: 'hetzner', config: { endpoint: 'http://127.0.0.1/v1' }, regions: ['nbg1', 'fsn1'] }, 900)
  const { store } = engine.context
  const [{ first }] = await store.read(({ db }) => db.selectFrom('leases').select(db.fn.min('expires_at').as('first')).execute())
  virtual.stepMs = 500
  await sleep(Number(first) - (await store.now()) - 1000)
  virtual.stepMs = 100
  limit = providerRegistry.find(({ name }) => name === 'hetzner').callsPerSecond
  const start = Date.now()
  Object.assign(fake, { actionMs: 10_000, bucket: { tokens: 0, at: start } })
  requests = {}
  await sleep(count * 1000)
  const sshPublicKey = sshKeyPair(Buffer.alloc(32)).publicKey
  const { lease } = await createLease(engine.context, admin, {
    backend: 'cloud',
    sshPublicKey,
    ttlSeconds: 20_000,
    idleTimeoutSeconds: 20_000,
  })
  while ((await countOf(engine, 'leases', 'provisioning')) > 0) await sleep(1000)
  const createSeconds = Math.round((Date.now() - start) / 1000 - count)
  await releaseLease(engine.context, admin, lease.id, {})
  while ((await countOf(engine, 'instances', 'terminated')) <= count || fake.left().some(Boolean)) {
    if (Date.now() - start > 7_200_000) throw new Error(`${fake.left().join()} resources are left after two hours`)
    await sleep(5000)
  }
  const seconds = Math.round((Date.now() - start) / 1000)
  await engine.stop()
  await store.close()
  return { seconds, createSeconds }
}
process.stdout.write(`${JSON.stringify({ ...(await inVirtualTime(run())), throttled: fake.throttled, requests })}\n`)
