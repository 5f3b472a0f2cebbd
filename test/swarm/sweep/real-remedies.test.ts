/** Follows the printed remedies literally, on a real Swarm of two nodes. The controller's clock is simulated. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { realWorld } from '../../support/prune-real.ts'
import { engineAvailable } from '../../support/services/engines.ts'
import { loadPostgres } from '../../support/services/postgres-image.ts'
import { postgresPrograms } from '../../support/services/postgres.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable, type Swarm } from '../../support/services/swarm.ts'

const long = { timeout: 600_000 }
const pruning = { prune: true, pruneResources: true }
const commandIn = (text) => /run "docker (.+?)"/.exec(text)[1].split(' ')

serviceOr(
  'a Swarm and PostgreSQL',
  swarmAvailable() && postgresPrograms() !== null,
  'run scripts/test-services.sh release as root',
)('the printed remedies', () => {
  let swarm: Swarm
  let image = ''
  let postgres

  beforeAll(async () => {
    swarm = await startSwarm(2)
    image = await swarm.loadImage()
    postgres = await loadPostgres(`${swarm.socket}.image`, [swarm.node(1).socket, swarm.node(2).socket])
  }, 300_000)

  afterAll(() => swarm?.stop(), 120_000)

  /** Deploys `app` without a constraint, with its data on node 2. */
  const world = async (name: string, app: object, policy = {}) => {
    const w = await realWorld(swarm, image, name)
    onTestFinished(() => w.close(), 120_000)
    const stack = (key: string, more = {}) => ({
      services: { [key]: { ...w.service(app), volumes: ['data:/data'], ...more } },
      volumes: { data: {} },
    })
    const { docker } = swarm.node(2)
    const writers = async () => (await docker(['ps', '-f', `volume=${name}_data`, '--format', '{{.Names}}'])).split('\n').filter(Boolean)
    const containerOf = async (key: string) => (await writers()).find((one) => one.startsWith(`${name}_${key}.`))
    const error = async () => (await w.prune().service.application(name)).error
    await swarm.node(1).setAvailability('pause')
    await w.deploy(stack('app'), 1, { policy })
    await swarm.node(1).setAvailability('active')
    await w.pass()
    return {
      ...w,
      stack,
      error,
      writers,
      containerOf,
      exec: async (key: string, ...command: string[]) => (await docker(['exec', await containerOf(key), ...command])).trim(),
      async push(compose: object) {
        w.repo.commit(w.filesOf(name, compose))
        await w.pass(2)
        return error()
      },
      startsAlone: (key: string) =>
        w.passUntil(async () => {
          expect((await writers()).length).toBeLessThan(2)
          return (await containerOf(key)) !== undefined
        }, `${key} runs`),
    }
  }

  const sql = async (w, key: string, query: string) => {
    await w.polled(() => w.exec(key, 'psql', '-c', 'select 1').then(Boolean, () => false), `${key} accepts connections`)
    return w.exec(key, 'psql', '-Atc', query)
  }
  const fill = (w) => sql(w, 'app', 'create table orders as select generate_series(1, 100)')
  const expectRows = async (w) => {
    await w.startsAlone('db')
    expect([await sql(w, 'db', 'select count(*) from orders'), await w.volumes([1]), await w.error()]).toEqual(['100', [''], null])
  }

  it('keep every row after docker service rm', long, async () => {
    const w = await world('rm', postgres)
    await fill(w)
    const refusal = await w.push(w.stack('db'))
    expect(refusal).not.toContain('syncPolicy')
    await swarm.docker(commandIn(refusal))
    await w.polled(async () => (await w.tasks()).length === 0, 'Swarm has forgotten the tasks')
    await w.restart()
    await expectRows(w)
  })

  it('keep every row after pruneFirst', long, async () => {
    const w = await world('first', postgres, pruning)
    await fill(w)
    const [, key] = /set syncPolicy\.(\w+) to delete first_app before/.exec(await w.push(w.stack('db')))
    w.declare({ name: 'first', policy: { ...pruning, [key]: true } })
    await expectRows(w)
  })

  it('name the role label when a database has stopped cleanly', long, async () => {
    const w = await world('back', { ...postgres, deploy: { restart_policy: { condition: 'on-failure' } } })
    const shown = async () => (await w.prune().service.application('back')).releases[0]
    await fill(w)
    await w.pass(2)
    await swarm.node(2).docker(['stop', await w.containerOf('app')])
    await w.passUntil(async () => (await shown()).health === 'degraded', 'the stop is reported')
    expect((await shown()).healthReason).toContain('leasehold-role')
    await swarm.docker(['service', 'rm', 'back_app'])
  })

  it('keep the rows of an adopted database through a new image', long, async () => {
    const w = await realWorld(swarm, image, 'hand')
    onTestFinished(() => w.close(), 120_000)
    const busy = w.service({ deploy: { replicas: 2, placement: { constraints: ['node.role == worker'] } } })
    const stack = (more = {}) => ({
      version: '3.9',
      services: { db: { ...postgres, volumes: ['data:/data'], ...more }, busy },
      volumes: { data: {} },
    })
    const containerOn = async (node: number) => (await swarm.node(node).docker(['ps', '-qf', 'volume=hand_data'])).trim()
    const on = (node: number) => ({
      ...w,
      exec: async (_key: string, ...command: string[]) =>
        (await swarm.node(node).docker(['exec', await containerOn(node), ...command])).trim(),
    })
    const plan = async () => (await w.prune().service.plan('hand'))[0].plan
    const warnings = async () => (await w.prune().service.application('hand')).releases[0].notes.map(({ text }) => text)
    const releases = { 'hand.releases.yaml': JSON.stringify({ releases: [{ name: 'hand', compose: ['hand.yml'], adopt: true }] }) }
    const commit = (compose: object) => w.repo.commit({ ...w.filesOf('hand', compose), ...releases })

    writeFileSync(join(w.scratch.folder, 'hand.yml'), JSON.stringify(stack()))
    await swarm.node(1).setAvailability('pause')
    await swarm.docker(['stack', 'deploy', '--resolve-image', 'never', '-c', join(w.scratch.folder, 'hand.yml'), 'hand'])
    await w.running(3)
    await swarm.node(1).setAvailability('active')
    await fill(on(2))
    const container = await containerOn(2)

    commit(stack())
    w.declare({ name: 'hand' })
    await w.pass()
    const adoption = await plan()
    expect(adoption.text).not.toContain('(restarts)')
    await w.prune().service.apply('hand', { actor: root, approve: adoption.hash })
    await w.pass(2)
    expect(await w.prune().service.application('hand')).toMatchObject({ sync: 'synced', drift: 'none', error: null })
    expect([await containerOn(2), await sql(on(2), 'db', 'select count(*) from orders')]).toEqual([container, '100'])
    expect(await w.tasks()).toEqual(['running', 'running', 'running'])

    const next = { image: 'test-postgres:2' }
    for (const node of [1, 2]) await swarm.node(node).docker(['tag', postgres.image, next.image])
    commit(stack(next))
    await w.passUntil(async () => !['', container].includes(await containerOn(2)), 'the new image runs')
    expect([await sql(on(2), 'db', 'select count(*) from orders'), await warnings()]).toEqual(['100', []])
  })

  it('keep the uploaded files after the label, which does not cover the next rename', long, async () => {
    const w = await world('files', {})
    await w.exec('app', 'sh', '-c', 'echo photo > /data/upload')
    const [, key, value] = /never a database, set (\S+): "(.+?)" in the deploy.labels of files_web$/.exec(await w.push(w.stack('web')))
    const deploy = { labels: { [key]: value } }
    expect(await w.push(w.stack('web', { deploy }))).toBeNull()
    await w.running(2)
    expect([await w.exec('web', 'cat', '/data/upload'), await w.volumes([1])]).toEqual(['photo', ['']])
    expect(await w.push(w.stack('www', { deploy }))).toMatch(/^files: service files_www would write .* dropped service files_web/)
  })

  it('are not needed to replace a failed job', long, async () => {
    const w = await world('job', {})
    const withJob = (key: string, command: string) => {
      const deploy = { mode: 'replicated-job', restart_policy: { condition: 'none' } }
      const compose = w.stack(key, { command: ['sh', '-c', command], deploy })
      return { ...compose, services: { ...compose.services, ...w.stack('app').services } }
    }
    await w.push(withJob('migrate', 'exit 1'))
    await w.polled(async () => (await w.tasks()).includes('failed'), 'the job has failed')
    await w.push(withJob('hotfix', 'exit 0'))
    await w.passUntil(async () => (await w.tasks()).includes('complete'), 'the hotfix has completed')
  })

  // This test removes node 2, so it is the last.
  it('restore a service only after its stopping task, or after its node is removed', long, async () => {
    const command = ['sh', '-c', 'until [ -e /stop ]; do sleep 1; done']
    const w = await world('slow', { command, stop_signal: 'SIGTERM', stop_grace_period: '10m' }, pruning)
    const replicas = async () => (await swarm.get('/services/slow_app')).Spec.Mode.Replicated.Replicas
    const stack = w.stack('app', { deploy: { placement: { constraints: ['node.role == worker'] } } })
    await w.push(stack)
    const dropAndRevert = async () => {
      w.repo.commit(w.filesOf('slow', { services: { idle: w.idle.services.app } }))
      await w.reaches('scaled')
      expect([await w.push(stack), await replicas()]).toEqual([mentions('stopping task of slow_app'), 0])
    }
    await dropAndRevert()
    await w.exec('app', 'sh', '-c', ': > /stop')
    await w.polled(async () => (await w.writers()).length === 0, 'the task has stopped')
    await w.startsAlone('app')
    await w.running(1)

    await dropAndRevert()
    await swarm.node(2).kill('SIGKILL')
    await w.passUntil(async () => (await w.error()).includes(`${swarm.node(2).hostname}, which is down`), 'the node is down')
    await swarm.docker(commandIn(await w.error()))
    await w.passUntil(async () => (await replicas()) === 1, 'the service is restored')
  })
})

