/** Crosses each way to keep a box with each deleter and timer, in both modes. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { guardScript } from '../../src/guard/script.ts'
import { decideEnd } from '../../src/model/lease/end-of-use.ts'
import { timedGuardScript } from '../../src/providers/cloud/guest-script.ts'
import { guardTags } from '../../src/providers/cloud/guest-tags.ts'
import { directWorld } from '../cli/direct-world.ts'
import { cliOn } from './cli.ts'
import { simulated } from './clouds.ts'
import { short } from './support.ts'

const ways = {
  '--keep': { keep: true },
  '--retain': { command: 'stop ID --retain', box: 'retained' },
  'a hold': { command: 'hold add ID --reason wanted' },
  'a freeze': { command: 'freeze --reason wanted' },
  DoNotDelete: { labels: { DoNotDelete: 'true' } },
  'a similar label': { labels: { autoShutdown: 'false' } },
  protection: { protection: 'on' },
  nothing: {},
}

const apply = async ({ command, labels = {}, protection = 'off' }, { cloud, run }, { id, cloudID }) => {
  cloud.addTags(cloudID, labels)
  cloud.setProtection(cloudID, protection)
  if (command) expect(await run(command.replace('ID', id))).toMatchObject({ status: 0 })
}

const runReleases = ({ keep, box = 'usable' }) =>
  decideEnd({ isOwn: true, box, command: 'succeeded', results: 'saved', keep: keep ? 'always' : 'never', isCi: false }).action === 'release'

const brokered = (clocks, act) => async (way) => {
  const e = await simulated()
  const lease = await e.lease({ ...clocks, keep: way.keep ?? false })
  await apply(way, { cloud: e.cloud, ...(await cliOn(e)) }, lease)
  await act(e, lease, way)
  return e.exists(lease.cloudID)
}

const weekMs = 7 * 86_400_000
const isListed = (world, { cloudID }) => world.machines().includes(cloudID)

const direct =
  (act, survives = isListed) =>
  async (way) => {
    const world = directWorld()
    const lease = await world.warmup(way.keep ? '--keep' : '')
    await apply(way, world, lease)
    await act(world, lease, way)
    return survives(world, lease)
  }

const survivesGuard = ({ cloud, data }, { cloudID }) => {
  const folder = join(data, 'guest')
  const tags = Object.entries(guardTags(cloud.get(cloudID).tags, Date.now() + weekMs))
  const guest = timedGuardScript(guardScript, 'simulated')
  const files = { guest, tags: tags.map((tag) => tag.join('=')).join('\n'), 'read-tags': 'cat tags', 'self-delete': 'touch ended' }
  mkdirSync(folder)
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  spawnSync('sh', [join(folder, 'guest')], { cwd: folder, env: { PATH: process.env.PATH, STATE_DIRECTORY: folder } })
  return !existsSync(join(folder, 'ended'))
}

/** Each returns whether the machine survives. */
const deleters = {
  "A run's end": brokered({}, async (e, lease, way) => {
    if (runReleases(way)) await (await cliOn(e)).run(`stop ${lease.id} --no-wait`)
    await e.pass(2)
  }),
  Expiry: brokered(short, (e) => e.pass(12, 6)),
  'A sweep': brokered({}, async (e, lease, way) => {
    if (way.box !== 'retained') await e.abandon(lease)
    await e.sweep(3)
  }),
  'The backstop': brokered(short, async (e) => {
    e.cloud.addFault({ operation: 'delete', effect: 'error-before', count: null, lengthMs: null, page: null, location: null, kind: null })
    await e.pass(20, 2)
  }),
  "Direct: a run's end": direct(async (world, lease, way) => runReleases(way) && world.run(`stop ${lease.id}`)),
  'Direct: `cleanup`': direct(async (world) => {
    world.pass(weekMs)
    await world.run('cleanup')
  }),
  "Direct: another computer's `cleanup`": direct(async (world) => {
    const other = await world.otherComputer()
    other.pass(weekMs)
    await other.run('cleanup --provider simulated --adopt-expired')
  }),
  'Direct: a heartbeat after the TTL': direct(async (world, lease) => {
    await world.run(`heartbeat ${lease.id} --idle 24h`)
    world.sql('update leases set ttl_seconds = 1, created_at = created_at - 60000')
    await world.run(`heartbeat ${lease.id}`)
  }),
  'Direct: the guard': direct(() => {}, survivesGuard),
}

const all = Object.keys(deleters)
const inDirectMode = all.filter((name) => name.startsWith('Direct'))
const stopped = {
  '--keep': ["A run's end", 'A sweep', ...inDirectMode],
  '--retain': all,
  'a hold': all,
  'a freeze': all,
  DoNotDelete: all,
  'a similar label': ['A sweep', "Direct: another computer's `cleanup`"],
  protection: all.filter((name) => name !== 'Direct: the guard'),
  nothing: [],
}

it.each(Object.keys(ways).flatMap((way) => all.map((deleter) => [way, deleter, stopped[way].includes(deleter)])))(
  '%s against %s: the machine survives: %s',
  async (way, deleter, survives) => {
    expect(await deleters[deleter](ways[way])).toBe(survives)
  },
)
