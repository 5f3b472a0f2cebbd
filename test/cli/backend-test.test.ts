/** `backend test` and `backend update` through the real commands, mostly in direct mode. */
import { expect, it } from 'vitest'
import { openComputer, slow } from '../modes/world.ts'
import { directWorld } from './direct-world.ts'

const results = (out: string) => JSON.parse(out).steps.map(({ step, result }) => `${step} ${result}`)

const simulated = async () => {
  const world = directWorld()
  expect((await world.run('backend add lab --provider simulated')).status).toBe(0)
  return world
}

it('takes a box through its life, and says which step a provider cannot do', async () => {
  const world = await simulated()
  const { status, out } = await world.run('backend test lab --json')
  expect([status, results(out)]).toEqual([0, ['create ok', 'enter skipped', 'list ok', 'delete ok', 'verify ok']])
  expect(JSON.parse(out).checks.map(({ check, result }) => `${check} ${result}`)).toEqual([
    'lookup ok',
    'sweep skipped',
    'armed skipped',
    'moved skipped',
  ])
  expect([world.cloud.all(), world.claims.list().claims]).toEqual([[], []])
})

it('advises --direct for a backend that the coordinator lacks', slow, async () => {
  const { cli, ok } = await openComputer('coordinator', { provider: 'simulated' })
  await ok('backend add lab --provider simulated --direct')
  expect(await cli('backend test lab')).toMatchObject({ status: 2, err: expect.stringContaining('add --direct') })
  await ok('backend test lab --direct')
})

it('fails if the account cannot be listed, and still deletes the box', async () => {
  const world = await simulated()
  world.fault('list', 'denied', { kind: 'disk', location: 'sim-b' })
  const { status, out } = await world.run('backend test lab')
  expect([status, world.cloud.all()]).toEqual([1, []])
  expect(out).toMatch(/failed +list .*disk in sim-b: permission/)
})

it('fails if the box cannot be deleted', async () => {
  const world = await simulated()
  world.fault('delete', 'denied')
  const { status, out } = await world.run('backend test lab --json')
  expect([status, results(out).slice(3)]).toEqual([1, ['delete failed']])
})

it('updates a backend, and passes the machine options to it', async () => {
  const world = await simulated()
  expect(await world.run('warmup --backend lab --region far')).toMatchObject({ status: 2, err: expect.stringContaining('no region "far"') })
  expect((await world.run('backend update lab --set locations=["sim-a","far"]')).status).toBe(0)
  expect(JSON.parse((await world.run('warmup --backend lab --region far --json')).out)).toMatchObject({ location: 'far' })
})
