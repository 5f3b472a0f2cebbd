/** The application `db` gains the release `api`, and then drops the release `db`, which has a volume. */
import { describe, expect, it } from 'vitest'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { volumeWorld } from '../../support/prune-volumes.ts'
import { releaseFile } from '../../support/prune-world.ts'

const ended = (state: string) => ({ state, desiredState: 'shutdown' })
const stack = (app: object) => JSON.stringify({ services: { app: { image: 'api:1', ...app } } })
const once = { deploy: { restart_policy: { condition: 'on-failure' } } }
const policy = { prune: true, pruneVolumes: true }

const dropped = async (first: object = {}, second = first) => {
  const w = await volumeWorld()
  w.declare({ name: 'db', policy })
  w.repo.commit({ 'db.releases.yaml': releaseFile({ db: {}, api: {} }), 'api.yml': stack(first) })
  await w.pass()
  w.repo.commit({ 'db.releases.yaml': releaseFile({ api: {} }), 'api.yml': stack(second) })
  await w.pass()
  return {
    ...w,
    state: () => [w.replicas('db_app'), ...w.a.names()],
    why: async () => (await w.prune().service.explain('db_app'))[0]?.why,
    override: (name = 'db') => w.prune().service.letPass(name, { actor: root, reason: 'it is meant' }),
  }
}
const untouched = [3, 'db_data']
const deleted = [undefined]

describe('a dropped volume', { timeout: 120_000 }, () => {
  it.each(['on-failure', 'none'])('stays while an updated server has exited with status 0 under restart %s', async (condition) => {
    const deploy = { restart_policy: { condition } }
    const w = await dropped({ deploy }, { deploy, image: 'api:2' })
    w.fake.tasks.set('api_app', [ended('complete')])
    await w.pass(3)
    expect([w.state(), await w.why()]).toEqual([untouched, mentions('status 0', 'leasehold-role: task')])
    expect(await w.prune().service.application('db')).toMatchObject({ health: 'degraded', rollout: { services: [{ role: 'server' }] } })
  })

  it('stays while a service that ran steadily has exited with status 0, until that is labelled as a task', async () => {
    const w = await dropped(once)
    w.fake.tasks.set('api_app', [{ createdMs: (await w.store.now()) - 3_600_000 }])
    await w.pass(3)
    w.fake.tasks.set('api_app', [ended('complete')])
    await w.pass(3)
    const releases = [{ healthReason: mentions('status 0', 'leasehold-role: task') }]
    expect([w.a.names(), await w.prune().service.application('db')]).toMatchObject([['db_data'], { health: 'degraded', releases }])
    w.repo.commit({ 'api.yml': stack({ deploy: { ...once.deploy, labels: { 'leasehold-role': 'task' } } }) })
    await w.pass(4)
    expect(w.state()).toEqual(deleted)
  })

  it.each([
    ['completes', (w) => w.fake.tasks.set('api_app', [ended('complete')])],
    ['is labelled', (w) => w.repo.commit({ 'api.yml': stack({ deploy: { ...once.deploy, labels: { 'leasehold-role': 'server' } } }) })],
    ['is overridden', (w) => w.override()],
  ])('outlasts its stack until a possible migration %s, and then has a receipt', async (_, resolve) => {
    const w = await dropped(once)
    await w.restart()
    await w.pass(3)
    expect([w.state(), await w.why()]).toEqual([[undefined, 'db_data'], mentions('leasehold-role: server', 'swarm override db')])
    await resolve(w)
    await w.pass()
    expect(w.state()).toEqual(deleted)
    expect((await readReceipt(w.context, root, 'db_data')).removals[0].resources[0]).toMatchObject({ kind: 'volume', nativeID: 'db_data' })
  })

  it('keeps waiting for a failed commit when its application is renamed', async () => {
    const w = await dropped({}, { image: 'api:2' })
    w.fake.rollBack('api_app')
    w.repo.commit({ 'store.releases.yaml': releaseFile({ api: {} }) })
    w.declare({ name: 'store', policy: { ...policy, historyMax: 1 } })
    await w.pass()
    await w.restart()
    await w.pass(3)
    expect([w.state(), await w.why()]).toEqual([untouched, mentions('swarm override store')])
    await w.override('store')
    await w.pass(2)
    expect(w.state()).toEqual(deleted)
  })

  it.each([
    [['MODE=old'], untouched],
    [['MODE=new', 'HOST=db_app'], untouched],
    [['MODE=new', 'DEBUG=1'], deleted],
  ])('after a manual edit to %j is %j', async (Env, state) => {
    const w = await dropped({ environment: ['MODE=old'] }, { environment: ['MODE=new'] })
    await w.pass()
    w.fake.change('service', 'api_app', (spec) => Object.assign(spec.TaskTemplate.ContainerSpec, { Env }))
    await w.pass(2)
    expect(w.state()).toEqual(state)
  })

  it.each([
    ['a commit', [ended('failed')], (w) => w.repo.commit({ 'api.yml': stack({ image: 'api:2' }) })],
    ['an approval', [ended('complete'), ended('complete'), {}], (w) => w.approve()],
  ])('is restored once if stopping its release broke the application, and waits for %s', async (_, tasks, resume) => {
    const w = await dropped()
    await w.pass()
    expect(w.replicas('db_app')).toBe(0)
    w.fake.tasks.set('api_app', tasks)
    await w.pass()
    expect(await w.why()).not.toContain('override')
    w.fake.tasks.clear()
    await w.restart()
    await w.pass(4)
    expect([w.state(), await w.why()]).toEqual([untouched, mentions('failed after prune stopped', '--approve')])
    await resume(w)
    await w.pass(3)
    expect(w.state()).toEqual(deleted)
  })
})
