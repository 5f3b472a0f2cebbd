/** The real executable against a real coordinator with process boxes, and the fake GitHub. */
import { generateKeyPairSync } from 'node:crypto'
import { globSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { spawnSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import { freePort, request, startCoordinator } from '../support/coordinator.ts'
import { dummyApp, dummyToken } from '../support/github/fake.ts'
import { runnersEnvironment, startRunners } from '../support/github/program.ts'
import { startGitHub, writeRunner } from '../support/github/server.ts'
import { cloudGuest } from '../support/guest/cloud.ts'
import { refusal } from '../support/hetzner/fake.ts'
import { isCreate, startHetzner } from '../support/hetzner/server.ts'
import { runHere } from '../support/run-here.ts'
import { until } from '../support/until.ts'

let root, home, cloud, coordinator, token, github, controllers, app
const api = async (method, path, body) => (await request(coordinator, coordinator.token(), method, path, body)).body
const leases = async () => (await api('GET', '/v1/leases')).leases
const allGone = () =>
  until(
    async () => (await leases()).every(({ state, cleanup }) => ['gone', 'returned'].includes(cleanup.state) || state === 'failed'),
    'every box is deleted',
  )
const environment = (set) => ({
  LEASEHOLD_URL: coordinator.url,
  LEASEHOLD_TOKEN: token,
  LEASEHOLD_DATA: home,
  ...runnersEnvironment(github, { allowProcess: true, ...set }),
})
const start = (set, words) => controllers[controllers.push(startRunners(home, environment(set), words)) - 1]
const cli = (words, set, more = {}) => runHere(home, home, words, { ...environment(set), ...more })
const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })

beforeAll(async () => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-runners-')))
  home = join(root, 'controller')
  mkdirSync(home)
  cloud = await startHetzner()
  coordinator = await startCoordinator({ data: root, port: await freePort(), env: cloud.env })
  token = (await api('POST', '/v1/tokens', { name: 'runners', role: 'user', project: 'default' })).secret
  app = { ...dummyApp, keyFile: join(root, 'app.pem') }
  writeFileSync(app.keyFile, privateKey.export({ type: 'pkcs1', format: 'pem' }))
}, 60_000)
beforeEach(async () => {
  controllers = []
  github = Object.assign(await startGitHub(), { appKey: publicKey, sessionMs: 500 })
})
afterEach(async () => {
  for (const controller of controllers) await controller.end()
  await github.stop()
  for (const { id } of await leases()) await api('POST', `/v1/leases/${id}/release`, { delete: true })
  await allGone()
}, 60_000)
afterAll(async () => {
  await coordinator.stop()
  await cloud.stop()
  rmSync(root, { recursive: true })
})

it('checks an App and a token for an organisation, a repository and an enterprise, and creates nothing', async () => {
  for (const set of [{ app, tokenEnv: null }, { github: `${github.origin}/acme/web` }, { github: `${github.origin}/enterprises/acme` }]) {
    const { status, out } = await cli(['runners', '--check', '--json'], set)
    expect([status, JSON.parse(out)]).toMatchObject([
      0,
      [
        { name: 'coordinator', level: 'ok' },
        { name: 'github', level: 'ok' },
        { name: 'jobTimeout', level: 'ok', message: 'every job gets at least 6h' },
      ],
    ])
  }
  expect([github.sets.size, github.runners.size, await leases()]).toEqual([0, 0, []])
})

