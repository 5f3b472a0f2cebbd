/** A watcher and a claim that version 0.10 made, from its sources in git history. On the Hetzner fake. */
import { writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { unpackBefore } from '../chaos/before.ts'
import { executable } from '../support/coordinator.ts'
import { until } from '../support/until.ts'
import { hourMs, minuteMs, open, slow } from '../system/watcher-world.ts'

const leasedByOldVersion = async () => {
  const old = unpackBefore({ commit: '26274281' })
  onTestFinished(() => old.remove())
  const world = await open('hetzner', () => old.program)
  const { id } = await world.warmup()
  const today = (line, options?) => world.box.start([executable, ...line.split(' ')], options).ended
  const upgradeInPlace = () => writeFileSync(old.program, `exec ${executable} "$@"\n`)
  return { ...world, id, today, upgradeInPlace }
}

it('replaces the old watcher at the first write, and deletes the machine of the old claim', slow, async () => {
  const { cloud, id, today, shells, stayAwake, ends, claims } = await leasedByOldVersion()
  const oldShells = shells()
  expect(oldShells).not.toEqual([])
  expect(await today(`heartbeat ${id}`, { env: cloud.rotate() })).toMatchObject({ status: 0, err: '' })
  await until(() => !shells().some((pid) => oldShells.includes(pid)), 'the old watcher exits')
  stayAwake(hourMs)
  await ends()
  expect([cloud.fake.left(), claims.ids()]).toEqual([[0, 0, 0], []])
})

it('rests and deletes in the old shell, if no command follows the upgrade', slow, async () => {
  const { cloud, upgradeInPlace, owner, pass, runsPass, stayAwake, ends, claims } = await leasedByOldVersion()
  const oldOwner = owner()
  upgradeInPlace()
  pass(hourMs)
  expect([await runsPass(), cloud.fake.left(), owner()]).toEqual(['', [1, 1, 1], oldOwner])
  stayAwake(10 * minuteMs)
  await ends()
  expect([cloud.fake.left(), claims.ids()]).toEqual([[0, 0, 0], []])
})
