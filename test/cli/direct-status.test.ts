/** What `status`, `machines` and `cleanup` say about direct cloud machines that may still be billed. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { withNotes } from '../../src/model/direct/auto-cleanup.ts'
import { detachedRecord } from '../../src/store/detached.ts'
import { directWorld } from './direct-world.ts'
import { skipDirectWaits } from './in-process.ts'

const priced = async () => {
  const world = directWorld()
  await world.run('backend add sim --provider simulated --set prices={"default":0.5} --set currency=USD --set visibilitySeconds=0')
  const expire = (lease) => {
    world.cloud.addTags(lease.cloudID, { expires_at: '1' })
    world.sql(`update leases set expires_at = created_at - 60000 where id = '${lease.id}'`)
    return lease
  }
  const queue = async () => (await world.json('status')).review.items
  return { ...world, expire, queue }
}

it('shows machines with their cost without a provider call, and queues an expired one until its advice is followed', async () => {
  const world = await priced()
  for (const flags of ['--slug live', '--slug kept --keep']) await world.warmup(flags)
  const environment = { ...world.environment, LEASEHOLD_AUTO_CLEANUP: 'off' }
  const expired = JSON.parse((await world.run('warmup --provider simulated --slug old --json', { environment })).out)
  expect(await world.queue()).toEqual([])
  world.expire(expired)
  const faults = ['read', 'list'].map((operation) => world.fault(operation, 'error-before'))
  const { out } = await world.run('status')
  expect(world.cloud.faults().map(({ struck }) => struck)).toEqual(faults.map(() => 0))
  world.cloud.clearFaults()
  for (const row of [/^live .* active .*0\.5000 USD$/m, /^kept .* kept .*0\.5000 USD$/m, /^old .* expired .*0\.5000 USD$/m])
    expect(out).toMatch(row)
  expect(out).toMatch(/^needs review +1 finding.*^not counted +boxes that were leased from another data folder.*may be billed/ms)
  expect((await world.run('machines')).out).toMatch(/ old +expired .*0\.5000 USD/m)
  expect((await world.json('status')).direct.machines.map(({ disposition }) => disposition)).toEqual(['review', 'kept', 'in-use'])
  await world.run(/\$ leasehold (.*)$/m.exec(out)[1])
  expect([await world.queue(), world.machines().length]).toEqual([[], 2])
})

it('advises a retention before the cleanup of a machine with results, which then needs no review', async () => {
  const world = await priced()
  const lease = world.expire(await world.warmup())
  const { folder } = world.claims.privateFiles(lease.id)
  mkdirSync(folder, { recursive: true })
  detachedRecord(folder).write({ id: 'job', state: 'unread' })
  const [{ message }] = await world.queue()
  expect(await world.run(/"leasehold (stop .*?--retain)"/.exec(message)[1])).toMatchObject({ status: 0 })
  expect([await world.queue(), world.machines()]).toEqual([[], [lease.cloudID]])
})

it.each([false, true])("queues a killed run's machine at its TTL, and its command keeps only one with results (%s)", async (hasResults) => {
  const world = await priced()
  const lease = await world.warmup('--ttl 1h --idle 10m')
  const { folder } = world.claims.privateFiles(lease.id)
  mkdirSync(folder, { recursive: true })
  if (hasResults) detachedRecord(folder).write({ id: 'job', state: 'unread' })
  const { claim } = world.claims.read(lease.id)
  await world.claims.write(claim, withNotes(claim, { boxState: 'running' }))
  world.cloud.addTags(lease.cloudID, { state: 'running' })
  const queueAfter = (minutes) => {
    world.sql(`update clock set frozen_ms = ${Date.parse(lease.createdAt) + minutes * 60_000}`)
    return world.queue()
  }
  expect(await queueAfter(50)).toEqual([])
  const [{ command }] = await queueAfter(70)
  expect(await world.run(command.replace('leasehold ', ''))).toMatchObject({ status: 0 })
  expect([await world.queue(), world.machines()]).toEqual([[], hasResults ? [lease.cloudID] : []])
})

it('queues a failed deletion, unless it is held', async () => {
  const world = await priced()
  const lease = await world.warmup()
  world.fault('delete', 'denied')
  await world.run(`stop ${lease.id}`)
  expect(await world.queue()).toContainEqual(expect.objectContaining({ code: 'deletion-failed', target: lease.id }))
  await world.run(`hold add ${lease.id} --reason debugging`)
  expect(await world.queue()).not.toContainEqual(expect.objectContaining({ target: lease.id }))
})

it('warns in doctor of the failing creates that status reports, until a create succeeds', async () => {
  const world = await priced()
  world.fault('create', 'denied', { count: 2 })
  for (let round = 0; round < 2; round++) await world.run('warmup --provider simulated')
  expect((await world.run('status')).out).toMatch(/^failing +creates of backend default\/sim.*leasehold doctor/)
  const warning = /^warning +backend health .*permission .* is missing/m
  expect(await world.run('doctor --provider simulated')).toMatchObject({ status: 0, out: expect.stringMatching(warning) })
  expect((await world.run('doctor --provider process')).out).not.toMatch(warning)
  await world.warmup()
  expect((await world.run('doctor --provider simulated')).out).not.toMatch(warning)
})

it('reports the duplicate that a failed create left while listings lagged, and deletes nothing', async () => {
  const world = await priced()
  skipDirectWaits()
  world.fault('create', 'error-after', { count: 1 })
  world.fault('create', 'lag', { count: 1, lengthMs: 3_600_000 })
  await world.run('warmup --provider simulated')
  await world.run('cleanup')
  world.sql('update resources set visible_at = 0', 'simulated.db')
  const before = world.machines()
  expect(await world.cleanup()).toMatchObject({ status: 1, reasons: expect.arrayContaining(['duplicate']) })
  expect((await world.run('doctor --provider simulated')).out).toContain('a failed create left it')
  expect(world.machines()).toEqual(before)
})

it('names a guessed label in --adopt-expired, and obeys sweeps.policyLabels only from an approved file', async () => {
  const world = await priced()
  const [guessed, explicit] = [await world.expired(), await world.expired()]
  world.cloud.addTags(guessed.cloudID, { autoShutdown: 'false' })
  world.cloud.addTags(explicit.cloudID, { autoShutdown: 'false', DoNotDelete: 'true' })
  for (const folder of [join(world.data, 'direct'), world.claims.folder]) rmSync(folder, { recursive: true })
  const adopt = 'cleanup --provider simulated --adopt-expired'
  const { status, err } = await world.run(adopt)
  expect([status, err.match(/its label autoShutdown=false/g).length, world.machines().length]).toEqual([0, 1, 2])
  const file = join(world.elsewhere, 'leasehold.yml')
  writeFileSync(file, 'sweeps: { policyLabels: [autoShutdown=false] }')
  expect(await world.run(adopt, { folder: world.elsewhere })).toMatchObject({ status: 2, err: expect.stringContaining('needs approval') })
  expect([(await world.run(`${adopt} --config ${file}`)).status, world.machines()]).toEqual([0, [explicit.cloudID]])
})

it('gives no all-clear for an empty data folder, and names the backend of an unfinished test', async () => {
  const world = directWorld()
  const { out, err } = await world.run('machines')
  expect(out + err).toMatch(/this list has no running machines.*another data folder/s)
  const folder = join(world.data, 'rehearsals', '0123456789ab')
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'backend'), 'ec2')
  for (const command of ['status', 'machines'])
    expect((await world.run(command)).err).toMatch(/test of backend ec2 .*backend test ec2 --cleanup/)
})

it('needs no review for an expired machine that its watcher deletes', async () => {
  const world = await priced()
  world.expire(await world.warmup())
  expect(await world.json('status')).toMatchObject({ review: { items: [] }, direct: { machines: [{ disposition: 'scheduled' }] } })
  expect(await world.json('machines')).toMatchObject([{ endedBy: expect.stringContaining("its backend's watcher") }])
})

it('prints an expired lease as expired in every command, and keeps its state in JSON', async () => {
  const world = await priced()
  await world.warmup('--slug live')
  world.expire(await world.warmup('--slug old'))
  expect((await world.run('list')).out).toMatch(/ old +expired .* live +active /s)
  expect((await world.run('status old')).out).toMatch(/^state +expired$/m)
  expect((await world.run('status')).out).toMatch(/^leases +1 active, 1 expired$/m)
  expect((await world.run('explain old')).out).toContain('The lease has expired')
  expect((await world.run('explain old --verbose')).out).toMatch(/\(old\) of .* is expired$/m)
  expect((await world.run('explain live --verbose')).out).toMatch(/\(live\) of .* is active$/m)
  expect(await world.json('status old')).toMatchObject({ state: 'active', status: { code: 'expired' } })
})