it('reports each problem in the check, and refuses to start with it', async () => {
  await api('POST', '/v1/fleets', { name: 'short', size: 0, ttlSeconds: 3600 })
  await api('PATCH', '/v1/projects/default', { maxTtlSeconds: 7200 })
  const reader = (await api('POST', '/v1/tokens', { name: 'viewer', role: 'reader' })).secret
  const cases = [
    [{ allowProcess: false }, {}, 2, 'set allowProcess: true'],
    [{ jobTimeout: '2h' }, {}, 2, 'exceed the maxTtl of project "default", 2h'],
    [{ fleet: 'short' }, {}, 2, 'exceed the TTL of fleet "short", 1h'],
    [{ min: 1, jobTimeout: '90m' }, {}, 2, '1h for the start and the wait for a job exceed'],
    [{ prepare: true }, {}, 2, 'would install packages on this machine'],
    [{ backend: 'none' }, {}, 2, 'has no backend "none"'],
    [{}, { LEASEHOLD_TOKEN: reader }, 2, 'cannot create leases'],
    [{}, { FAKE_GITHUB_TOKEN: '' }, 2, 'FAKE_GITHUB_TOKEN contains no token'],
    [{}, { FAKE_GITHUB_TOKEN: 'dummy-wrong' }, 1, 'Bad credentials. Check the address, and that the GitHub token in FAKE_GITHUB_TOKEN'],
    [{}, { LEASEHOLD_TOKEN: undefined }, 1, 'in LEASEHOLD_TOKEN. An admin creates one with'],
    [{}, { LEASEHOLD_TOKEN: dummyToken }, 1, 'in LEASEHOLD_TOKEN. An admin creates one with'],
    [{ app: { ...app, clientId: 'other' }, tokenEnv: null }, {}, 1, 'could not be decoded. Check clientId'],
    [{ group: 'none' }, {}, 1, 'has no runner group "none"'],
  ]
  for (const [set, more, status, text] of cases) {
    expect(await cli(['runners', '--check'], set, more)).toMatchObject({ status: 3, out: expect.stringContaining(text) })
    expect(await cli(['runners'], set, more)).toMatchObject({ status, err: expect.stringContaining(text) })
  }
  expect((await cli(['runners', '--check'], { fleet: 'short', jobTimeout: '45m' })).status).toBe(0)
  github.permitted = false
  expect((await cli(['runners', '--check'])).out).toMatch(/403: Resource not accessible by integration.*Self-hosted runners/)
  expect([github.sets.size, await leases()]).toEqual([0, []])
})

it('runs a job without any credential, across a kill of the controller, and deletes its box', { timeout: 90_000 }, async () => {
  const port = await freePort()
  const first = start({ app, tokenEnv: null })
  const name = '=1+1 $(touch pwned) "x"\n'
  const job = github.queue({ name, run: `env; until [ -e ${root}/go ]; do sleep 0.1; done` })
  const lease = await until(async () => (await leases()).find(({ labels }) => labels.job), 'the lease names its job')
  // The project's maxTtl.
  expect(lease).toMatchObject({ id: job.runner.name, ttlSeconds: 7200, idleTimeoutSeconds: 7200 })
  expect(lease.labels).toMatchObject({ runner_set: 'leasehold', repository: 'acme/web', job: name.trim() })
  const [secret] = github.secrets
  const holders = spawnSync('sh', ['-c', 'grep -rlsFf /dev/stdin "$1" /proc/[0-9]*/cmdline', 'sh', root], { input: `${secret}\n` })
  expect(holders.stdout.toString()).toBe('')

  await first.end()
  const second = start({}, ['--metrics-port', String(port)])
  await until(() => second.log().includes('listening for jobs'), 'the second controller has the session')
  expect(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()).toMatch(/leasehold_runners\{.*phase="busy"\} 1\n/)
  writeFileSync(join(root, 'go'), '')
  await allGone()
  expect([job.result, job.runs, github.runners.size, await second.end('SIGTERM')]).toEqual(['succeeded', 1, 0, 0])
  expect(job.output).toContain(`LEASEHOLD_LEASE_ID=${lease.id}`)
  const visible = [job.output, first.log(), second.log(), coordinator.log(), JSON.stringify(await api('GET', '/v1/events'))].join()
  for (const hidden of [secret.slice(0, 40), token, dummyToken, 'lht_']) expect(visible).not.toContain(hidden)
  expect([readdirSync(join(home, 'claims')), github.setNamed('leasehold').session]).toEqual([[], null])
})

