/** A box with PostgreSQL and Redis, beside Docker Compose on the same Engine and images. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { openWorld } from '../library/world.ts'
import { startDocker } from '../support/services/docker.ts'
import { cache, clientImage, db, importServiceImages } from '../support/services/service-images.ts'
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
    test: { image: clientImage, environment: env, depends_on: { db: healthy, cache: healthy } },
  },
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
        const start = performance.now()
        if ((await run()).trim() !== '7') throw new Error(`the query of ${name} failed`)
        // The first round creates the reused box.
        if (round > 0) times[name].push(performance.now() - start)
      }
    const row = (name, what, target): Row => {
      const [ms, composeMs] = [times[name], times.compose].map((all) => Math.round(median(all)))
      return { bench: 'services', database: '-', what, target, figures: { ms, composeMs, ratio: Number((ms / composeMs).toFixed(2)) } }
    }
    return [row('fresh', 'the first query and a verified deletion', '1.3'), row('reused', 'the first query in a reused box', '0.25')]
  } finally {
    await world.close()
    await engine.stop()
  }
}