for (const engine of ['installed', '26'] as const)
  serviceOr(
    `a Swarm of the Engine "${engine}"`,
    swarmAvailable() && engineAvailable(engine),
    'run scripts/test-services.sh release as root',
  )(`dropped jobs on the Engine "${engine}"`, () => {
    it('are removed, after the printed remedy where the Engine leaves a container in the way', long, async () => {
      const swarm = await startSwarm(1, engine)
      onTestFinished(() => swarm.stop(), 120_000)
      const w = await realWorld(swarm, await swarm.loadImage(), 'jobs')
      onTestFinished(() => w.close(), 120_000)
      const job = (command: string) =>
        w.service({ command: ['sh', '-c', command], deploy: { mode: 'replicated-job', restart_policy: { condition: 'none' } } })
      const app = w.service()
      const volumes = { data: {} }
      await w.deploy({ services: { app, done: { ...job('exit 0'), volumes: ['data:/data'] } }, volumes }, 1, { policy: pruning })
      await w.polled(async () => (await w.tasks()).includes('complete'), 'the job has completed')
      const drop = async (name: string) => {
        w.repo.commit(w.filesOf('jobs', { services: { app } }))
        await w.passUntil(async () => !(await w.names()).includes(name), `${name} is deleted`)
      }
      const hasEnded = async () => (await w.sweep()).items.every(({ stage }) => stage === 'spared')
      await w.pass()
      await drop('jobs_done')
      await w.passUntil(hasEnded, 'the first removal ends')

      w.repo.commit(w.filesOf('jobs', { services: { app, slow: job('sleep 3600') } }))
      await w.pass()
      await w.polled(async () => (await swarm.docker(['ps', '-qf', 'name=jobs_slow'])) !== '', 'the second job runs')
      await drop('jobs_slow')
      const keepsTasks = (await swarm.get('/version')).Version.startsWith('20.10')
      if (keepsTasks) await swarm.docker(commandIn((await w.prune().service.explain('jobs_slow'))[0].why))
      await w.passUntil(hasEnded, 'the second removal ends')
      expect([await w.names(), await swarm.docker(['ps', '-qf', 'name=jobs_slow'])]).toEqual([['jobs_app', 'jobs_default'], ''])

      w.declare()
      if (keepsTasks) {
        await w.reaches('residual')
        await swarm.docker(commandIn((await w.sweep()).items[0].why))
      }
      await w.ends()
      expect([await w.names(), await w.volumes([1])]).toEqual([[], ['']])
    })
  })