it("deletes a fleet's box after its job or a manual release, and leaves other leases alone", { timeout: 90_000 }, async () => {
  await api('POST', '/v1/fleets', { name: 'warm', size: 1 })
  await until(async () => (await api('GET', '/v1/fleets')).fleets.some(({ ready }) => ready === 1), 'a box is ready')
  const labels = { runner_set: 'leasehold', runner_scope: 'another-organisation' }
  const { lease: other } = (await request(coordinator, token, 'POST', '/v1/leases', { labels })).body
  start({ fleet: 'warm' })
  const job = github.queue({ run: 'env' })
  const used = await until(
    async () => (await leases()).find(({ fleet, cleanup }) => fleet && cleanup.state === 'gone'),
    'its box is deleted',
  )
  expect([job.result, job.runner.name, job.output]).toEqual(['succeeded', used.id, expect.not.stringContaining('lht_')])
  expect((await api('GET', `/v1/leases/${other.id}`)).lease.state).toBe('active')
  for (const withholdToken of [true, false]) {
    const { id } = (await api('POST', '/v1/leases', { fleet: 'warm', withholdToken })).lease
    const { cleanup } = (await api('POST', `/v1/leases/${id}/release`, {})).lease
    expect(['wiping', 'returned'].includes(cleanup.state)).toBe(!withholdToken)
  }
  await api('DELETE', '/v1/fleets/warm')
  await until(async () => (await api('GET', '/v1/fleets')).fleets.every(({ name }) => name !== 'warm'), 'the fleet is deleted')
})

it('leaves a box that an operator has retained', { timeout: 90_000 }, async () => {
  const controller = start()
  const job = github.queue({ run: 'sleep 600' })
  const { id } = await until(async () => (await leases()).find(({ state, labels }) => state === 'active' && labels.job), 'the job runs')
  await api('POST', `/v1/leases/${id}/release`, { delete: false })
  github.cancel(job)
  await until(() => controller.log().includes('lease released'), 'the controller has finished with it')
  expect((await api('GET', `/v1/leases/${id}`)).lease.cleanup.state).toBe('none')
})

it('registers no runner if its download has another checksum', { timeout: 90_000 }, async () => {
  for (const download of github.downloads) download.sha256_checksum = '0'.repeat(64)
  const controller = start()
  github.queue()
  await until(() => controller.log().includes('3 runners in a row'), 'the set is paused')
  expect([controller.log(), github.secrets]).toEqual([
    expect.stringMatching(/the download has the SHA-256 \w{64}, but GitHub lists 0{64}/),
    [],
  ])
  await allGone()
})

it("reports a failed runner's output and diagnostic log without its secret", { timeout: 90_000 }, async () => {
  github.publish(`#!/bin/sh
echo "cannot use $ACTIONS_RUNNER_INPUT_JITCONFIG"
for frame in 1 2 3 4 5; do echo "   at Runner.Frame$frame()"; done
mkdir _diag
printf '[2030-01-01 00:00:00Z %s Listener] %s\\n' INFO starting 'ERR ' 'no route to host' > _diag/Runner_1.log
`)
  const first = start()
  github.queue()
  await until(() => first.log().includes('runner started'), 'the runner was started')
  // A new controller checks each box at once.
  await first.end('SIGTERM')
  const second = start()
  await until(
    () => second.log().includes('the runner exited with status 0: cannot use ***; in _diag: no route to host'),
    'the failure is reported',
  )
})

const checks = async (words, set) => {
  const { status, out } = await cli(['runners', '--check', '--json', ...words], { jobTimeout: '45m', ...set })
  return { status, ...Object.fromEntries(JSON.parse(out).map(({ name, level, message }) => [name, `${level}: ${message}`])) }
}

it('shows the effective jobTimeout, and the declared sets after a mistyped name', async () => {
  expect((await checks([], { jobTimeout: 360 })).jobTimeout).toBe('ok: every job gets at least 6m')
  expect(await cli(['runners', '--delete-set', 'leashold'])).toMatchObject({
    status: 2,
    err: expect.stringContaining('Declared sets: leasehold.'),
  })
})

