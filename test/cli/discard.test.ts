/** Keeping a direct box at its provider, and `leasehold discard`. */
import { expect, it } from 'vitest'
import { directWorld } from './direct-world.ts'

it('deletes a labelled box that stop and cleanup leave, after a confirmation', async () => {
  const world = directWorld()
  const { id, cloudID } = await world.warmup()
  world.cloud.addTags(cloudID, { DoNotDelete: 'true' })
  const stopped = await world.run(`stop ${id}`)
  expect(stopped.status).not.toBe(0)
  expect(stopped.err).toContain(`are kept (machine ${cloudID}: `)
  expect(stopped.err).toContain(`leasehold discard ${id}`)
  expect(await world.cleanup()).toMatchObject({ status: 0, reasons: ['held'] })
  expect(await world.run(`discard ${id} --yes`)).toMatchObject({ status: 2, err: expect.stringContaining('--reason') })
  expect(await world.run(`discard ${id} --reason copied`)).toMatchObject({ status: 2, err: expect.stringContaining('DoNotDelete') })
  await world.cleanup()
  expect(world.machines()).toEqual([cloudID])
  expect(await world.run(`discard ${id} --reason copied --yes`)).toMatchObject({
    status: 0,
    out: expect.stringMatching(/Run "leasehold stop lh_\w+"/),
  })
  await world.cleanup()
  expect(world.machines()).toEqual([])
})

it('asks about several boxes in one readable sentence', async () => {
  const world = directWorld()
  const boxes = [await world.warmup(), await world.warmup()]
  for (const { id, cloudID } of boxes) {
    world.cloud.addTags(cloudID, { DoNotDelete: 'true' })
    await world.run(`stop ${id}`)
  }
  const { err } = await world.run(`discard ${boxes[0].id} ${boxes[1].id} --reason copied --yes`)
  expect(err).toContain(`), and this deletes machine ${boxes[1].cloudID}`)
})

it.each([
  ['--keep', true],
  ['', false],
])('warmup %s says that a direct box never expires: %s', async (flag, isKept) => {
  const { out } = await directWorld().run(`warmup --provider simulated ${flag}`.trim())
  expect(/expires:?\s+never/.test(out)).toBe(isKept)
})

it('deletes a box that has lost a tag only after a discard', async () => {
  const world = directWorld()
  const { id, cloudID } = await world.warmup()
  await world.run(`admin simulate set ${cloudID} --untag leasehold_mac`)
  const stopped = await world.run(`stop ${id}`)
  expect(stopped).toMatchObject({ status: 7, err: expect.stringContaining('its leasehold_mac tag is missing') })
  expect((await world.run(`explain ${id}`)).out).toContain(`leasehold discard ${id}`)
  await world.cleanup()
  expect(world.machines()).toEqual([cloudID])
  expect((await world.run(`discard ${id} --reason untagged --yes`)).status).toBe(0)
  await world.cleanup()
  expect(world.machines()).toEqual([])
})
