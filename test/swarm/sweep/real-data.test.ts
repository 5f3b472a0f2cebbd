/** What prune asks and what it keeps, on a real Swarm with the default limits and grace periods. The controller's clock is simulated. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { noPruning } from '../../../src/swarm/sweep/context.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { namesOn, realWorld } from '../../support/prune-real.ts'
import { releaseFile } from '../../support/prune-world.ts'
import { loadPostgres } from '../../support/services/postgres-image.ts'
import { postgresPrograms } from '../../support/services/postgres.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable, type Swarm } from '../../support/services/swarm.ts'

const day = 86_400_000
const { graceMs } = noPruning
const policy = { prune: true, pruneResources: true, pruneVolumes: true }
const onFailure = { restart_policy: { condition: 'on-failure', delay: '2s' } }
const long = { timeout: 900_000 }

serviceOr(
  'a Swarm and PostgreSQL',
  swarmAvailable() && postgresPrograms() !== null,
  'run scripts/test-services.sh release as root',
)('data on a real Swarm', () => {
  let swarm: Swarm
  let image = ''

  beforeAll(async () => {
    swarm = await startSwarm(2)
    image = await swarm.loadImage(['node', 'busybox'])
    await swarm.docker(['network', 'create', '--driver', 'overlay', 'link'])
  }, 300_000)

  afterAll(() => swarm?.stop(), 120_000)

  const on = (node: number) => ({ placement: { constraints: [`node.hostname == ${swarm.node(node).hostname}`] } })
  const volumesOn = async (node: number, prefix: string) =>
    (await swarm.node(node).docker(['volume', 'ls', '-qf', `name=^${prefix}`])).split('\n').filter(Boolean).toSorted()

  /** Each release is named `NAME-KEY`. `apps` has the Compose files by application and key. */
  const world = async (name: string, pruning = {}, spec = { policy, allow: {} }) => {
    const w = await realWorld(swarm, image, name, { pruning: { ...noPruning, prune: true, pruneVolumes: true, ...pruning } })
    const services = async () => (await swarm.get('/services?status=true')).filter(({ Spec }) => Spec.Name.startsWith(`${name}-`))
    onTestFinished(async () => {
      await w.close()
      for (const { ID } of await services()) await swarm.docker(['service', 'rm', ID])
    }, 120_000)
    const isSettled = ({ Spec, ServiceStatus: status, UpdateStatus: update }): boolean =>
      /exporter|gateway/.test(Spec.Name) ||
      (Spec.Mode.ReplicatedJob ? status.CompletedTasks > 0 : update?.State !== 'updating' && status.RunningTasks === status.DesiredTasks)
    const settled = () => w.polled(async () => (await services()).every(isSettled), 'the services have settled')
    const write = (apps, files = {}): void => {
      for (const [app, releases] of Object.entries(apps)) {
        files[`${app}.releases.yaml`] = releaseFile(Object.fromEntries(Object.keys(releases).map((key) => [`${name}-${key}`, {}])))
        for (const [key, compose] of Object.entries(releases)) files[`${name}-${key}.yml`] = JSON.stringify(compose)
      }
      w.repo.commit(files)
      w.declare(
        ...Object.keys(apps).map((app) => ({ name: app, policy: spec.policy, more: { allow: { networks: ['link'], ...spec.allow } } })),
      )
    }
    const run = (more = {}, deploy = {}) => w.service({ ...more, deploy: { ...on(1), update_config: { monitor: '1s' }, ...deploy } })
    return {
      ...w,
      run,
      write,
      settled,
      // The health check keeps it from ever being `running`. On the simulated clock, that moment could last a whole grace period.
      exporter: run({ command: ['false'], healthcheck: { test: ['CMD', 'false'] } }, { restart_policy: { delay: '10s' } }),
      open: async () => (await w.sweep()).items.filter(({ stage }) => stage !== 'spared'),
      why: async (key: string) => (await w.prune().service.explain(`${name}-${key}`))[0].why,
      override: (app: string) => w.prune().service.letPass(app, { actor: root, reason: 'it is meant' }),
      async push(apps, files = {}) {
        write(apps, files)
        await w.pass(2)
        expect((await w.prune().service.applications()).flatMap(({ error, faults }) => (error ? [error, faults] : []))).toEqual([])
        await settled()
        await w.pass()
      },
    }
  }
  const withData = (db) => ({ services: { db: { ...db, volumes: ['data:/data'] } }, volumes: { data: {} } })
  const linked = (compose) => ({ ...compose, networks: { default: { external: true, name: 'link' } } })

  it('needs manual review once in an ordinary month', long, async () => {
    const w = await world('month')
    const worker = w.run({}, onFailure)
    const ca = { ca: { file: 'ca.txt' } }
    const web = {
      services: { app: w.run({ configs: ['conf'], secrets: ['key'] }), migrate: w.run({ command: ['true'] }), admin: w.run(), worker },
      configs: { conf: { file: 'conf.txt' } },
      secrets: { key: { file: 'key.txt' } },
    }
    web.services.migrate.deploy = { mode: 'replicated-job' }
    const api = { services: { app: w.run({ configs: ['ca'] }) }, configs: ca }
    const proxy = w.run({ configs: ['ca'], ports: [{ target: 80, published: 8080, mode: 'host' }] })
    const edge = { services: { proxy }, configs: ca }
    const metrics = { services: { exporter: w.exporter, graphs: w.run() } }
    const preview = { services: { app: w.run() } }
    const apps = {
      shop: { web, api, search: withData(worker), pr1: preview, pr2: preview },
      infra: { edge, metrics },
      blog: { blog: withData(worker) },
    }
    const newImage = async (tag: string) => {
      for (const node of [1, 2]) await swarm.node(node).docker(['tag', image, `web:${tag}`])
      for (const key of ['app', 'migrate']) web.services[key].image = `web:${tag}`
    }
    const rename = (map, from: string, to: string): void => {
      map[to] = map[from]
      delete map[from]
    }
    const commits: (() => unknown)[] = [
      () => newImage('2'),
      () => w.repo.commit({ 'conf.txt': '2', 'key.txt': '2' }),
      () => newImage('3'),
      () => delete web.services.admin,
      () => rename(web.services, 'worker', 'queue'),
      () => delete apps.shop.search,
      () => ['pr1', 'pr2'].map((key) => delete apps.shop[key]),
      () => delete metrics.services.graphs,
      () => rename(apps, 'shop', 'store'),
      () => w.push(apps, { 'ca.txt': '2' }).then(() => w.repo.commit({ 'ca.txt': '3' })),
      () => rename(edge.services, 'proxy', 'gateway'),
      () => delete apps.blog,
    ]
    await w.push(apps, { 'conf.txt': '1', 'key.txt': '1', 'ca.txt': '1' })
    const asked = []
    for (const [index, commit] of commits.entries()) {
      await w.pass(1, 2.5 * day)
      await commit()
      await w.push(apps, { 'number.txt': String(index) })
      await w.pass(1, graceMs)
      const waiting = (await w.open()).find(({ stage }) => stage === 'waiting')
      if (waiting !== undefined) {
        asked.push([index + 1, waiting.why])
        await ((await w.sweep()).plan ? w.approve() : w.override(waiting.application))
      }
      await w.passUntil(async () => (await w.open()).every(({ stage }) => stage === 'retaining'), `commit ${index + 1} is pruned`)
    }
    expect(asked).toEqual([[7, mentions('needs approval')]])
    expect(await volumesOn(1, 'month')).toEqual(['month-blog_data'])
    await w.pass(1, 7 * day)
    const names = await namesOn(swarm, 'month')
    const dropped = names.filter((name) => /_(conf|key|ca|admin|worker|graphs|proxy)$|search|blog|pr\d_/.test(name))
    expect([dropped, await volumesOn(1, 'month'), await w.open()]).toEqual([[], [], []])
  })

  it.each([
    ['another application', 'other', 1, {}],
    ['a worker that exits with status 0', 'worker', 0, onFailure],
    ['a server that exits with status 0', 'server', 0, { ...onFailure, labels: { 'leasehold-role': 'server' } }],
    ['a service beside an overridden exporter', 'waived', 1, {}],
  ])('loses no volume that %s needs, even without a wait', long, async (_, name, status, deploy) => {
    const w = await world(name, { volumeGraceMs: 0 })
    const db = linked(withData(w.run({ command: ['busybox', 'httpd', '-f', '-h', '/etc'] }, { ...onFailure, endpoint_mode: 'dnsrr' })))
    const script = `while busybox timeout 3 busybox wget -qO- http://${name}-db_db/notes; do sleep 1; done; exit ${status}`
    const api = linked({ services: { app: w.run({ command: ['sh', '-c', script] }, deploy) } })
    const apps = { shop: { db, rest: linked({ services: name === 'waived' ? { exporter: w.exporter } : { app: w.run() } }) } }
    await w.push(apps)
    if (name === 'other') apps.other = { api }
    else apps.shop.api = api
    await w.push(apps)
    const isConnected = async () => {
      const id = (await swarm.docker(['ps', '-qf', `name=${name}-api_app`])).trim()
      return id !== '' && (await swarm.docker(['logs', id])) !== ''
    }
    await w.polled(isConnected, 'the client reaches the database')
    await w.pass(1, day)
    delete apps.shop.db
    await w.push(apps)
    if (name === 'waived') await w.override('shop')
    await w.pass(1, graceMs)
    expect(await w.stages()).toEqual([`${name}-db scaled`])
    const endings = async () => (await w.tasks(`${name}-api`)).filter((state) => state === 'failed' || state === 'complete').length
    await w.polled(async () => (await endings()) > status, 'the client has ended')
    await w.pass(1, graceMs)
    await w.polled(async () => (await w.tasks(`${name}-db`)).includes('running'), 'the database is restored')
    await w.pass(2, 60_000)
    if (name !== 'worker') await w.polled(isConnected, 'the client reaches the database again').then(w.settled)
    w.repo.commit({ 'file.txt': 'unrelated' })
    await w.pass(4, graceMs)
    expect((await w.tasks(`${name}-api`)).includes('running')).toBe(name !== 'worker')
    // The worker is reported as down, so prune offers no approval until it runs again.
    if (name === 'worker') {
      await swarm.docker(/start it again with "docker (.+?)"/.exec(await w.why('db'))[1].split(' '))
      await w.pass(4, graceMs)
    }
    expect([await volumesOn(1, name), await w.why('db')]).toEqual([
      [`${name}-db_data`],
      mentions(`${name}-api_app`, 'restored', '--approve'),
    ])
  })

  it('loses no volume of a renamed release, even without a wait', long, async () => {
    const w = await world('renamed', { volumeGraceMs: 0 })
    await w.push({ shop: { pg: withData(w.run()) } })
    const renamed = { shop: { postgres: withData(w.run()) } }
    w.write(renamed)
    await w.pass()
    await w.prune().service.apply('shop', { actor: root, approve: (await w.prune().service.application('shop')).planHash })
    await w.push(renamed)
    await w.pass(4, graceMs)
    expect([await volumesOn(1, 'renamed-pg'), await w.why('pg')]).toEqual([['renamed-pg_data'], mentions('renamed-postgres', '--approve')])
  })

  it('refuses to rename PostgreSQL directly, and keeps every row through the steps of the guide', long, async () => {
    const spec = { policy, allow: { volumes: ['mv-pg_data'] } }
    const w = await world('mv', {}, spec)
    const postgres = await loadPostgres(`${w.scratch.folder}/image`, [swarm.node(2).socket])
    const stack = (key: string) => ({
      services: { [key]: { ...postgres, volumes: ['data:/data'], deploy: on(2) } },
      volumes: { data: { name: 'mv-pg_data' } },
    })
    const { docker } = swarm.node(2)
    const writers = async () =>
      (await docker(['ps', '--filter', 'volume=mv-pg_data', '--format', '{{.Names}}'])).split('\n').filter(Boolean)
    const psql = async (query: string) => docker(['exec', (await writers())[0], 'psql', '-Atc', query])
    const shown = () => w.prune().service.application('shop')
    let rows = 0
    /** Waits until the service is the only writer, checks the rows, and adds 100. */
    const serves = async (service: string) => {
      await w.passUntil(async () => {
        const names = await writers()
        expect(names.length).toBeLessThan(2)
        return names[0]?.startsWith(`${service}.`) === true
      }, `${service} runs`)
      await w.polled(() => psql('create table if not exists orders (id int)').then(Boolean, () => false), `${service} accepts connections`)
      expect(Number(await psql('select count(*) from orders'))).toBe(rows)
      await psql('insert into orders select generate_series(1, 100)')
      rows += 100
    }
    w.write({ shop: { pg: stack('db') } })
    await serves('mv-pg_db')

    w.write({ shop: { pg: stack('postgres') } })
    await w.pass(3, graceMs)
    expect((await shown()).error).toEqual(mentions('syncPolicy.pruneFirst', 'docker service rm mv-pg_db'))
    expect(await namesOn(swarm, 'mv-pg_')).toEqual(['mv-pg_db', 'mv-pg_default'])

    spec.policy = { ...policy, pruneFirst: true }
    w.write({ shop: { pg: stack('postgres') } }, { 'file.txt': 'service' })
    await serves('mv-pg_postgres')
    w.write({ shop: { store: stack('postgres') } })
    await serves('mv-store_postgres')

    spec.policy = policy
    w.write({ shop: { store: stack('main') } })
    await w.pass(2)
    expect((await shown()).error).toContain('docker service rm mv-store_postgres')
    await swarm.docker(['service', 'rm', 'mv-store_postgres'])
    await serves('mv-store_main')
    await w.pass(2, 7 * day)
    expect([await psql('select count(*) from orders'), await w.open(), (await shown()).error]).toEqual(['400\n', [], null])
  })

  it('gives PostgreSQL its rows back after six days, and deletes those of a twin after eight', long, async () => {
    const w = await world('pg')
    const postgres = await loadPostgres(`${w.scratch.folder}/image`, [swarm.node(1).socket, swarm.node(2).socket])
    const [pinned, loose] = [withData({ ...postgres, deploy: on(2) }), withData(postgres)]
    const sql = async (node: number, key: string, text: string) => {
      const { docker } = swarm.node(node)
      const psql = async (query) => docker(['exec', (await docker(['ps', '-qf', `name=pg-${key}_db`])).trim(), 'psql', '-Atc', query])
      await w.polled(() => psql('select 1').then(Boolean, () => false), `${key} accepts connections`)
      return (await psql(text)).trim()
    }
    const notes = async () => (await w.prune().service.application('shop')).releases.flatMap((one) => one.notes.map(({ text }) => text))
    await swarm.node(2).setAvailability('pause')
    await w.push({ shop: { rest: w.idle, loose } })
    await swarm.node(2).setAvailability('active')
    await w.push({ shop: { rest: w.idle, loose, pinned, twin: pinned } })
    await sql(2, 'pinned', 'create table orders as select 42')
    await sql(1, 'loose', 'create table orders as select 43')

    await w.push({ shop: { rest: w.idle } })
    await w.approve()
    await w.passUntil(async () => (await w.open()).every(({ stage }) => stage === 'retaining'), 'only the volumes remain')
    const { hostname } = swarm.node(1)
    expect([await namesOn(swarm, 'pg-loose'), await w.why('loose')]).toEqual([[], mentions(hostname)])
    await w.restart()
    await w.pass(6, day)

    await swarm.node(1).setAvailability('pause')
    w.write({ shop: { rest: w.idle, loose, pinned } })
    expect((await w.prune().service.plan('shop'))[0].plan.text).toEqual(mentions('pg-loose_data is reused', hostname))
    await w.pass(2)
    await swarm.node(1).setAvailability('active')
    await w.settled()
    expect([await sql(2, 'pinned', 'table orders'), await volumesOn(2, 'pg-twin')]).toEqual(['42', ['pg-twin_data']])
    await w.pass(2, day)
    expect([await volumesOn(2, 'pg-twin'), await notes()]).toEqual([[], []])
    expect([await sql(1, 'loose', 'table orders'), await notes()]).toEqual(['43', []])
  })
})