it('fails the check for public repositories unless the set allows them, and fails the check without a download', async () => {
  expect(Object.keys(await checks([]))).toEqual(['status', 'coordinator', 'github', 'jobTimeout'])
  github.isPublic = true
  expect(await checks([])).toMatchObject({ status: 3, public: expect.stringMatching(/^error: runner group "default" admits public/) })
  expect((await checks([], { github: `${github.origin}/acme/web` })).public).toContain('acme/web is public')
  expect(await checks([], { allowPublic: true })).not.toHaveProperty('public')
  github.intercept = (line, proceed) => (line.endsWith('runner-groups') ? { status: 403, text: '' } : proceed())
  github.downloads = []
  expect(await checks([])).toMatchObject({
    status: 3,
    public: expect.stringContaining('could not check'),
    download: expect.stringContaining('error: GitHub lists no Linux runner'),
  })
})

it('boots a box in the check, says why its runner cannot start, and deletes it', { timeout: 90_000 }, async () => {
  const cleanup = expect.stringMatching(/^ok: deletion of lh_\w+ verified/)
  const tools = expect.stringMatching(/^warning: the box lacks .*docker.*will fail/i)
  const set = { env: { DOCKER_HOST: `unix://${root}/none.sock` } }
  github.downloadFaults = ['cut']
  expect(await checks(['--boot'], set)).toMatchObject({
    status: 0,
    boot: expect.stringContaining('ok: runner 2.0.0 started'),
    tools,
    cleanup,
  })
  github.publish('', '#!/bin/sh\necho "No valid ICU package." >&2; exit 134')
  expect(await checks(['--boot'], set)).toMatchObject({
    status: 3,
    boot: 'error: failed to install the runner: No valid ICU package.',
    cleanup,
  })
  expect([github.downloadFaults, github.sets.size, github.secrets]).toEqual([[], 0, []])
  expect((await leases()).filter(({ labels }) => labels.runner_check).map((lease) => lease.cleanup.state)).toEqual(['gone', 'gone'])
})

it.each([
  ['replaces an outdated runner of the image', '1.99.0', {}, '2.0.0', /^warning: .*1.99.0.*downloads 2.0.0/],
  ['keeps a current one', '2.0.0', { sha256_checksum: '0' }, '2.0.0', /^none/],
  ['keeps an outdated one if the download fails', '1.99.0', { sha256_checksum: '0' }, '1.99.0', /could not replace it/],
])('%s', { timeout: 90_000 }, async (_, version, download, started, warning) => {
  await allGone()
  const fleet = `image-${Date.now()}`
  await api('POST', '/v1/fleets', { name: fleet, size: 1, ttlSeconds: 7200 })
  await until(async () => (await api('GET', '/v1/fleets')).fleets.some(({ name, ready }) => name === fleet && ready), 'its box is ready')
  for (const folder of globSync(`${root}/boxes/*/home`)) writeRunner(`${folder}/actions-runner`, '', `#!/bin/sh\necho ${version}`)
  for (const one of github.downloads) Object.assign(one, download)
  const results = await checks(['--boot'], { fleet, env: { DOCKER_HOST: `unix://${root}/none.sock` } })
  await api('DELETE', `/v1/fleets/${fleet}`)
  await until(() => globSync(`${root}/boxes/*/home`).length === 0, 'the fleet has no box')
  expect([results.boot, results.version ?? 'none']).toEqual([
    expect.stringContaining(`runner ${started} started`),
    expect.stringMatching(warning),
  ])
})

