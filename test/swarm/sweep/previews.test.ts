/** An application of previews, each with a database and its volume, beside two others. Limits and grace periods are the defaults. */
import { describe, expect, it } from 'vitest'
import { defaultLimits } from '../../../src/model/sweep/limits.ts'
import { noPruning } from '../../../src/swarm/sweep/context.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { playedNode } from '../../support/prune-volumes.ts'
import { releaseFile } from '../../support/prune-world.ts'
import { rowsOfTier } from '../../support/tiers.ts'

const hour = 3_600_000
const { graceMs } = noPruning
const policy = { prune: true, pruneResources: true, pruneVolumes: true }
const worker = (image = 'app:1', more = {}) => ({ image, deploy: { restart_policy: { condition: 'on-failure' } }, ...more })
const database = (image = 'postgres:17', key = 'data') => ({
  services: { db: worker(image, { volumes: [`${key}:/data`] }) },
  volumes: { [key]: {} },
})

/** @param apps the Compose files by application and release */
const world = async (apps, disposable: boolean, limits = defaultLimits) => {
  const w = await pruneWorld({ apps: [], pruning: { graceMs, pruneVolumes: true, limits } })
  const node = playedNode('node1')
  w.fake.local = node.engine
  w.wire.nodes = [node.listed]
  const push = async (files = {}) => {
    for (const [app, releases] of Object.entries(apps)) {
      files[`${app}.releases.yaml`] = releaseFile(Object.fromEntries(Object.keys(releases).map((name) => [name, {}])))
      for (const [name, compose] of Object.entries(releases)) files[`${name}.yml`] = JSON.stringify(compose)
    }
    w.repo.commit({ ...files, 'time.txt': String(await w.store.now()) })
    w.declare(...Object.keys(apps).map((name) => ({ name, policy: { ...policy, disposable: disposable && name === 'previews' } })))
    await w.pass()
    const mounts = w.fake.objects('service').flatMap(({ spec }) => spec.TaskTemplate.ContainerSpec.Mounts ?? [])
    for (const { Source, VolumeOptions } of mounts) if (!node.names().includes(Source)) node.add(Source, VolumeOptions.Labels)
    await w.pass(4, graceMs)
  }
  await push()
  return {
    ...w,
    push,
    node,
    volumes: () => node.names().toSorted(),
    open: async () => (await w.stages()).filter((stage) => !stage.endsWith('spared')).toSorted(),
    setDisposable: (value: boolean) => {
      disposable = value
    },
  }
}

it.each(
  rowsOfTier([
    [true, []],
    [
      false,
      [
        [8, mentions('pr3_', 'would start empty')],
        [8, mentions('renamed to pr3')],
        [12, mentions('declares no releases any more')],
      ],
    ],
  ]),
)('a month of commits with disposable: %s', { timeout: 240_000 }, async (disposable, questions) => {
  const files = { configs: { conf: { file: 'conf.txt' } }, secrets: { key: { file: 'key.txt' } } }
  const app = { image: 'app:1', configs: ['conf'], secrets: ['key'], networks: ['default', 'extra'] }
  const web = { services: { app, queue: worker(), mailer: worker() }, networks: { extra: {} }, ...files }
  const api = { services: { app: { ...app, networks: ['default'] } }, ...files }
  const apps = {
    shop: { web, api, pg: database() },
    infra: { redis: database('redis:7'), edge: { services: { app: { image: 'proxy:1' } } } },
    previews: {},
  }
  const w = await world(apps, disposable)
  const commits: (() => unknown)[] = [
    () => Object.assign(app, { environment: { MODE: 'new' } }),
    () => w.repo.commit({ 'conf.txt': 'b', 'key.txt': 'b' }),
    () => Object.assign(apps.previews, { pr1: database(), pr2: database() }),
    () => delete apps.previews.pr1,
    () => {
      delete web.services.queue
      apps.shop.queue = { services: { app: worker() } }
    },
    () => {
      delete apps.infra.redis
      apps.infra.valkey = database('valkey/valkey:8')
    },
    async () => {
      app.image = 'app:bad'
      w.fake.tasks.set('web_app', [{ state: 'failed', desiredState: 'shutdown' }])
      await w.push()
      app.image = 'app:1'
      w.fake.tasks.clear()
    },
    () => {
      delete apps.previews.pr2
      apps.previews.pr3 = database()
    },
    () => {
      delete apps.shop.api
      apps.infra.api = api
    },
    () => {
      web.services.mailer.deploy.replicas = 0
      app.networks = ['default']
      delete web.networks
    },
    () => {
      apps.shop.pg = database('postgres:17', 'fresh')
      apps.shop.pg.services.db.deploy = { labels: { 'leasehold-local-data': 'disposable' } }
    },
    () => delete apps.previews.pr3,
  ]
  const asked = []
  for (const [index, commit] of commits.entries()) {
    await commit()
    await w.push()
    const { waitsForPerson, error, planHash } = await w.prune().service.application('previews')
    if (waitsForPerson) {
      asked.push([index + 1, error])
      await w.prune().service.apply('previews', { actor: root, approve: planHash })
      await w.push()
    }
    const { plan } = await w.sweep()
    if (plan !== null) {
      asked.push([index + 1, plan.why])
      await w.approve()
      await w.pass(3, graceMs)
    }
    expect((await w.prune().service.applications()).flatMap(({ error }) => error ?? [])).toEqual([])
    expect((await w.open()).filter((stage) => !stage.endsWith('retaining'))).toEqual([])
    await w.pass(2, 30 * hour)
  }
  await w.pass(2, 54 * hour + graceMs)
  expect([asked, w.volumes(), await w.open()]).toEqual([questions, ['pg_data', 'pg_fresh', 'valkey_data'], []])
})

