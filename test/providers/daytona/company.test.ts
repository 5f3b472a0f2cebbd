/** Proxies, required labels, ephemeral sandboxes and revoked tokens. */
import { expect, it, onTestFinished } from 'vitest'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { accessTo } from '../../../src/engine/leases/index.ts'
import { context, createRequest } from '../../../src/plugin/conformance/request.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { root } from '../../support/engine.ts'
import { useForwardProxy } from '../../support/forward-proxy.ts'
import { daytonaWorld } from './support.ts'

const open = async (settings = {}) => {
  const world = await daytonaWorld(settings)
  onTestFinished(world.daytona.stop)
  const { provider, config } = world
  return { ...world, create: (changes = {}) => provider.create(createRequest(provider, config, changes), context()) }
}

it('creates and deletes a sandbox through a proxy, with the tags', async () => {
  const [{ daytona, provider }, proxy] = [await open(), await useForwardProxy()]
  const e = await cloudEngine(provider, 'dt', { endpoint: proxy.named(daytona.endpoint), tags: 'Cost Center=42', ownerTag: false })
  const lease = await e.lease()
  expect([...daytona.sandboxes.values()].map(({ labels }) => [labels['Cost Center'], labels.owner])).toEqual([['42', undefined]])
  await e.release(lease.id)
  expect([daytona.sandboxes.size, proxy.tunnels.length > 0]).toEqual([0, true])
})

it.each([
  [{ choice: { type: 'daytona-gpu' } }, [-1, 0]],
  [{ location: 'eu' }, [-1, 0]],
  [{}, [-1]],
])('makes a sandbox ephemeral only where Daytona requires it: %j', async (changes, intervals) => {
  const { daytona, create } = await open({ regions: 'us,eu' })
  daytona.ephemeralRegion = 'eu'
  expect(await create(changes)).toMatchObject({ kind: 'created' })
  expect(daytona.requests.filter(({ method }) => method === 'POST').map(({ body }) => body.autoDeleteInterval)).toEqual(intervals)
})

it('tries the next region after one without a quota', async () => {
  const { daytona, provider, config, create } = await open({ regions: 'us,eu' })
  daytona.regionWithoutQuota = 'us'
  expect(await create()).toMatchObject({ code: 'quota', message: expect.stringMatching(/^Region us is not available/) })
  await (await cloudEngine(provider, 'dt', config)).lease()
  expect([...daytona.sandboxes.values()].map(({ target }) => target)).toEqual(['eu'])
})

it('does not build a broken image again', async () => {
  const { daytona, provider, config } = await open()
  daytona.onCreate = (sandbox) => daytona.change(sandbox, { state: 'build_failed', errorReason: 'manifest unknown' })
  const lease = await (await cloudEngine(provider, 'dt', config)).lease()
  expect([lease.failureCode, daytona.created, JSON.stringify(lease)]).toEqual([
    'image_pull_failed',
    1,
    expect.stringContaining('manifest unknown'),
  ])
})

it('replaces a revoked token when the holder asks, and keeps it otherwise', async () => {
  const { daytona, provider, config } = await open()
  const e = await cloudEngine(provider, 'dt', config)
  const { id } = await e.lease()
  const token = async (...how) => (await accessTo(e.engine.context, root, id, ...how)).access.token
  const first = await token()
  daytona.tokens.clear()
  expect(await token(true)).toBe(first)
  expect([await token(false, true)]).toEqual([...daytona.tokens.values()])
  expect(daytona.requests.filter(({ answer }) => answer.status === 403)).toEqual([])
})

it.each([true, false])('warns of a sandbox without a deadline, and promises no backstop: %s', async (lacksDeadline) => {
  const { daytona, provider, config } = await open()
  if (lacksDeadline) daytona.onCreate = (sandbox) => daytona.change(sandbox, { autoDestroyAt: undefined })
  const e = await cloudEngine(provider, 'dt', config)
  const { id, warning } = await e.lease()
  const { forecast } = await explainKey(e.engine.context, root, id, new AbortController().signal)
  expect(warning).toEqual(lacksDeadline ? expect.stringContaining('no deadline') : undefined)
  expect(forecast.ends.some(({ by }) => by === 'backstop')).toBe(!lacksDeadline)
})
