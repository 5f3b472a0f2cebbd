/** 100 jobs in real Docker boxes, with random cancellations and five kills of the controller. `LEASEHOLD_SEED` repeats the choices. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { runnersEnvironment, startRunners } from '../support/github/program.ts'
import { startGitHub, writeRunner } from '../support/github/server.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { makeImage, startDocker } from '../support/services/docker.ts'
import { until } from '../support/until.ts'

/** A container cannot reach loopback, so this runner talks to the test through files in its volume. */
const runScript = `#!/bin/sh
cd /work && env > new && mv new environment
until [ -e job ]; do sleep 0.2; done
sleep "$(cat job)"
: > finished
`
const [jobCount, kills] = [100, 5]

withDocker('runners in Docker boxes', () => {
  it('run each job once, and leave no box or registration', { timeout: 900_000 }, async () => {
    let seed = Number(process.env.LEASEHOLD_SEED ?? 1 + (Date.now() % 1e6))
    const replay = `LEASEHOLD_SEED=${seed}`
    const random = () => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647
    const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-runners-kill-')))
    const home = join(root, 'controller')
    mkdirSync(home)
    const engine = await startDocker()
    const github = Object.assign(await startGitHub(), { sessionMs: 1000 })
    let controller
    onTestFinished(async () => {
      await controller?.end()
      await Promise.all([github.stop(), killCoordinators()])
      await engine.stop()
      rmSync(root, { recursive: true })
    }, 120_000)
    writeRunner(join(root, 'image/opt/actions-runner'), runScript)
    await makeImage(join(root, 'image'), engine.host, ['dd', 'tail'])
    const config = { host: engine.host, image: engine.image, graceSeconds: 0 }
    const backends = JSON.stringify({ docker: { provider: 'docker', config } })
    const coordinator = await startCoordinator({ data: root, port: await freePort(), env: { LEASEHOLD_BACKENDS: backends } })
    const leases = async () => (await request(coordinator, coordinator.token(), 'GET', '/v1/leases?limit=500')).body.leases

    const volumes = join(dirname(engine.host.slice('unix://'.length)), 'data/volumes')
    const [folders, environments] = [new Map(), []]
    const read = (file) => {
      try {
        return readFileSync(file, 'utf8')
      } catch {
        return null
      }
    }
    const relay = () => {
      for (const folder of readdirSync(volumes).map((name) => join(volumes, name, '_data'))) {
        const environment = read(join(folder, 'environment'))
        const secret = /^ACTIONS_RUNNER_INPUT_JITCONFIG=(.*)/m.exec(environment ?? '')?.[1]
        if (!secret || folders.has(secret)) continue
        folders.set(secret, folder)
        environments.push(environment)
        github.connect(secret)
      }
      for (const job of github.jobs.filter(({ state }) => state === 'running')) {
        const folder = folders.get(job.runner.secret)
        if (existsSync(join(folder, 'finished'))) github.finish(job)
        else if (!existsSync(folder)) github.finish(job, 'its box was deleted')
        else if (!existsSync(join(folder, 'job'))) writeFileSync(join(folder, 'job'), job.seconds)
      }
    }
    const relaying = setInterval(relay, 50)
    onTestFinished(() => clearInterval(relaying))

    const env = { LEASEHOLD_URL: coordinator.url, LEASEHOLD_TOKEN: coordinator.token(), LEASEHOLD_DATA: home }
    const start = () => startRunners(home, { ...env, ...runnersEnvironment(github, { backend: 'docker', max: 8 }) })
    const open = () => github.jobs.filter(({ state }) => state !== 'completed')
    const killAt = Array.from({ length: kills }, (_, index) => 10 + index * 18 + Math.floor(random() * 15))
    controller = start()
    for (let index = 0; index < jobCount; index++) {
      // Few enough that cancellations also reduce the demand.
      const most = 2 + Math.floor(random() * 9)
      await until(() => open().length < most, `jobs finish (${replay})\n${controller.log().slice(-2000)}`, 120_000)
      github.queue({ name: `job ${index}`, seconds: (random() * 3).toFixed(1) })
      if (random() < 0.2) github.cancel(open()[Math.floor(random() * open().length)])
      if (!killAt.includes(index)) continue
      const calls = github.requests.length + 1 + Math.floor(random() * 6)
      await until(() => github.requests.length >= calls || open().length === 0, 'the controller is at work', 120_000)
      expect(await controller.end()).toBeNull()
      controller = start()
    }
    await until(() => open().length === 0, `every job has ended (${replay})`, 120_000)
    // Surplus runners are kept for two minutes.
    await until(async () => (await leases()).every(({ cleanup }) => cleanup.state === 'gone'), `every box is deleted (${replay})`, 240_000)
    await until(() => readdirSync(join(home, 'claims')).every((name) => name.startsWith('.')), `no claim is left (${replay})`)

    const remaining = github.jobs.filter(({ result }) => result !== 'canceled')
    expect(remaining.length, replay).toBeGreaterThan(50)
    expect(
      remaining.map(({ result, runs }) => [result, runs]),
      replay,
    ).toEqual(remaining.map(() => ['succeeded', 1]))
    const ended = new Map((await leases()).map((lease) => [lease.id, lease]))
    for (const { name, runner, finishedAt } of github.jobs.filter((job) => job.runner)) {
      const { state, endedAt, labels } = ended.get(runner.name)
      expect([state, Date.parse(endedAt) >= finishedAt, labels.job], replay).toEqual(['released', true, name])
    }
    const docker = (...words) => execFileSync('docker', ['--host', engine.host, ...words, '--quiet'], { encoding: 'utf8' })
    expect([docker('ps', '--all'), docker('volume', 'ls'), github.runners.size], replay).toEqual(['', '', 0])
    expect(environments.filter((text) => /lh[tx]_|TOKEN/.test(text))).toEqual([])
  })
})