describe('disposable', { timeout: 120_000 }, () => {
  const previews = () => ({ pr1: database(), pr2: database() })

  it.each([
    [true, defaultLimits, 'retaining'],
    [false, defaultLimits, 'waiting'],
    [true, { ...defaultLimits, perSweep: 1 }, 'waiting'],
    [true, { ...defaultLimits, perDay: 1 }, 'waiting'],
  ])('is %s, and two previews close under the limits %j', async (disposable, limits, stage) => {
    const apps = { previews: previews() }
    const w = await world(apps, disposable, limits)
    apps.previews = {}
    await w.push()
    await w.restart()
    expect([await w.open(), w.volumes()]).toEqual([
      [`pr1 ${stage}`, `pr2 ${stage}`],
      ['pr1_data', 'pr2_data'],
    ])
  })

  it.each([
    ['in the same commit', true],
    ['after the drop', false],
  ])('does not cover a release if it is set %s', async (_, atDrop) => {
    const apps = { previews: { pr1: database() } }
    const w = await world(apps, false)
    apps.previews = {}
    w.setDisposable(atDrop)
    await w.push()
    w.setDisposable(true)
    await w.push()
    expect(await w.open()).toEqual(['pr1 waiting'])
  })

  it.each([
    [true, ['pr2_data']],
    [false, ['pr1_data', 'pr2_data']],
  ])('is %s, and a preview closes while another crashes', async (disposable, volumes) => {
    const apps = { previews: previews() }
    const w = await world(apps, disposable)
    w.fake.tasks.set('pr2_db', [{ state: 'failed', desiredState: 'shutdown' }])
    delete apps.previews.pr1
    await w.push()
    const [{ why }] = await w.prune().service.explain('pr1')
    expect([w.volumes(), /hold add swarm\/\w+\/pr1 .*disposable does not keep/.test(why)]).toEqual([['pr1_data', 'pr2_data'], disposable])
    await w.pass(2, 84 * hour)
    expect(w.volumes()).toEqual(volumes)
  })

  it('lists no volume for deletion that was created outside its stack', async () => {
    const w = await world({ previews: previews() }, true)
    w.node.volumes.find(({ Name }) => Name === 'pr1_data').Labels = { 'com.docker.compose.project': 'pr1' }
    w.repo.commit({ 'previews.releases.yaml': releaseFile({}) })
    await w.pass()
    expect((await w.sweep()).items.toSorted((a, b) => a.release.localeCompare(b.release))).toMatchObject([
      { stage: 'quarantine', volumes: [], notes: [mentions('pr1_data is kept')] },
      { stage: 'quarantine', volumes: ['pr2_data'], notes: [] },
    ])
  })

  it('neither waits with releases that exceed the share, nor frees them', async () => {
    const apps = { previews: previews(), shop: { a: database('a:1'), b: database('b:1'), c: database('c:1') } }
    const w = await world(apps, true)
    Object.assign(apps, { previews: { pr2: database() }, shop: { c: apps.shop.c } })
    await w.push()
    expect(await w.open()).toEqual(['a waiting', 'b waiting', 'pr1 retaining'])
  })

  it('lets no series of previews keep the volume of an earlier one', async () => {
    const apps = { previews: { pr0: database() } }
    const w = await world(apps, true)
    for (const number of [1, 2, 3]) {
      apps.previews = { [`pr${number}`]: database() }
      await w.push()
      await w.pass(1, 4 * 24 * hour)
    }
    expect(w.volumes()).toEqual(['pr2_data', 'pr3_data'])
  })
})
