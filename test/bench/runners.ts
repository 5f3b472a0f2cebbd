/** GitHub Actions runners on the fake GitHub: the start from a warm pool of Docker boxes, and the calls for a crowd of jobs. Needs root. */
import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { freePort, leasehold, request, startCoordinator } from '../support/coordinator.ts'
import { runnersEnvironment, startRunners } from '../support/github/program.ts'
import { startGitHub, writeRunner } from '../support/github/server.ts'
import { dockerProblem, makeImage, startDocker } from '../support/services/docker.ts'
import { until } from '../support/until.ts'
import { placeFor } from './served.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'

const crowd = 200

/** The runner is in the image. It shows its start by writing its secret into its volume. */
const warmStart = async (database: BenchDatabase): Promise<Row['figures']> => {
  const { data, options, remove } = placeFor(database)
  const [engine, github] = [await startDocker(), await startGitHub()]
  let coordinator, controller
  try {
    writeRunner(join(data, 'image/opt/actions-runner'), '#!/bin/sh\necho "$ACTIONS_RUNNER_INPUT_JITCONFIG" > /work/secret\nsleep 600\n')
    await makeImage(join(data, 'image'), engine.host, ['dd', 'tail'])
    const env = {
      LEASEHOLD_BACKENDS: JSON.stringify({
        docker: { provider: 'docker', config: { host: engine.host, image: engine.image, graceSeconds: 0 } },
      }),
      LEASEHOLD_FLEETS: JSON.stringify({ warm: { size: 1, backend: 'docker' } }),
    }
    coordinator = await startCoordinator({ ...options, port: await freePort(), env: { ...options.env, ...env } })
    const client = { LEASEHOLD_DATA: data, PATH: `${dirname(process.execPath)}:${process.env['PATH']}` }
    controller = startRunners(data, { ...client, ...runnersEnvironment(github, { fleet: 'warm' }) })
    await until(() => controller.log().includes('listening for jobs'), 'the controller listens')
    const settled = async () => {
      const [{ ready, coming, taken, ending }] = (await request(coordinator, coordinator.token(), 'GET', '/v1/fleets')).body.fleets
      return ready > 0 && coming + taken + ending === 0
    }
    const volumes = join(dirname(engine.host.slice('unix://'.length)), 'data/volumes')
    const secretFile = () =>
      readdirSync(volumes)
        .map((name) => join(volumes, name, '_data/secret'))
        .find((file) => existsSync(file))
    const [runMs, runnerMs] = [[], []]
    for (let round = -1; round < 3 * rounds; round++) {
      await until(settled, 'the pool is ready', 120_000)
      const start = performance.now()
      const { status, stderr } = await leasehold(['run', '--fleet', 'warm', '--', 'true'], { env: client, cwd: data })
      if (status !== 0) throw new Error(stderr)
      if (round >= 0) runMs.push(performance.now() - start)
      await until(settled, 'the pool is ready', 120_000)
      const job = github.queue()
      const file = await until(secretFile, 'the runner has started')
      if (round >= 0) runnerMs.push(Date.now() - job.assignedAt)
      await sleep(200)
      github.connect(readFileSync(file, 'utf8').trim())
      github.finish(job)
      await until(() => !existsSync(file), 'its box is deleted')
    }
    return { runnerMs: Math.round(median(runnerMs)), runMs: Math.round(median(runMs)), ratioToRun: ratio(runnerMs, runMs) }
  } finally {
    await controller?.end()
    await Promise.all([github.stop(), coordinator?.stop()])
    await engine.stop()
    remove()
  }
}

export const runners = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const problem = dockerProblem()
  if (problem !== null) throw new Error(`the runners benchmark needs a Docker Engine: ${problem}`)
  const args = ['--no-warnings', join(import.meta.dirname, 'runners-crowd-run.ts'), String(crowd)]
  const about = { bench: 'runners', database: database.name }
  return [
    {
      ...about,
      what: 'from assignment to a started runner in a warm Docker box, beside "run --fleet warm -- true"',
      target: '2',
      figures: await warmStart(database),
    },
    {
      ...about,
      what: `${crowd} jobs at once, in virtual time`,
      target: '1500 registrations in 5 minutes and 5000 REST calls an hour, none throttled',
      figures: JSON.parse((await promisify(execFile)(process.execPath, args)).stdout),
    },
  ]
}
