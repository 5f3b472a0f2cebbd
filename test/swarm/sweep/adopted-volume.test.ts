import { describe, expect, it } from 'vitest'
import { placesOn } from '../../../src/store/swarm/volumes.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { db, deployed } from './database-world.ts'

describe('an adopted service with a volume', { timeout: 120_000 }, () => {
  /** Copies `pg_db` into the stack `hand` as `docker stack deploy` would create it: without ownership labels, and with platforms. */
  const adopting = async (services, running = db) => {
    const w = await deployed({ services: { db: running } })
    const manual = JSON.stringify(w.service('pg_db').spec, (key, value) => (key.startsWith('leasehold.') ? undefined : value))
    const spec = JSON.parse(manual.replaceAll('pg_db', 'hand_db').replaceAll('"pg"', '"hand"').replaceAll('pg_data', 'hand_data'))
    const Labels = { 'com.docker.stack.namespace': 'hand' }
    const network = await w.byHand('network', { Name: 'hand_default', Driver: 'overlay', Labels })
    spec.TaskTemplate.Networks[0].Target = network.body.Id
    spec.TaskTemplate.Placement = { Platforms: [{ Architecture: 'amd64', OS: 'linux' }] }
    await w.byHand('service', spec)
    w.fake.tasks.set('hand_db', [{ node: 2 }])
    const commit = (declared) =>
      w.repo.commit({
        'shop.releases.yaml': JSON.stringify({ releases: [{ name: 'hand', compose: ['hand.yml'], adopt: true }] }),
        'hand.yml': JSON.stringify({ services: declared, volumes: { data: {} } }),
      })
    commit(services)
    const [{ plan }] = await w.prune().service.plan('shop')
    const approve = async () => {
      await w.prune().service.apply('shop', { actor: root, approve: plan.hash })
      await w.settle()
    }
    return { ...w, commit, approve, text: plan.text, template: () => structuredClone(w.service('hand_db').spec.TaskTemplate) }
  }

  it('keeps its tasks and has its node recorded, and its mount is labelled when they next change', async () => {
    const w = await adopting({ db })
    const before = w.template()
    expect([w.text, w.bound('hand_db')]).toEqual([mentions('hand_db is not bound to node host-node2'), undefined])
    expect(w.text).not.toContain('(restarts)')
    await w.approve()
    await w.pass()
    expect(w.bound('hand_db')).toBe(2)
    expect([w.template(), await w.shown()]).toMatchObject([before, { sync: 'synced', drift: 'none' }])
    expect([JSON.stringify(w.template()).includes('leasehold.'), (await w.prune().service.plan('shop'))[0].plan.changes]).toEqual([
      false,
      false,
    ])
    const uid = w.service('hand_db').labels['leasehold.uid']
    const places = await w.store.read((session) => placesOn(session, w.fake.clusterId, [uid]))
    expect(places).toMatchObject([{ volume: 'hand_data', nodeId: 'node2' }])
    w.commit({ db: { ...db, image: 'postgres:18' } })
    await w.pass()
    expect(w.template().ContainerSpec.Mounts[0].VolumeOptions.Labels).toMatchObject({ 'leasehold.uid': uid })
  })

  it('runs again if it is a job, and the plan says so', async () => {
    const job = { ...db, deploy: { mode: 'replicated-job' } }
    expect((await adopting({ db: job }, job)).text).toMatch(/adopt +service hand_db \(restarts\): the job runs again/)
  })
})
