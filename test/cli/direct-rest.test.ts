/** The watcher's rest. The tests move the data folder's clock, and run the passes themselves. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { bootedAt, watcherOf } from '../../src/leasing/direct/watcher.ts'
import { detachedRecord } from '../../src/store/detached.ts'
import { cleaningEnds } from '../support/leftovers.ts'
import { watcherFolder } from '../support/watcher.ts'
import { directWorld } from './direct-world.ts'
import { skipDirectWaits } from './in-process.ts'

const minutes = (count) => count * 60_000

const forgotten = async () => {
  const world = directWorld()
  skipDirectWaits()
  const lease = await world.warmup('--idle 30m')
  const watcher = watcherOf(world.data, 'simulated')
  onTestFinished(() => watcher.retire())
  // This shell runs no pass of its own.
  watcher.start({ launcher: '/dev/null', words: [], environment: { PATH: join(world.data, 'bin') + ':/usr/bin:/bin' } })
  mkdirSync(join(world.data, 'bin'))
  writeFileSync(join(world.data, 'bin/leasehold'), '', { mode: 0o755 })
  const passAfter = (count) => {
    world.pass(minutes(count))
    return world.run(`cleanup --watch simulated,${bootedAt()}`)
  }
  const stayAwake = async (count) => {
    for (let left = count; left > 0; left -= 1.5) await passAfter(Math.min(1.5, left))
  }
  return { ...world, lease, passAfter, stayAwake, exists: () => world.machines().includes(lease.cloudID) }
}

it.each([
  [31, false],
  [33, true],
])('a pass %i minutes after the create of a machine with 30 idle minutes leaves it: %s', async (count, exists) => {
  const world = await forgotten()
  await world.passAfter(count)
  expect(world.exists()).toBe(exists)
})

it('rests for ten minutes awake, which neither a sleep nor a command restarts', async () => {
  const world = await forgotten()
  await world.passAfter(600)
  for (let sleeps = 0; sleeps < 3; sleeps++) {
    await world.stayAwake(2.5)
    world.pass(minutes(600))
    expect((await world.run('list')).err).toContain(`To keep a machine, run "leasehold stop ${world.lease.id} --retain"`)
    await world.passAfter(0)
  }
  expect(world.exists()).toBe(true)
  await world.stayAwake(1.5)
  expect(world.exists()).toBe(false)
})

it('ends a machine on a computer that only wakes for one pass at a time', async () => {
  const world = await forgotten()
  for (let wakes = 0; wakes < 21; wakes++) await world.passAfter(60)
  expect(world.exists()).toBe(false)
})

it('starts with the command that finds the watcher late, whose advice keeps the machine', async () => {
  const world = await forgotten()
  world.pass(minutes(600))
  const { err, out } = await world.run(`explain ${world.lease.id} --json`)
  const [, end, advice] = /After (\S+) it deletes lh_.*run "leasehold (.*)"/.exec(err)
  expect(JSON.parse(out).forecast.ends).toContainEqual(expect.objectContaining({ condition: 'watcher-lives', earliest: end }))
  await world.stayAwake(9)
  expect(await world.run(advice)).toMatchObject({ status: 0 })
  await world.stayAwake(3)
  expect(world.exists()).toBe(true)
})

it('also follows a sleep through the end of the day for results', async () => {
  const world = await forgotten()
  const { folder } = world.claims.privateFiles(world.lease.id)
  mkdirSync(folder, { recursive: true })
  detachedRecord(folder).write({ id: 'job', state: 'unread' })
  await world.passAfter(60)
  await world.passAfter(25 * 60)
  expect(world.exists()).toBe(true)
  await world.stayAwake(10.5)
  expect(world.exists()).toBe(false)
})

it('is saved for the pass that can read the machine, so a failing watcher keeps its back-off', async () => {
  const world = await forgotten()
  world.fault('get', 'error-before')
  for (const count of [30.5, 15, 15]) expect(await world.passAfter(count)).toMatchObject({ status: 1 })
  world.cloud.clearFaults()
  await world.passAfter(15)
  expect(world.exists()).toBe(true)
  await world.stayAwake(10.5)
  expect(world.exists()).toBe(false)
})

it('does not hide that the watcher cannot read the account, because its spare waits for that', async () => {
  const world = await forgotten()
  await world.passAfter(600)
  world.fault('get', 'error-before')
  for (const count of [0.5, 15]) expect(await world.passAfter(count)).toMatchObject({ status: 1 })
  world.cloud.clearFaults()
  await world.stayAwake(9)
  expect(world.exists()).toBe(true)
  await world.stayAwake(3)
  expect(world.exists()).toBe(false)
})

it('does not follow a punctual pass that left a machine with a keep label', async () => {
  const world = await forgotten()
  world.cloud.addTags(world.lease.cloudID, { DoNotDelete: 'true' })
  await world.passAfter(31)
  world.pass(minutes(10))
  expect((await world.run('list')).err).not.toContain('To keep a machine')
})

it.each([
  ['warmup --provider simulated', true],
  ['cleanup', false],
  ['cleanup --overdue', false],
])('"%s" obeys it: %s', async (line, obeys) => {
  const world = await forgotten()
  await world.passAfter(600)
  await world.run(line)
  await cleaningEnds(world.data)
  expect(world.exists()).toBe(obeys)
})

it.each([
  [5, true],
  [-600, false],
])('takes over a rest of version 0.10 that ends in %i minutes', async (count, exists) => {
  const world = await forgotten()
  const folder = watcherFolder(world.data, 'simulated')
  rmSync(join(folder, 'passed-at'))
  writeFileSync(join(folder, 'rests-until'), `${Date.now() + minutes(31 + count)}\n`)
  await world.passAfter(31)
  expect(world.exists()).toBe(exists)
  await world.stayAwake(6)
  expect(world.exists()).toBe(false)
})
