/** Later waves after Swarm rolled back a service of an earlier one, which is healthy again on its old spec. */
import { describe, expect, it } from 'vitest'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { compose, imagesOn, releaseFile } from '../../support/prune-world.ts'

const rolledBack = async () => {
  const w = await pruneWorld({
    apps: [{ name: 'a', more: { driftDetection: 'live' } }],
    files: { 'a.releases.yaml': releaseFile({ base: { wave: 1 }, front: { wave: 2 } }), 'base.yml': compose(), 'front.yml': compose() },
  })
  w.repo.commit({ 'base.yml': compose('app:2') })
  await w.pass()
  w.fake.rollBack('base_app')
  return {
    ...w,
    images: () => imagesOn(w.fake).filter((one) => !one.startsWith('keep')),
    shown: () => w.prune().service.application('a'),
  }
}

describe('a healthy rollback in an earlier wave', { timeout: 120_000 }, () => {
  it.each(['app:3', 'app:1'])('blocks later waves in every sync, until the service is declared as %s', async (image) => {
    const w = await rolledBack()
    w.repo.commit({ 'front.yml': compose('app:2') })
    await w.pass(2)
    expect(w.images()).toEqual(['base_app app:1', 'front_app app:1'])
    expect((await w.shown()).error).toMatch(/wave 2 was not started: service base_app: .*rolled back/)
    w.repo.commit({ 'base.yml': compose(image) })
    await w.pass(1, 1_800_000)
    expect(w.images()).toEqual([`base_app ${image}`, 'front_app app:2'])
    expect(await w.shown()).toMatchObject({ sync: 'synced', error: null })
  })

  it('does not block the drift correction of a later wave that is already deployed', async () => {
    const w = await rolledBack()
    w.fake.take('service', 'front_app')
    await w.pass()
    expect(w.images()).toEqual(['base_app app:1', 'front_app app:1'])
  })
})
