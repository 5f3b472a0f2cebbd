import { expect, it } from 'vitest'
import { modes, openComputer, slow } from './world.ts'

it.each(modes)("finds a removal by its lease's id or slug, unless two boxes have the slug, in mode %s", slow, async (mode) => {
  const { ok, cli, json } = await openComputer(mode, { provider: 'process' })
  const missing = { status: 4, err: expect.stringContaining('admin removals list') }
  const blockDeletion = async (id) => {
    await ok(`hold add ${id} --reason evidence`)
    expect((await cli(`stop ${id}`)).status).toBe(7)
    return (await json(`status ${id}`)).cleanup.removalID
  }
  expect(await cli('admin removals show drill')).toMatchObject(missing)
  const first = await json('warmup --slug drill')
  expect(await cli('admin removals close drill --reason early')).toMatchObject(missing)

  const removalID = await blockDeletion(first.id)
  expect((await json('admin removals show drill')).id).toBe(removalID)
  // Neither action applies to a held removal, and each refusal names the one that it found.
  for (const action of ['close drill', 'acknowledge drill --fingerprint 0123456789ab'])
    expect(await cli(`admin removals ${action} --reason early`)).toMatchObject({ status: 1, err: expect.stringContaining(removalID) })

  const second = await json('warmup --slug drill')
  await blockDeletion(second.id)
  expect(await cli('admin removals show drill')).toMatchObject({ status: 2, err: expect.stringContaining(second.id) })
  expect((await json(`admin removals show ${first.id}`)).id).toBe(removalID)
})
