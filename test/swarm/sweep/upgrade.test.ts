/** The controller of an earlier release starts a removal, and this version takes over. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { createPrune } from '../../../src/swarm/loop/index.ts'
import { findBefore, unpackBefore } from '../../chaos/before.ts'
import { mentions } from '../../support/mentions.ts'
import { volumeWorld } from '../../support/prune-volumes.ts'
import { releaseFile } from '../../support/prune-world.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { deployed, pinned } from './database-world.ts'

const day = 86_400_000
const graceMs = 900_000
const bindingOf = (w, service: string): string => `POST /services/${w.service(service).id}/update`

serviceOr(
  'the git history',
  findBefore().kind === 'found',
  'clone the whole repository',
)('an upgrade', () => {
  let before
  beforeAll(() => {
    before = unpackBefore({ kind: 'found', commit: 'b56a9557', what: 'release b56a9557' })
  })
  afterAll(() => before?.remove())

  it('from 0.5 restarts no service, moves no date, and reports two writers that already run', { timeout: 120_000 }, async () => {
    const old = unpackBefore({ kind: 'found', commit: '32af7504', what: 'release 0.5' })
    onTestFinished(() => old.remove())
    const { createPrune: create } = await import(join(old.program, '../../src/prune/loop/index.ts'))
    const w = await volumeWorld({ controller: { create }, pruning: { graceMs } })
    const api = (key) => JSON.stringify({ services: { [key]: { image: 'api:1', volumes: ['data:/data'] } }, volumes: { data: {} } })
    w.declare({ name: 'db', policy: { prune: true, pruneVolumes: true } })
    w.repo.commit({ 'db.releases.yaml': releaseFile({ db: {}, api: {} }), 'api.yml': api('old') })
    await w.pass(2, graceMs)
    w.repo.commit({ 'db.releases.yaml': releaseFile({ api: {} }), 'api.yml': api('new') })
    await w.pass(4, graceMs)
    const [{ stage, nextAt, removal }] = await w.prune().service.explain('db_data')
    expect([stage, w.replicas('api_old'), w.replicas('api_new')]).toEqual(['retaining', 1, 1])

    const from = w.fake.calls.length
    await w.restart({}, { create: createPrune })
    await w.pass(1, nextAt - (await w.store.now()) - 1)
    expect([w.a.names(), (await w.prune().service.explain('db_data'))[0]]).toMatchObject([['db_data'], { nextAt, removal }])
    expect(await w.prune().service.application('db')).toMatchObject({
      error: null,
      releases: [{ notes: [{ code: 'warning', text: mentions('api_new writes to volume api_data', 'api_old') }] }],
    })
    await w.pass(1, 1)
    expect([w.a.names(), w.fake.calls.slice(from).filter((call) => call.startsWith('POST /services'))]).toEqual([
      [],
      [bindingOf(w, 'api_new')],
    ])
  })

  it('from 0.6 restarts no service, refuses no unchanged release, and moves no date earlier', { timeout: 120_000 }, async () => {
    const old = unpackBefore({ kind: 'found', commit: 'cb3bbfe0', what: 'release 0.6' })
    onTestFinished(() => old.remove())
    const { createPrune: create } = await import(join(old.program, '../../src/prune/loop/index.ts'))
    const w = await volumeWorld({ controller: { create }, pruning: { graceMs } })
    const deploy = { labels: { 'leasehold-shared-volumes': 'true' } }
    const api = (key) => JSON.stringify({ services: { [key]: { image: 'api:1', volumes: ['data:/data'], deploy } }, volumes: { data: {} } })
    const preview = JSON.stringify({ services: { app: { image: 'app:1' } } })
    w.declare({ name: 'db', policy: { prune: true, pruneVolumes: true, disposable: true } })
    w.repo.commit({ 'db.releases.yaml': releaseFile({ db: {}, api: {}, pr1: {} }), 'api.yml': api('old'), 'pr1.yml': preview })
    await w.pass(2, graceMs)
    w.repo.commit({ 'db.releases.yaml': releaseFile({ api: {}, pr1: {} }), 'api.yml': api('new') })
    await w.pass(4, graceMs)
    w.repo.commit({ 'db.releases.yaml': releaseFile({ api: {} }) })
    await w.pass()
    w.repo.commit({ 'db.releases.yaml': releaseFile({ api: {}, pr2: {} }), 'pr2.yml': preview })
    await w.pass()
    const dates = async () => (await w.sweep()).items.flatMap(({ release, stage, nextAt }) => (nextAt ? [{ release, stage, nextAt }] : []))
    const printed = await dates()
    expect(printed).toMatchObject([{ stage: 'retaining' }, { stage: 'quarantine', nextAt: (await w.store.now()) + graceMs }])

    const from = w.fake.calls.length
    await w.restart({}, { create: createPrune })
    await w.pass(4)
    expect([await dates(), w.fake.calls.slice(from).filter((call) => call.startsWith('POST /services'))]).toEqual([
      printed,
      [bindingOf(w, 'api_new')],
    ])
    expect(await w.prune().service.application('db')).toMatchObject({
      sync: 'synced',
      error: null,
      releases: [{ notes: [{ code: 'warning', text: mentions('api_old', '"true" allows this') }] }, { notes: [] }],
    })
    await w.pass()
    expect(w.replicas('pr1_app')).toBe(0)
  })

  it('from 0.8 keeps a move until git names a node', { timeout: 120_000 }, async () => {
    const old = unpackBefore({ kind: 'found', commit: 'e83fad6c', what: 'release 0.8' })
    onTestFinished(() => old.remove())
    const { createPrune: create } = await import(join(old.program, '../../src/prune/loop/index.ts'))
    const w = await deployed({ controller: { create } })
    await w.runOn('pg_db', 1)
    await w.restart({}, { create: createPrune })
    await w.pass(3)
    expect([w.bound(), await w.notes(), await w.moveEvents()]).toEqual([1, [mentions('written on node host-node2')], 1])
    w.commit({ db: pinned('node.hostname == host-node2') })
    await w.pass()
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 1])
  })

  it.each([
    ['scaled', 'any', 2, {}],
    ['residual', 'on-failure', 4, {}],
    ['residual', 'on-failure', 4, { volumeGraceMs: 0 }],
  ])(
    'restarts nothing and keeps the volume of a %s release for a week (%s, %i, %j)',
    { timeout: 120_000 },
    async (stage, condition, passes, pruning) => {
      const { createPrune: create } = await import(join(before.program, '../../src/prune/loop/index.ts'))
      const w = await volumeWorld({ controller: { create }, pruning: { graceMs } })
      w.declare({ name: 'db', policy: { prune: true, pruneVolumes: true } })
      const services = { app: { image: 'api:1', deploy: { restart_policy: { condition } } } }
      w.repo.commit({ 'db.releases.yaml': releaseFile({ db: {}, api: {} }), 'api.yml': JSON.stringify({ services }) })
      await w.pass(2, 30 * day)
      w.repo.commit({ 'db.releases.yaml': releaseFile({ api: {} }) })
      await w.pass(passes, graceMs)
      expect(await w.stages()).toEqual([`db ${stage}`])

      const from = w.fake.calls.length
      await w.restart(pruning, { create: createPrune })
      await w.pass(1, graceMs)
      await w.pass(1, 6 * day)
      expect(w.a.names()).toEqual(['db_data'])
      await w.pass(2, day)
      expect([w.a.names(), w.fake.calls.slice(from).filter((call) => call.startsWith('POST /services'))]).toEqual([[], []])
    },
  )
})
