/** What `run` says of a lease whose expiry, as the run last saw it, has passed during the command. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startGateway } from '../support/gateway.ts'
import { until } from '../support/until.ts'
import { openComputer, slow } from './world.ts'

it.each([
  ['was extended', { by: '2h' }, /^leasehold: reusing lease .*\n$/],
  ['was extended too little', { by: '1m' }, /has expired/],
  ['cannot be read', { by: '2h', isDenied: true }, /denied by the gateway[^]*was due to expire/],
])('reports a lease that %s', slow, async (_, { by, isDenied }, said) => {
  const { root, coordinator, ok } = await openComputer('coordinator', { provider: 'process' })
  const [began, go] = [join(root, 'a/began'), join(root, 'a/go')]
  const denial = { status: 403, body: { error: 'forbidden', message: 'denied by the gateway' } }
  const { url } = await startGateway(coordinator.url, ({ method }) => (isDenied && method === 'GET' && existsSync(go) ? denial : null))
  const variables = { LEASEHOLD_URL: url, LEASEHOLD_TOKEN: coordinator.token() }
  await ok('warmup --slug one --ttl 1h --idle 5h', 'a', variables)
  onTestFinished(async () => {
    vi.useRealTimers()
    await ok('stop one')
  })
  const running = ok('run --id one -- touch began; until [ -e go ]; do sleep 0.05; done', 'a', variables)
  await until(() => existsSync(began), 'the command has begun')
  await ok(`extend one --by ${by}`)
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 90 * 60_000 })
  writeFileSync(go, '')
  expect((await running).err).toMatch(said)
})
