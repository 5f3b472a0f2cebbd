/** Holds prune's forecasts to their word: after random changes everyone stops, and the controller runs on, or is down. */
import { expect, it } from 'vitest'
import { addFreeze, addHold } from '../../src/engine/admin/index.ts'
import { defaultLimits } from '../../src/model/sweep/limits.ts'
import { root } from '../support/engine.ts'
import { graceMs, pruneWorld } from '../support/prune-sweeps.ts'
import { playedNode } from '../support/prune-volumes.ts'
import { filesOf } from '../support/prune-world.ts'
import { tier } from '../support/tiers.ts'
import { chanceOf } from './engine/random.ts'

const worlds = Number(process.env['LEASEHOLD_PRUNE_FORECASTS'] ?? (tier === 'release' ? 500 : 2))
const weekMs = 7 * 86_400_000
const names = ['a', 'b', 'c']

/** @param misread a planted defect in each end @param misset one in the wait for volumes @returns the broken promises */
const play = async (seed: number, misread = (end) => end, misset = (ms) => ms): Promise<string[]> => {
  const chance = chanceOf(seed)
  const limits = { ...defaultLimits, sharePercent: chance.of([5, 100]) }
  const stack = JSON.stringify({ services: { app: { image: 'app:1', volumes: ['data:/data'] } }, volumes: { data: {} } })
  const files = Object.assign({}, ...names.map((name) => ({ ...filesOf(name), [`${name}.yml`]: stack })))
  const volumeGraceMs = chance.of([0, weekMs, weekMs])
  const pruning = { limits, prune: chance.chance(85), pruneVolumes: chance.chance(80), volumeGraceMs: misset(volumeGraceMs) }
  const w = await pruneWorld({ apps: names.map((name) => ({ name })), files, pruning })
  const node = playedNode('node1')
  w.fake.local = node.engine
  w.wire.nodes = [node.listed]
  for (const name of names) node.add(`${name}_data`, w.service(`${name}_app`).labels)
  const hasVolume = (name: string): boolean => node.names().includes(`${name}_data`)
  const broken = new Set<string>()
  const lastDeployedAt = new Map<string, number>()
  const pass = async (ms = graceMs): Promise<void> => {
    const [deployed, stored] = [names.filter((name) => w.service(`${name}_app`)), names.filter(hasVolume)]
    await w.pass(1, ms)
    const now = await w.store.now()
    for (const name of deployed) lastDeployedAt.set(name, now)
    for (const name of stored)
      if (!hasVolume(name) && now < lastDeployedAt.get(name) + volumeGraceMs) broken.add(`${name} lost its volume during the wait`)
  }
  let isFrozen = false
  const held = new Set<string>()
  const deeds = {
    declare: () => w.declare(...names.filter(() => chance.chance(40)).map((name) => ({ name }))),
    hold() {
      const [name, durationSeconds] = [chance.of(names), chance.of([null, 400])]
      if (durationSeconds === null) held.add(name)
      return addHold(w.context, root, {
        targetType: 'resource',
        targetID: `swarm/${w.fake.clusterId}/${name}`,
        reason: 'wanted',
        durationSeconds,
      })
    },
    async freeze() {
      await addFreeze(w.context, root, { reason: 'incident' })
      isFrozen = true
    },
    restart: () => w.restart(),
    idle: () => pass().then(() => pass(weekMs * 0.4)),
    approve: async () => (await w.sweep()).plan && w.approve(),
  }
  for (let step = 0, steps = 1 + chance.pick(4); step < steps; step++) {
    await deeds[step === 0 ? 'declare' : chance.weighted({ declare: 2, hold: 4, freeze: 1, approve: 4, restart: 1, idle: 3 })]()
    await pass(chance.of([60_000, graceMs]))
  }
  // An application's change reaches the sweep within its interval.
  await pass()
  const { items } = await w.sweep()
  const promises = names
    .filter((name) => w.service(`${name}_app`))
    .map((name) => {
      const forecast = items.find(({ release }) => release === name)?.forecast
      return {
        name,
        said: forecast?.summary.join(' '),
        end: forecast && misread(forecast.ends[0]),
        wasRunning: w.replicas(`${name}_app`) === 1,
      }
    })
  const isDown = chance.chance(15)
  if (isDown) await w.restart({ prune: false })
  for (let left = 10; left > 0; left--) {
    await pass(graceMs * 0.7)
    const now = await w.store.now()
    for (const { name, said, end, wasRunning } of promises) {
      const replicas = w.replicas(`${name}_app`)
      const hasBegun = replicas === undefined || (wasRunning && replicas === 0 && end?.condition !== 'prune-continues')
      const earliest = end?.earliest ? Date.parse(end.earliest) : Infinity
      if (hasBegun && now < earliest) broken.add(`${name} was pruned early: ${said}`)
      const isPromised =
        !isDown &&
        !(isFrozen && end?.condition === 'prune-continues') &&
        earliest < Infinity &&
        ['still-undeclared', 'prune-continues'].includes(end.condition)
      if (left === 1 && isPromised && replicas !== undefined) broken.add(`${name} is still there: ${said}`)
    }
  }
  const retaining = (await w.sweep()).items.filter(({ stage, release }) => stage === 'retaining' && hasVolume(release))
  for (const { release, forecast } of retaining.toSorted((a, b) => a.nextAt - b.nextAt)) {
    const said = forecast.summary.join(' ')
    const leftMs = Date.parse(misread(forecast.ends[0]).earliest) - (await w.store.now())
    if (leftMs > 0) {
      await pass(leftMs - 1)
      if (!hasVolume(release)) broken.add(`${release} lost its volume early: ${said}`)
      await pass(1)
    }
    const isBlocked = isDown || isFrozen || held.has(release)
    if (hasVolume(release) !== isBlocked) broken.add(`the volume of ${release} ${isBlocked ? 'is gone' : 'remains'}: ${said}`)
  }
  return [...broken]
}

it.each(Array.from({ length: worlds }, (_, at) => at + 1))('every forecast comes true in world %i', { timeout: 120_000 }, async (seed) => {
  expect(await play(seed)).toEqual([])
})

it.runIf(tier === 'release').each([
  ['is a day late', (end) => ({ ...end, earliest: end.earliest && new Date(Date.parse(end.earliest) + 86_400_000).toISOString() })],
  ['ignores what blocks it', (end) => ({ ...end, earliest: end.earliest ?? new Date(0).toISOString() })],
  ['rests on half the wait for volumes', undefined, (ms) => ms / 2],
])('catches a forecast that %s', { timeout: 600_000 }, async (_, misread, misset) => {
  let seed = 1
  while (seed <= 20 && (await play(seed, misread, misset)).length === 0) seed++
  expect(seed).toBeLessThanOrEqual(20)
})
