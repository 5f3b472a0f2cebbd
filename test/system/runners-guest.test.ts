/** A job on a real SSH guest, behind a server of the fake Hetzner project. */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { runnersEnvironment, startRunners } from '../support/github/program.ts'
import { startGitHub } from '../support/github/server.ts'
import { cloudGuest } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { startHetzner } from '../support/hetzner/server.ts'
import { until } from '../support/until.ts'

guestSuite('runners with a guest', () => {
  it('install the runner over SSH, run a job that outlives the controller, and delete the server', { timeout: 400_000 }, async () => {
    const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-runners-guest-')))
    const [cloud, github, machine] = [await startHetzner(), Object.assign(await startGitHub(), { sessionMs: 500 }), cloudGuest(root)]
    let controller, userData
    onTestFinished(async () => {
      await controller?.end()
      await killCoordinators()
      await machine.stop()
      await Promise.all([cloud.stop(), github.stop()])
      rmSync(root, { recursive: true })
    }, 60_000)
    cloud.onCreate = (body) => machine.boot((userData = body.user_data), { ports: [github.port] })
    const backends = JSON.stringify({ cloud: { provider: 'hetzner', config: cloud.settings } })
    const coordinator = await startCoordinator({ data: root, port: await freePort(), env: { ...cloud.env, LEASEHOLD_BACKENDS: backends } })
    const lease = async () => (await request(coordinator, coordinator.token(), 'GET', '/v1/leases')).body.leases[0]
    const start = () => startRunners(root, { LEASEHOLD_DATA: root, ...machine.env, ...runnersEnvironment(github, { backend: 'cloud' }) })

    controller = start()
    const wait = `until curl -s ${github.origin}/jobs | grep -q 'may[ ]end'; do sleep 0.2; done`
    const job = github.queue({ run: `id -un; pwd; env; ${wait}; cat /proc/[0-9]*/cmdline; true` })
    await until(async () => (await lease())?.labels.job, 'the job has started', 100_000)
    await controller.end()
    machine.guest().cut()
    job.note = 'may end'
    await until(() => job.result, 'the job has ended')
    expect([job.result, job.output]).toEqual(['succeeded', expect.stringMatching(/^ubuntu\n\/home\/ubuntu\/work\/actions-runner\n/)])
    for (const hidden of [github.secrets[0].slice(0, 40), 'lht_']) expect(job.output + userData).not.toContain(hidden)
    expect((await lease()).state).toBe('active')

    controller = start()
    await until(async () => (await lease()).cleanup.state === 'gone', 'the deletion is verified', 60_000)
    expect([cloud.fake.created, cloud.fake.left(), github.runners.size]).toEqual([1, [0, 0, 0], 0])
  })
})
