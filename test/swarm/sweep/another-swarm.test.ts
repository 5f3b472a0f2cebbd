/** The address starts to point to another Swarm in the middle of a removal. */
import { expect, it } from 'vitest'
import { graceMs, pruneWorld } from '../../support/prune-sweeps.ts'
import { toldOf } from '../../support/prune-world.ts'
import { EngineSaysNo } from '../../support/swarm-engine.ts'

it('"not found" from another Swarm verifies no deletion, and the removal finishes on its own Swarm', { timeout: 120_000 }, async () => {
  const w = await pruneWorld()
  const { fake } = w
  const { clusterId } = fake
  w.declare()
  await w.pass(2)
  fake.between = (call) => {
    if (call.startsWith('DELETE /secrets/')) Object.assign(fake, { clusterId: 'another' })
    const [, kind, id] = /^\w+ \/(\w+)s\/([^/]+)$/.exec(call) ?? []
    if (fake.clusterId !== clusterId && id !== undefined) throw new EngineSaysNo(404, `${kind} ${id} not found`)
  }
  await w.pass(1, graceMs)
  expect(fake.clusterId).toBe('another')
  expect(await toldOf(w.store, 'shop')).not.toContain('removal.gone')
  Object.assign(fake, { clusterId, between: null })
  await w.pass(3)
  expect(await toldOf(w.store, 'shop')).toContain('removal.gone')
  expect(fake.objects('secret').map(({ name }) => name)).not.toContain('shop_key')
})
