/** The watcher's credentials and its rest, on each fake cloud. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { detachedRecord } from '../../src/store/detached.ts'
import { onEachCloud } from './fake-clouds.ts'
import { hourMs, minuteMs, open, slow } from './watcher-world.ts'

/** Creates a machine with four idle hours, and then sleeps for three hours that the uptime does not count. */
const sleepWithoutUptime = async ({ root, warmup, pass }) => {
  const preload = join(root, 'uptime.cjs')
  // The real clock cannot move, so the boot appears earlier until the sleep. The watcher's passes inherit this file.
  writeFileSync(preload, "const os = require('node:os'); const real = os.uptime; os.uptime = () => real() + 3 * 3600")
  const lease = await warmup('--ttl 12h --idle 4h', { env: { NODE_OPTIONS: `--require=${preload}` } })
  writeFileSync(preload, '')
  pass(3 * hourMs)
  return lease
}

onEachCloud((provider) => {
  /** Ends with no further command. */
  const expectDeletionAfter = async (awakeMs, { cloud, stayAwake, ends }) => {
    expect(cloud.machines()).toBe(1)
    stayAwake(awakeMs)
    await ends()
    expect(cloud.machines()).toBe(0)
  }

  it('gets rotated credentials from a heartbeat, and none from a refused create', slow, async () => {
    const world = await open(provider)
    const { cloud, cli, warmup } = world
    const { id } = await warmup()
    expect(await cli(`heartbeat ${id}`, { env: cloud.rotate() })).toMatchObject({ status: 0 })
    const owner = world.owner()
    for (const env of cloud.cannotCreate) expect((await cli('warmup', { env })).status).not.toBe(0)
    expect(world.owner()).toBe(owner)
    await expectDeletionAfter(hourMs, world)
  })

  it('gets the credentials of the next write after a restart without any', slow, async () => {
    const world = await open(provider)
    const { id } = await world.warmup()
    await world.reboot()
    await world.cli('list', { env: world.cloud.noCredentials })
    expect(world.shells()).not.toEqual([])
    expect(await world.cli(`heartbeat ${id}`)).toMatchObject({ status: 0 })
    await expectDeletionAfter(hourMs, world)
  })

  it('has a spare with the credentials of a look that comes before the first tick after a restart without any', slow, async () => {
    const world = await open(provider)
    const { id } = await world.warmup()
    await world.reboot()
    world.pass(hourMs)
    // With this `sleep`, the restarted watcher never ticks.
    writeFileSync(join(world.root, 'sleep'), '#!/bin/sh\nexec tail -f /dev/null\n', { mode: 0o755 })
    await world.cli('list', { env: { ...world.cloud.noCredentials, PATH: `${world.root}:${process.env.PATH}` } })
    await world.cli(`explain ${id}`)
    expect(await world.runsPass()).not.toBe('')
    expect(await world.runsPass('spare')).toBe('')
    await expectDeletionAfter(10 * minuteMs, world)
  })

  it.each(['a sleep', 'a reboot', 'a failure'])('rests after %s and a look, and then deletes', slow, async (cause) => {
    const world = await open(provider)
    const { id } = await world.warmup()
    if (cause === 'a reboot') await world.reboot()
    world.pass(hourMs)
    if (cause === 'a failure') {
      const logIn = world.cloud.expireLogin()
      expect(await world.runsPass()).toContain(id)
      logIn()
    }
    expect((await world.cli(`explain ${id}`)).err).toContain(`"leasehold stop ${id} --retain"`)
    expect(await world.runsPass(cause === 'a failure' ? 'spare' : 'main')).toBe('')
    await expectDeletionAfter(10 * minuteMs, world)
  })

  it('rests after a sleep through the end of the day for results', slow, async () => {
    const world = await open(provider)
    const { id } = await world.warmup()
    detachedRecord(world.claims.privateFiles(id).folder).write({ id: 'job', state: 'unread' })
    world.stayAwake(hourMs)
    expect(await world.runsPass()).toBe('')
    world.pass(25 * hourMs)
    expect(await world.runsPass()).toBe('')
    await expectDeletionAfter(10 * minuteMs, world)
  })

  it('deletes a forgotten machine after a rest that several sleeps interrupted', slow, async () => {
    const world = await open(provider)
    await world.warmup()
    for (let sleeps = 0; sleeps < 4; sleeps++) {
      world.pass(hourMs)
      expect([await world.runsPass(), world.cloud.machines()]).toEqual(['', 1])
      world.stayAwake(minuteMs)
    }
    // Each interruption also counts as one tick of 30 s.
    await expectDeletionAfter(4.5 * minuteMs, world)
  })

  it('deletes at the new expiry if a heartbeat follows a sleep that stopped the uptime', slow, async () => {
    const world = await open(provider)
    const { id } = await sleepWithoutUptime(world)
    expect(await world.cli(`heartbeat ${id}`)).toMatchObject({ status: 0 })
    world.stayAwake(3.5 * hourMs)
    expect(await world.runsPass()).toBe('')
    await expectDeletionAfter(31 * minuteMs, world)
  })
})

it('is late by a sleep that stopped the uptime, if no write replaces it', slow, async () => {
  const world = await open()
  await sleepWithoutUptime(world)
  world.stayAwake(3.5 * hourMs)
  expect([await world.runsPass(), world.cloud.machines()]).toEqual(['', 1])
  world.stayAwake(31 * minuteMs)
  await world.ends()
  expect(world.cloud.machines()).toBe(0)
})
