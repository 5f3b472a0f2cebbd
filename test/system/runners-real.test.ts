/** GitHub's own runner in process boxes, under the real executable and coordinator, on the fake GitHub. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { checkout } from '../action/runner.ts'
import { freePort, request, startCoordinator } from '../support/coordinator.ts'
import { runnersEnvironment, startRunners } from '../support/github/program.ts'
import { realRunnerSuite, startGitHubWithRunner } from '../support/github/real-runner.ts'
import { forRelease } from '../support/services/skip.ts'
import { until } from '../support/until.ts'

realRunnerSuite("GitHub's runner", () => {
  const slow = { timeout: 240_000 }
  let root, coordinator, github, controller
  const api = async (method, path, body) => (await request(coordinator, coordinator.token(), method, path, body)).body
  const leases = async () => (await api('GET', '/v1/leases')).leases
  const allGone = () => until(async () => (await leases()).every(({ cleanup }) => cleanup.state === 'gone'), 'every box is deleted', 60_000)
  const start = (set) => {
    const client = { LEASEHOLD_URL: coordinator.url, LEASEHOLD_TOKEN: coordinator.token(), LEASEHOLD_DATA: root }
    controller = startRunners(root, { ...client, ...runnersEnvironment(github, { allowProcess: true, ...set }) })
  }
  const ended = (job) => until(() => job.result, 'the job has ended', 120_000)
  const reaches = (name) => until(() => existsSync(join(root, name)), `the job has written ${name}`, 120_000)

  beforeAll(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-runners-real-')))
    coordinator = await startCoordinator({ data: root, port: await freePort() })
  }, 60_000)
  beforeEach(async () => {
    github = Object.assign(await startGitHubWithRunner(), { sessionMs: 500 })
  }, 60_000)
  afterEach(async () => {
    await controller.end()
    await github.stop()
    for (const { id } of await leases()) await api('POST', `/v1/leases/${id}/release`, { delete: true })
    await allGone()
  }, 90_000)
  afterAll(async () => {
    await coordinator.stop()
    rmSync(root, { recursive: true })
  })

  it("runs a job with the set's labels and variables, and its box is deleted", slow, async () => {
    start({ labels: ['self-hosted', 'linux'], env: { GREETING: 'hello' } })
    const job = github.queue({ runsOn: ['self-hosted', 'linux'], run: 'echo "$GREETING from $RUNNER_NAME on $ImageOS"; env' })
    expect(await ended(job)).toBe('succeeded')
    expect(job.output).toMatch(new RegExp(`hello from ${job.runner.name} on [a-z]+\\d+\n`))
    expect(job.output).not.toMatch(/JITCONFIG=.|lh[tx]_|FAKE_GITHUB_TOKEN/)
    await allGone()
    expect([github.runners.size, controller.log()]).toEqual([0, expect.not.stringContaining('runner failed')])
  })

  forRelease(describe)('when things go wrong', () => {
    it('runs the always() steps of a cancelled job before its box is deleted', slow, async () => {
      start()
      const steps = [{ run: `touch ${root}/cancel; exec sleep 600` }, { run: 'echo "cleaned $((1 + 1))"', if: 'always()' }]
      const job = github.queue({ steps })
      await reaches('cancel')
      github.cancel(job)
      expect([await ended(job), job.output]).toEqual(['canceled', expect.stringContaining('cleaned 2')])
      await allGone()
    })

    it('reports a job that outlasts jobTimeout while the controller is dead', slow, async () => {
      // The box reads its clock with `date`.
      const date = execFileSync('sh', ['-c', 'command -v date'], { encoding: 'utf8' }).trim()
      const advance = (minutes) => writeFileSync(join(root, 'minutes'), String(minutes))
      mkdirSync(join(root, 'bin'))
      const shim = `#!/bin/sh\nminutes=$(cat ${root}/minutes)\ntouch ${root}/read-$minutes\nexec ${date} -d "$minutes minutes" "$@"\n`
      writeFileSync(join(root, 'bin/date'), shim, { mode: 0o755 })
      advance(0)
      start({ jobTimeout: '1h', env: { PATH: `${root}/bin:${process.env.PATH}` } })
      const steps = [
        { run: `touch ${root}/long; sleep 600` },
        { run: `echo "cleaned $((1 + 1))"; touch ${root}/hung; exec sleep 600`, if: 'always()' },
      ]
      const job = github.queue({ steps })
      await reaches('long')
      await controller.end()
      advance(60)
      await reaches('read-60')
      rmSync(join(root, 'read-60'))
      await reaches('read-60')
      expect(existsSync(join(root, 'hung'))).toBe(false)
      advance(73)
      await reaches('hung')
      advance(74)
      expect([await ended(job), (await leases())[0].state]).toEqual(['failed', 'active'])
      expect(job.output).toMatch(/\[error\]Leasehold stopped this job.*cleaned 2/s)
      start()
      await allGone()
    })

    it('passes on why the runner could not connect', slow, async () => {
      github.refusesRunners = true
      start()
      github.queue()
      await until(() => controller.log().includes('runner started'), 'the runner was started', 120_000)
      const cli = (...words) =>
        execFileSync(join(checkout, 'bin/leasehold'), words, {
          env: { PATH: process.env.PATH, LEASEHOLD_DATA: root },
          cwd: root,
          encoding: 'utf8',
          stdio: 'pipe',
        })
      const [{ id }] = await leases()
      await until(() => cli('logs', id).includes('connect error'), 'the runner has tried to connect', 120_000)
      cli('kill', id)
      // A new controller checks each box at once.
      await controller.end('SIGTERM')
      start()
      await until(() => controller.log().includes('runner failed'), 'the failure is reported', 60_000)
      expect(controller.log()).toMatch(/runner failed: .*Runner connect error.*in _diag: .*(400|BadRequest)/)
    })
  })

  forRelease(describe)("with Leasehold's action", () => {
    it('runs its main step, a later step in the leased box, and its post step', slow, async () => {
      // The action's box is on this machine too, and cannot be entered from another PID namespace.
      await api('POST', '/v1/backends', { name: 'plain', provider: 'process', config: { mode: 'session' } })
      start({ backend: 'plain', env: { PATH: `${dirname(process.execPath)}:/usr/bin:/bin` } })
      const { secret: token } = await api('POST', '/v1/tokens', { name: 'job', role: 'user', project: 'default' })
      // This runner predates the name `node24`.
      const copy = `mkdir own && ln -s ${checkout}/action own/ && sed s/node24/node20/ ${checkout}/action.yml > own/action.yml`
      const job = github.queue({
        steps: [
          { run: copy },
          { uses: './own', with: { url: coordinator.url, token, slug: 'inner', run: 'echo "first in $LEASEHOLD_LEASE_ID"' } },
          { run: 'echo "second in $LEASEHOLD_LEASE_ID"', shell: 'leasehold-shell {0}' },
        ],
      })
      expect(await ended(job), job.output).toBe('succeeded')
      const { id, state } = (await leases()).find(({ slug }) => slug === 'inner')
      expect([state, job.output]).toEqual([
        'released',
        expect.stringMatching(new RegExp(`first in ${id}.*second in ${id}.*${id} released`, 's')),
      ])
      await allGone()
    })
  })
})
