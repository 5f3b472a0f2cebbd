/** Holds prune's forecasts to their word: after random changes everyone stops, and the controller runs on, or is down. */
import { expect, it } from 'vitest'
import { addFreeze, addHold } from '../../src/engine/admin/index.ts'
import { defaultLimits } from '../../src/model/sweep/limits.ts'
import { root } from '../support/engine.ts'
import { graceMs, pruneWorld } from '../support/prune-sweeps.ts'
import { filesOf } from '../support/prune-world.ts'
import { tier } from '../support/tiers.ts'
import { chanceOf } from './engine/random.ts'

const worlds = Number(process.env['LEASEHOLD_PRUNE_FORECASTS'] ?? (tier === 'release' ? 500 : 2))
const names = ['a', 'b', 'c']

/** @param misread a planted defect in each end @returns the broken promises */
const play = async (seed: number, misread = (end) => end): Promise<string[]> => {
  const chance = chanceOf(seed)
  const limits = { ...defaultLimits, sharePercent: chance.of([5, 100]) }
  const files = Object.assign({}, ...names.map((name) => filesOf(name)))
  const w = await pruneWorld({ apps: names.map((name) => ({ name })), files, pruning: { limits, prune: chance.chance(85) } })
  let isFrozen = false
  const deeds = {
    declare: () => w.declare(...names.filter(() => chance.chance(40)).map((name) => ({ name }))),
    hold() {
      const targetID = `swarm/${w.fake.clusterId}/${chance.of(names)}`
      return addHold(w.context, root, { targetType: 'resource', targetID, reason: 'wanted', durationSeconds: chance.of([null, 400]) })
    },
    async freeze() {
      await addFreeze(w.context, root, { reason: 'incident' })
      isFrozen = true
    },
    approve: async () => (await w.sweep()).plan && w.approve(),
  }
  for (let step = 0, steps = 1 + chance.pick(4); step < steps; step++) {
    await deeds[step === 0 ? 'declare' : chance.weighted({ declare: 2, hold: 4, freeze: 1, approve: 4 })]()
    await w.pass(1, chance.of([60_000, graceMs]))
  }
  // An application's change reaches the sweep within its interval.
  await w.pass()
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
  const broken = new Set<string>()
  const isDown = chance.chance(15)
  if (isDown) await w.restart({ prune: false })
  for (let left = 10; left > 0; left--) {
    await w.pass(1, graceMs * 0.7)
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
  return [...broken]
}

it.each(Array.from({ length: worlds }, (_, at) => at + 1))('every forecast comes true in world %i', { timeout: 120_000 }, async (seed) => {
  expect(await play(seed)).toEqual([])
})

it.runIf(tier === 'release').each([
  ['is a day late', (end) => ({ ...end, earliest: end.earliest && new Date(Date.parse(end.earliest) + 86_400_000).toISOString() })],
  ['ignores what blocks it', (end) => ({ ...end, earliest: end.earliest ?? new Date(0).toISOString() })],
])('catches a forecast that %s', { timeout: 600_000 }, async (_, misread) => {
  let seed = 1
  while (seed <= 20 && (await play(seed, misread)).length === 0) seed++
  expect(seed).toBeLessThanOrEqual(20)
})
