/** A box with PostgreSQL and Redis, beside Docker Compose on the same Engine and images. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { openWorld } from '../library/world.ts'
import { startDocker } from '../support/services/docker.ts'
import { cache, clientImage, db, importServiceImages } from '../support/services/service-images.ts'
import { until } from '../support/until.ts'
import { installedProgram } from './commands.ts'
import { median, type BenchDatabase, type Row } from './shared.ts'

const rounds = 7
const root = join(import.meta.dirname, '../..')
const query = ['psql', '-At', '-h', 'db', '-U', 'postgres', '-c', 'select 7']
const env = { PGPASSWORD: db.env.POSTGRES_PASSWORD }
const check = (...test) => ({ test: ['CMD', ...test], interval: '1s', retries: 60 })
const healthy = { condition: 'service_healthy' }
const composeFile = {
  services: {
    db: { image: db.image, environment: db.env, stop_signal: 'SIGINT', healthcheck: check('pg_isready', '-h', '127.0.0.1') },
    cache: { image: cache.image, healthcheck: check('redis-cli', 'ping') },
    test: {
      image: clientImage,
      command: ['sleep', '1d'],
      stop_signal: 'SIGKILL',
      environment: env,
      depends_on: { db: healthy, cache: healthy },
    },
  },
}

const timed = async (run) => {
  const start = performance.now()
  const answer = (await run()).trim()
  if (answer !== '7') throw new Error(`the query answered "${answer}"`)
  return performance.now() - start
}

export const services = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const engine = await startDocker('own')
  const { host } = engine
  const world = await openWorld('direct', () => ({ provider: 'docker', settings: { host, image: clientImage, pull: 'never' } }))
  try {
    importServiceImages(host)
    const program = installedProgram()
    world.write({ 'compose.yaml': JSON.stringify(composeFile), '.leasehold.yml': JSON.stringify({ env, services: { db, cache } }) })
    const options = { cwd: world.folder, env: { ...world.options.environment, DOCKER_HOST: host } }
    const output = async (file, words) => {
      const running = promisify(execFile)(file, words, options)
      running.child.stdin.end()
      return (await running).stdout
    }
    const compose = (...words) => output(join(root, '.tmp/deploy/bin/docker-compose'), words)
    const contenders = {
      compose: async () => (await compose('run', '--rm', '-T', 'test', ...query)) + (await compose('down', '-v')),
      fresh: () => output(program, ['run', '--', ...query]),
      reused: () => output(program, ['run', '--reuse', '.', '--', ...query]),
    }
    const times = { compose: [], fresh: [], reused: [] }
    for (let round = 0; round <= rounds; round++)
      for (const [name, run] of Object.entries(contenders)) {
        const ms = await timed(run)
        // The first round creates the reused box.
        if (round > 0) times[name].push(ms)
      }
    const row = (name, what, target): Row => {
      const [ms, composeMs] = [times[name], times.compose].map((all) => Math.round(median(all)))
      return { bench: 'services', database: '-', what, target, figures: { ms, composeMs, ratio: Number((ms / composeMs).toFixed(2)) } }
    }
    const rows = [row('fresh', 'the first query and a verified deletion', '1.3'), row('reused', 'the first query in a reused box', '0.25')]

    const install = { run: 'echo once >> /installs', files: [] }
    world.write({ '.leasehold.yml': JSON.stringify({ env, services: { db, cache }, sync: true, install }) })
    const afterPause = { warm: [], woken: [], compose: [] }
    await contenders.reused()
    await compose('up', '--wait')
    for (let round = 0; round < rounds; round++) {
      await compose('stop')
      afterPause.warm.push(await timed(contenders.reused))
      await output(program, ['heartbeat', '.', '--idle', '1s'])
      await until(async () => (await output('docker', ['ps', '--quiet'])) === '', 'the guard stops the box')
      afterPause.woken.push(await timed(contenders.reused))
      afterPause.compose.push(await timed(() => compose('up', '--wait').then(() => compose('exec', '-T', 'test', ...query))))
    }
    if (
      (await output(program, ['ssh', '.', '--', 'cat', '/installs'])) !== 'once\n' ||
      (await world.json('list', '--state', 'active')).length > 1
    )
      throw new Error('the install ran again')
    const [warmMs, ms, composeMs] = Object.values(afterPause).map((all) => Math.round(median(all)))
    const figures = { ms, warmMs, composeMs, ratio: Number((ms / warmMs).toFixed(2)), composeRatio: Number((ms / composeMs).toFixed(2)) }
    return [...rows, { bench: 'services', database: '-', what: 'the first query after an expiry, to a warm run', target: '3', figures }]
  } finally {
    await world.close()
    await engine.stop()
  }
}