it("labels the check's box with its set, and does not take it for a runner", { timeout: 90_000 }, async () => {
  github.publish('', `#!/bin/sh\nuntil [ -e ${root}/checked ]; do sleep 0.1; done; echo 2.0.0`)
  const checking = checks(['--boot'], { env: { DOCKER_HOST: `unix://${root}/none.sock` } })
  const lease = await until(async () => (await leases()).find(({ state }) => state === 'active'), 'the check has a box')
  const controller = start()
  await until(() => controller.log().includes('listening for jobs'), 'the set exists')
  await controller.end('SIGTERM')
  const deletion = JSON.parse((await cli(['runners', '--delete-set', 'leasehold', '--json'])).out)
  writeFileSync(join(root, 'checked'), '')
  expect(await checking).toMatchObject({ status: 0, boot: expect.stringContaining('ok: runner 2.0.0 started') })
  expect(lease.labels.runner_set).toBe('leasehold')
  expect(deletion).toMatchObject({ scaleSetID: expect.any(Number), releasedLeases: [] })
  expect(controller.log()).not.toContain(lease.id)
})

it("downloads the runner through the proxy in the set's env, which the job gets too", { timeout: 90_000 }, async () => {
  // Nothing listens at this address, and the fake also answers as a proxy.
  for (const download of github.downloads) download.download_url = 'http://127.0.0.1:1/runner.tar.gz'
  start({ env: { HTTP_PROXY: github.origin, JOBS: 4 } })
  const job = github.queue({ run: 'echo "$HTTP_PROXY $JOBS"' })
  await until(() => job.result, 'the job has ended')
  expect(job.output).toBe(`${github.origin} 4`)
})

it('serves one set while the credential of another is refused', { timeout: 90_000 }, async () => {
  const { leasehold } = JSON.parse(environment().LEASEHOLD_RUNNERS)
  const sets = JSON.stringify({ revoked: { ...leasehold, tokenEnv: 'REVOKED' }, leasehold })
  const controller = startRunners(home, { ...environment(), REVOKED: 'dummy-revoked', LEASEHOLD_RUNNERS: sets })
  controllers.push(controller)
  const job = github.queue()
  await until(() => job.result, 'the job has ended')
  for (const line of [/"revoked".*the set is not served: .*401: Bad credentials/, /jobs are stopped after about 1h ?45m/])
    expect(controller.log()).toMatch(line)
})

it('moves a scale set, and deletes it with its idle boxes once it has no controller or job', { timeout: 90_000 }, async () => {
  const first = start()
  await until(() => first.log().includes('listening for jobs'), 'the set exists')
  await first.end('SIGTERM')
  const set = { group: 'private builds', min: 1, jobTimeout: '10m' }
  const remove = () => cli(['runners', '--delete-set', 'leasehold', '--json'], set)
  expect([JSON.parse((await remove()).out).scaleSetID, github.sets.size]).toEqual([null, 1])
  const second = start(set)
  const runner = await until(() => [...github.runners.values()].find(({ online }) => online), 'a runner is idle')
  expect([...github.sets.values()]).toMatchObject([{ runnerGroupId: 3 }])
  expect(await remove()).toMatchObject({ status: 1, err: expect.stringContaining("Stop the set's controller first") })
  await second.end('SIGTERM')
  github.miscount = 1
  expect(await remove()).toMatchObject({ status: 1, err: expect.stringContaining('still has jobs') })
  github.miscount = 0
  expect([JSON.parse((await remove()).out).releasedLeases, github.sets.size]).toEqual([[runner.name], 0])
  await allGone()
})

it("tells a cloud's quota from a failed runner", { timeout: 90_000 }, async () => {
  await api('POST', '/v1/backends', { name: 'cloud', provider: 'hetzner', config: cloud.settings })
  cloud.inject((call) => isCreate(call) && refusal(403, 'resource_limit_exceeded', 'server limit reached'))
  // Without a guest, this `ssh` connects nowhere.
  const controller = startRunners(home, { ...environment({ backend: 'cloud' }), ...cloudGuest(root).env })
  controllers.push(controller)
  github.queue()
  await until(() => controller.log().includes('lease released'), 'the create has failed', 60_000)
  expect(controller.log()).toMatch(/the cloud refused a box.*server limit reached/)
  expect(controller.log()).not.toContain('runner failed')
})
