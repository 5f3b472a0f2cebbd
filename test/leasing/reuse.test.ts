/** Reuse by name from the library and the command line. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { prepareCreate } from '../../src/client/create.ts'
import { ApiError } from '../../src/client/errors.ts'
import { openBox } from '../../src/library/index.ts'
import { onProcess, onSshd, openWorld } from '../library/world.ts'

describe.each(['direct', 'brokered'])('a reused box, %s', (mode) => {
  let world
  beforeAll(async () => {
    world = await openWorld(mode, onProcess)
  })
  afterAll(() => world.close())

  it('is one for all callers, outlives their blocks, and is extended', async () => {
    const open = (ttlSeconds) => openBox({ ...world.options, reuse: 'shared', ttlSeconds })
    const boxes = await Promise.all([600, 600, 600].map(open))
    for (const box of boxes) await box[Symbol.asyncDispose]()
    const last = await open(7200)
    expect(boxes.map(({ id }) => id)).toEqual([last.id, last.id, last.id])
    expect(last.endsAt - boxes[0].endsAt).toBeGreaterThan(6e6)
    expect(await last.release()).toEqual({ deleted: true })
  })

  it('costs no box if the tree is too large, and keeps a running one', async () => {
    const run = (limit) => world.cli(['run', '--reuse', 'sized', '--sync', '--sync-limit', limit, '--', 'true'])
    const named = async () => (await world.json('list')).filter(({ reuse }) => reuse === 'sized')
    const refused = { status: 2, err: expect.stringContaining('above the limit') }
    world.write({ large: 'x'.repeat(2000) })
    expect([await run('1kB'), await named()]).toMatchObject([refused, []])
    expect((await run('1MB')).status).toBe(0)
    expect([await run('1kB'), await named()]).toMatchObject([refused, [{ state: 'active' }]])
    await world.cli(['stop', '--reuse', 'sized'])
  })

  it("warns of a download from an earlier run, refuses another repository's caller, and is stopped by its name", async () => {
    const run = (script, more?) => world.cli(['run', '--reuse', 'dev', '--download', 'out', '--', 'sh', '-c', script], more)
    expect(await run('mkdir out; touch out/old out/new')).toMatchObject({ status: 0, err: expect.not.stringContaining('warning') })
    expect(await run('echo > out/new; exit 3')).toMatchObject({ status: 3, err: expect.stringMatching(/did not write.*: out.old\n/) })
    expect(await run('true', { cwd: world.root })).toMatchObject({ status: 2, err: expect.stringContaining('--reclaim') })
    expect((await world.cli(['list'])).out).toMatch(/REUSE\n.* dev\n/)
    expect((await world.cli(['stop', '--reuse', 'other'])).status).toBe(4)
    expect((await world.cli(['stop', '--reuse', 'dev'])).out).toContain('Deletion verified')
  })
})

describe('a name at a coordinator', () => {
  let world
  beforeAll(async () => {
    world = await openWorld('brokered', onSshd())
  })
  afterAll(() => world.close())

  it('is not renewed by a caller that lacks its SSH key, and moves on once its box is dead', async () => {
    const { id, lastTouchedAt } = await world.json('warmup', '--reuse', 'ci')
    rmSync(join(world.root, 'claim-files', id), { recursive: true })
    await expect(world.json('warmup', '--reuse', 'ci')).rejects.toThrow('another SSH key')
    expect(await world.json('status', 'ci')).toMatchObject({ id, lastTouchedAt })
    writeFileSync(join(world.root, 'crashed'), '')
    expect((await world.json('warmup', '--reuse', 'ci')).id).not.toBe(id)
  })

  it.each([
    ['is requested again if its creator cancels', 'cat_other', 2],
    ["is not requested again if the caller's own create is released", 'cat_own', 1],
  ])('%s', async (_, createAttemptID, calls) => {
    const ended = new ApiError(409, { error: 'lease_state_changed', message: '', lease: { state: 'released', createAttemptID } })
    const call = vi
      .fn<() => Promise<unknown>>()
      .mockRejectedValueOnce(ended)
      .mockResolvedValue({ body: { lease: { state: 'active' } } })
    await Promise.allSettled([prepareCreate({ call }, { reuse: 'ci' }, { createAttemptID: 'cat_own', onAccepted() {} }).run()])
    expect(call).toHaveBeenCalledTimes(calls)
  })
})
