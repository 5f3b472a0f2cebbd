/** Reuse by name from the library and the command line, on `process` boxes. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openBox } from '../../src/library/index.ts'
import { onProcess, openWorld } from '../library/world.ts'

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
