/** `cleanup --adopt-expired` on a machine that has never seen the boxes. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { directWorld } from './direct-world.ts'

const adopt = '--provider simulated --adopt-expired'
const forget = (world) => {
  for (const folder of [join(world.data, 'direct'), world.claims.folder]) rmSync(folder, { recursive: true })
}

it('warns without the flag, changes nothing in a dry run, and then deletes with a receipt', async () => {
  const world = directWorld()
  const lease = await world.expired('--slug ci')
  forget(world)
  const twin = await world.expired('--slug ci')
  world.cloud.addTags(twin.cloudID, { delete_after: '2001-01-01' })
  forget(world)
  expect((await world.run('cleanup --adopt-expired')).err).toContain('name a cloud with --provider')
  const plain = await world.run('cleanup --provider simulated')
  expect(plain).toMatchObject({ status: 0, err: expect.stringMatching(/2 expired boxes have no claim.*--adopt-expired/) })
  expect(await world.cleanup(`${adopt} --dry-run`)).toMatchObject({ status: 0, reasons: ['expired', 'expired'] })
  expect([world.machines(), world.claims.ids()]).toEqual([[lease.cloudID, twin.cloudID], []])
  const deleted = { action: 'delete', outcome: 'gone', adopted: true }
  expect(await world.cleanup(adopt)).toMatchObject({ status: 0, decisions: [deleted, deleted] })
  expect([world.cloud.all(), world.claims.ids()]).toEqual([[], []])
  expect(await world.json(`receipt ${lease.id}`)).toMatchObject({ removals: [{ open: [], missing: [] }] })
})

it("leaves live, kept, protected and held boxes, clones and a coordinator's box untouched", async () => {
  const world = directWorld()
  const tagged = async (tags) => {
    const lease = await world.expired()
    world.cloud.addTags(lease.cloudID, tags)
    return lease
  }
  await world.warmup()
  await world.expired('--keep')
  await tagged({ DoNotDelete: 'yes' })
  await tagged({ delete_after: '2999-01-01' })
  await tagged({ state: 'running', expires_at: String(Math.floor(Date.now() / 1000) - 3600) })
  await tagged({ leasehold_door: null, state: 'leased' })
  const [held, cloned, replaced] = [await world.expired(), await world.expired(), await world.expired()]
  world.cloud.copy(cloned.cloudID)
  world.cloud.copy(replaced.cloudID)
  world.cloud.end(replaced.cloudID, {})
  forget(world)
  await world.run(`hold add simulated/${held.location}/${held.cloudID} --reason debugging`)
  const before = world.cloud.all()
  const { status, decisions } = await world.cleanup(adopt)
  const reasonsOf = ({ id }) => [...new Set(decisions.filter(({ leaseID }) => leaseID === id).map(({ reason }) => reason))]
  expect([status, ...[held, cloned, replaced].map(reasonsOf)]).toEqual([1, ['held'], ['adoption_refused'], ['adoption_refused']])
  expect([world.cloud.all(), world.claims.ids()]).toEqual([before, []])
})

it('refuses a lone clone, and adopts nothing from an incomplete listing', async () => {
  const world = directWorld()
  await world.json('backend add simulated --provider simulated --set group=machine')
  const [original, lease] = [await world.expired(), await world.expired()]
  const clone = world.cloud.copy(original.cloudID)
  world.cloud.end(original.cloudID, {})
  forget(world)
  world.fault('list', 'denied', { kind: 'ip' })
  expect(await world.cleanup(adopt)).toMatchObject({ status: 1, reasons: ['adoption_refused', 'adoption_refused'] })
  expect(world.machines()).toEqual([lease.cloudID, clone.id])
  world.cloud.clearFaults()
  const { decisions } = await world.cleanup(adopt)
  expect(decisions.find(({ cloudID }) => cloudID === clone.id).why).toContain('may have been copied')
  expect(world.machines()).toEqual([clone.id])
})

it('deletes the remains of a machine that is gone, but not those with a keep label', async () => {
  const world = directWorld()
  await world.json('backend add simulated --provider simulated --set group=full')
  const [plain, kept] = [await world.expired(), await world.expired()]
  const diskOf = ({ cloudID }) => world.cloud.look(cloudID).neighbours.find(({ kind }) => kind === 'disk').id
  const [plainDisk, keptDisk] = [diskOf(plain), diskOf(kept)]
  world.cloud.addTags(keptDisk, { DoNotDelete: 'true' })
  for (const { id } of world.cloud.all()) world.cloud.addTags(id, { created_at: '1', expires_at: '1' })
  for (const { cloudID } of [plain, kept]) world.cloud.end(cloudID, {})
  forget(world)
  expect(await world.cleanup(adopt)).toMatchObject({ status: 0 })
  const left = world.cloud.all().map(({ id }) => id)
  expect([left.includes(plainDisk), left.includes(keptDisk)]).toEqual([false, true])
})
