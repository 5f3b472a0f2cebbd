import { expect, it } from 'vitest'
import { directWorld } from './direct-world.ts'
import { skipDirectWaits } from './in-process.ts'

it('stops several leases although one is unknown, also as rm', async () => {
  skipDirectWaits()
  const { warmup, run, machines, json } = directWorld()
  const [a, b, c] = [await warmup('--slug a'), await warmup('--slug b'), await warmup('--slug c')]
  const { status, out, err } = await run('rm a nothing b a --json')
  expect([status, JSON.parse(out).map(({ id }) => id), err]).toEqual([4, [a.id, b.id], expect.stringMatching(/^leasehold: nothing: .*\n$/)])
  expect(await json('ls --state active')).toMatchObject([{ id: c.id }])
  expect(machines()).toContain(c.cloudID)
})

it("--mine asks first, and spares another owner's lease and a retained box", async () => {
  skipDirectWaits()
  const { warmup, run, json, sql } = directWorld()
  for (const slug of ['mine', 'theirs', 'retained']) await warmup(`--slug ${slug}`)
  sql("update leases set owner = 'ann' where slug = 'theirs'")
  await run('stop retained --retain')
  const states = async () => Object.fromEntries((await json('list')).map(({ slug, state, cleanup }) => [slug, `${state} ${cleanup.state}`]))
  const before = await states()
  expect(await run('stop --mine')).toMatchObject({ status: 2, err: expect.stringMatching(/ mine .*1 lease .*--yes/s) })
  expect((await run('stop --mine', { ask: async () => 'n' })).status).toBe(1)
  expect((await run('stop --mine theirs --yes')).status).toBe(2)
  expect(await states()).toEqual(before)
  expect(await run('stop --mine', { ask: async () => 'y' })).toMatchObject({ status: 0, out: expect.stringContaining('(mine)') })
  expect(await states()).toEqual({ ...before, mine: 'released gone' })
  expect(await run('stop --mine --yes --json')).toMatchObject({ status: 0, out: '[]\n', err: expect.stringContaining('no live leases') })
})

it('warmup prints five lines', async () => {
  const { out } = await directWorld().run('warmup --provider simulated')
  expect(out.match(/^\S+/gm)).toEqual(['id', 'slug', 'provider', 'resource', 'expires'])
})
