import { afterEach, beforeEach, expect, it } from 'vitest'
import { listAudit } from '../../../src/store/audit.ts'
import {
  compose,
  imagesOn,
  pruneController,
  pruneScratch,
  releaseFile,
  serviceNames,
  stopClock,
  toldOf,
  writesOn,
  type Scratch,
} from '../../support/prune-world.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

const edge = (files: Record<string, string> = {}): Record<string, string> => ({
  'edge.releases.yaml': releaseFile({ web: {} }),
  'web.yml': compose(),
  ...files,
})

eachStore('applications', (open) => {
  it('an automated one is deployed, shown as synced, and reconciled again without a write', { timeout: 60_000 }, async () => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    const commit = scratch.repository('repo').commit(edge())
    scratch.appSet({ name: 'edge' })
    const one = await pruneController(scratch, store, { swarms: { '': fake.engine } })
    await one.round()
    expect(await one.shown('edge')).toMatchObject({
      state: 'active',
      commit,
      clusterId: fake.clusterId,
      sync: 'synced',
      health: 'healthy',
      drift: 'none',
      error: null,
      failures: 0,
      waitsForPerson: false,
      declared: ['web'],
      releases: [{ release: 'web', revision: 1, sync: 'synced', notes: [] }],
    })
    expect(serviceNames(fake)).toEqual(['web_app'])
    expect(await toldOf(store, 'edge')).toEqual(['application.added', 'application.sync-started', 'application.synced'])
    const before = fake.calls.length
    await one.later(180_000)
    expect(writesOn(fake, before)).toEqual([])
    expect(await one.prune.service.status()).toMatchObject({
      appSet: { mode: 'file', applications: 1, stale: false, empty: false, faults: [] },
      swarms: [{ name: '', clusterId: fake.clusterId, error: null, standing: { mode: 'act' } }],
      pruneHeldBy: [],
      leftovers: [{ left: [], unmanaged: [], unclaimed: [], poison: [], unknown: null }],
    })
    // The next commit is deployed too.
    scratch.repository('repo').commit({ 'web.yml': compose('app:2') })
    await one.later(180_000)
    expect(imagesOn(fake)).toEqual(['web_app app:2'])
    expect(await one.shown('edge')).toMatchObject({ sync: 'synced', releases: [{ revision: 2 }] })
  })

  it('a manual one waits for a request, and applies exactly the approved plan or nothing', { timeout: 60_000 }, async () => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    scratch.repository('repo').commit(edge())
    scratch.appSet({ name: 'edge', automated: false })
    const one = await pruneController(scratch, store, { swarms: { '': fake.engine } })
    await one.round()
    expect(await one.shown('edge')).toMatchObject({ sync: 'out-of-sync', waitsForPerson: true, error: null, failures: 0 })
    expect(writesOn(fake)).toEqual(['POST /configs/create'])
    expect(await toldOf(store, 'edge')).toContain('application.out-of-sync')
    const [answer] = await one.prune.service.plan('edge')
    if (answer?.kind !== 'plan') throw new Error('no plan')
    expect(answer.plan).toMatchObject({ changes: true, refused: [], releases: [{ release: 'web', action: 'install' }] })
    expect(answer.plan.text).toContain('+ create    service web_app')
    expect((await one.shown('edge')).planHash).toBe(answer.plan.hash)
    expect((await one.prune.service.diff('edge')).text).toBe(answer.plan.text)
    // The plan differs from the approved one, so nothing is written.
    scratch.repository('repo').commit({ 'web.yml': compose('app:2') })
    one.clock.ms += 2000
    const asked = await one.prune.service.apply('edge', { approve: answer.plan.hash, actor: ann })
    expect(asked.coalesced).toBe(false)
    expect((await one.prune.service.apply('edge', { approve: answer.plan.hash, actor: root })).request.id).toBe(asked.request.id)
    await one.round()
    expect(await one.shown('edge')).toMatchObject({ request: null, ended: { id: asked.request.id, by: 'ann', outcome: 'changed' } })
    expect(serviceNames(fake)).toEqual([])
    // The current plan is applied.
    one.clock.ms += 2000
    const [fresh] = await one.prune.service.plan('edge')
    if (fresh?.kind !== 'plan') throw new Error('no plan')
    expect(fresh.plan.hash).not.toBe(answer.plan.hash)
    const again = await one.prune.service.apply('edge', { approve: fresh.plan.hash, actor: ann })
    await one.round()
    expect(await one.shown('edge')).toMatchObject({
      sync: 'synced',
      waitsForPerson: false,
      ended: { id: again.request.id, outcome: 'applied' },
    })
    expect(imagesOn(fake)).toEqual(['web_app app:2'])
    const rows = await store.read((session) => listAudit(session, { project: null, removal: null, limit: 50 }))
    const audit = rows.map((row) => [row.actor, (JSON.parse(row.body) as { action: string }).action])
    expect(audit.toReversed()).toEqual([
      ['ann', 'application-request'],
      ['ann', 'application-request'],
      ['ann', 'application-apply'],
      ['ann', 'application-applied'],
    ])
  })
})
