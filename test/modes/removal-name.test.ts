import { rmSync } from 'node:fs'
import { join } from 'node:path'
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
  expect((await cli(`admin removals close ${removalID} --reason early`)).err).toContain('blocked by hold')

  const second = await json('warmup --slug drill')
  await blockDeletion(second.id)
  expect(await cli('admin removals show drill')).toMatchObject({ status: 2, err: expect.stringContaining(second.id) })
  expect((await json(`admin removals show ${first.id}`)).id).toBe(removalID)

  // A reuse name moves to each new box, so it could hide an older removal.
  await blockDeletion((await json('warmup --reuse cache --slug third')).id)
  expect(await cli('admin removals show cache')).toMatchObject(missing)
})

it("closes a kept machine's removal by its slug, and doctor's advice then leads to the remains", slow, async () => {
  const { root, ok, cli, json, follow } = await openComputer('direct', { provider: 'simulated' })
  const { id, cloudID } = await json('warmup --slug drill')
  await ok(`admin simulate set ${cloudID} --tag DoNotDelete=true`)
  expect((await cli('stop drill')).status).toBe(7)
  expect(await json('admin removals close drill --reason wanted')).toMatchObject({ state: 'closed', leaseID: id })
  expect((await cli(`admin removals show ${id}`)).status).toBe(4)

  const { remedy } = JSON.parse((await cli('doctor --json')).out).find(({ level }) => level === 'error')
  expect(await follow({ out: remedy, err: '' }, 'a', id)).toBe('status')
  expect((await ok(`status ${id}`)).out).toMatch(new RegExp(`not deleted yet +machine ${cloudID}`))
  rmSync(join(root, /\S+\.json/.exec(remedy)[0].replace('ID', id)))
  await ok('doctor')
})
