/** Plays each cell of the manual's table "What stops which deletion". */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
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

const page = readFileSync(join(import.meta.dirname, '../../docs/concepts/keeping.md'), 'utf8')
const [header, , ...rows] = /## What stops which deletion\n[^|]*((?:\|.*\n)+)/
  .exec(page)[1]
  .trim()
  .split('\n')
  .map((line) => line.split(/ *\| */).slice(1, -1))

/** By a word in the table's first column. */
const ways = {
  '--keep': { keep: true },
  '--retain': { command: 'stop ID --retain', box: 'retained' },
  'A hold': { command: 'hold add ID --reason wanted' },
  'A freeze': { command: 'freeze --reason wanted' },
  DoNotDelete: { labels: { DoNotDelete: 'true' } },
  autoShutdown: { labels: { autoShutdown: 'false' } },
  protection: { protection: 'on' },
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
  const tags = Object.entries(guardTags({ ...cloud.get(cloudID).tags, expires_at: '1' }, 1_000_000))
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
  'Direct: `cleanup`': direct(async (world, lease) => {
    world.cloud.addTags(lease.cloudID, { expires_at: '1' })
    await world.run('cleanup')
  }),
  'Direct: the guard': direct(() => {}, survivesGuard),
}

it('has a row for each way and a column for each deleter', () => {
  expect([rows.length, header.slice(1)]).toEqual([Object.keys(ways).length, Object.keys(deleters)])
})

it.each(rows.flatMap(([name, ...cells]) => cells.map((cell, index) => [name, header[index + 1], cell])))(
  '%s against %s: %s',
  async (name, deleter, cell) => {
    const way = ways[Object.keys(ways).find((word) => name.includes(word))]
    expect(await deleters[deleter](way)).toBe(cell !== 'No')
  },
)
