/** Later waves while an earlier one is not as declared. */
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

describe('an unchanged earlier wave', { timeout: 120_000 }, () => {
  const base = (deploy: object) => JSON.stringify({ services: { app: { image: 'app:1', deploy } } })
  const scheduled = { replicas: 0, restart_policy: { condition: 'none' } }
  const deployed = (deploy: object) =>
    pruneWorld({
      apps: [{ name: 'a', policy: { timeout: '10s' }, more: { driftDetection: 'live' } }],
      files: { 'a.releases.yaml': releaseFile({ base: {}, front: { wave: 1 } }), 'base.yml': base(deploy), 'front.yml': compose() },
    })

  it.each([
    ['one replica is unplaced', 'app:2', [{}, { state: 'pending' }]],
    ['a server is wholly down', 'app:1', [{ state: 'pending' }, { state: 'pending' }]],
  ])('in which %s leaves the next at %s', async (_, image, tasks) => {
    const w = await deployed({ replicas: 2 })
    w.fake.tasks.set('base_app', tasks)
    w.repo.commit({ 'front.yml': compose('app:2') })
    await w.pass()
    expect(imagesOn(w.fake)).toContain(`front_app ${image}`)
  })

  it.each([
    ['a scheduled task', 1, scheduled],
    ['a parked server', 0, { replicas: 0 }],
  ])('blocks nothing after a failed run of %s, which is left at %i replicas', async (_, replicas, deploy) => {
    const w = await deployed(deploy)
    w.fake.change('service', 'base_app', (spec) => Object.assign(spec.Mode.Replicated, { Replicas: 1 }))
    w.fake.tasks.set('base_app', [{ state: 'failed', desiredState: 'shutdown' }])
    w.repo.commit({ 'front.yml': compose('app:2') })
    await w.pass()
    expect(imagesOn(w.fake)).toContain('front_app app:2')
    expect([w.replicas('base_app'), (await w.prune().service.application('a')).drift]).toEqual([replicas, 'none'])
  })

  it('is scaled to zero when a commit hands it to a scheduler', async () => {
    const w = await deployed({ ...scheduled, replicas: 1 })
    w.repo.commit({ 'base.yml': base(scheduled) })
    await w.pass()
    expect(w.replicas('base_app')).toBe(0)
  })
})
