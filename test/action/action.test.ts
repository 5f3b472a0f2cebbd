/** The action's steps as separate processes, against a real coordinator. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { executable } from '../support/coordinator.ts'
import { isCreate, startGateway, startWorld } from '../support/gateway.ts'
import { patience, until } from '../support/until.ts'
import { checkout, manifest, startJob } from './runner.ts'

let world
beforeAll(async () => void (world = await startWorld()))
afterAll(() => world.stop())

/** By default the bundled command is on PATH, which starts faster than the action's own sources. The first test uses those. */
const jobWith = async (inputs, options = { env: { PATH: `${dirname(executable)}:${process.env.PATH}` } }) => {
  const user = await world.newToken()
  return { user, ...startJob({ url: world.url, token: user.token, ...inputs }, options) }
}
const succeeds = async (ended) => {
  const { status, log } = await ended
  expect({ status, log }).toEqual({ status: 0, log: expect.not.stringMatching(/::(warning|error)::/) })
  return log
}
const nothingIsLeft = async (job, state = 'released') => {
  expect(await world.gone(job.state().leaseID)).toMatchObject({ state })
  expect(await world.machines()).toEqual([])
  await until(() => job.processes().length === 0, "the job's processes have ended")
}
const machineRuns = () => until(async () => (await world.machines()).length === 1, 'the machine exists')

/** GitHub's token endpoint. It hands out these ordinary tokens in turn. */
const oidc = async (tokens) => {
  const { url, seen } = await startGateway('', () =>
    tokens.length > 0 ? { status: 200, body: { value: tokens.shift() } } : { status: 403 },
  )
  return { seen, env: { ACTIONS_ID_TOKEN_REQUEST_URL: `${url}/token?api-version=2.0`, ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'request-token' } }
}

describe('commands', () => {
  it('run on one box in every step, after the OIDC token has become invalid', async () => {
    const user = await world.newToken()
    const issuer = await oidc([user.token])
    const inputs = {
      url: `${world.url}/`,
      slug: 'ci',
      labels: 'text=$(touch injected) a=b\n',
      env: 'SECRET\nPLAIN=a "b" `touch injected`',
      run: 'echo "$LEASEHOLD_LEASE_ID $SECRET $PLAIN ${INPUT_URL-hidden}"',
    }
    const job = startJob(inputs, { env: { ...issuer.env, SECRET: 's' } })
    const log = await succeeds(job.main().ended)
    const { id, slug, 'lease-token': leaseToken } = job.outputs()
    expect(Object.keys(job.outputs())).toEqual(Object.keys(manifest.outputs))
    expect(log).toContain(`${id} s a "b" \`touch injected\` hidden\n`)
    for (const secret of [user.token, leaseToken])
      expect(log.split('\n').filter((line) => line.includes(secret))).toEqual([`::add-mask::${secret}`])
    expect(issuer.seen).toMatchObject([
      { token: 'request-token', path: `/token?api-version=2.0&audience=${encodeURIComponent(world.url)}` },
    ])
    expect(await world.lease(id)).toMatchObject({ slug, idleTimeoutSeconds: 180, labels: { text: '$(touch injected) a=b' } })

    await user.revoke()
    expect(await succeeds(job.step('leasehold-run -- printenv LEASEHOLD_LEASE_ID').ended)).toBe(`${id}\n`)
    const shell = job.step('echo "$LEASEHOLD_LEASE_ID $A"\n(exit 3) | cat\necho unreachable', 'leasehold-shell {0} --env A=b')
    expect(await shell.ended).toEqual({ status: 3, log: `${id} b\n` })
    expect(await succeeds(job.post())).toContain(`lease ${id} released`)
    await nothingIsLeft(job)
    expect([readdirSync(job.temp), readdirSync(job.cwd), issuer.seen.length]).toEqual([[], [], 1])
  })

  it("ignore the workspace's leasehold.yml", async () => {
    const job = await jobWith({ run: 'true' })
    writeFileSync(join(job.cwd, 'leasehold.yml'), 'project: other')
    await succeeds(job.main().ended)
    expect(await succeeds(job.step('leasehold-run -- echo ran').ended)).toBe('ran\n')
    await succeeds(job.post())
    await nothingIsLeft(job)
  })

  it('fail the step with their status, and the post step releases the box', async () => {
    const job = await jobWith({ run: 'echo "${INPUT_TOKEN-hidden}" > report; exit 7', download: 'report' })
    expect(await job.main().ended).toEqual({ status: 7, log: expect.stringContaining('::error::the script exited with status 7') })
    expect(readFileSync(join(job.cwd, 'leasehold-downloads/report'), 'utf8')).toBe('hidden\n')
    await succeeds(job.post())
    await nothingIsLeft(job)
  })

  it.runIf(process.getuid() === 0)("read another user's checkout, and annotate what a download skipped", async () => {
    const job = await jobWith({ sync: true, run: 'mkdir out; touch out/file; mkfifo out/pipe', download: 'out' })
    execFileSync('sh', ['-ec', 'git init -q; chown -R 65534 .'], { cwd: job.cwd })
    expect(await job.main().ended).toEqual({ status: 0, log: expect.stringMatching(/^::warning::.*out\/pipe/m) })
    await succeeds(job.post())
    await nothingIsLeft(job)
  })

  it('get the signals of a cancel', async () => {
    const job = await jobWith({ run: 'trap "echo ignored" INT; echo started; while :; do sleep 0.1 || :; done' })
    const main = job.main()
    await main.printed('started')
    main.signal('SIGINT')
    await main.printed('ignored')
    // The CLI counts signals within 200 ms as one.
    await sleep(250)
    main.signal('SIGTERM')
    expect(await main.ended).toMatchObject({ status: 130 })
    await succeeds(job.post())
    await nothingIsLeft(job)
  })
})

describe('a cloud machine', () => {
  it('outlives its idle timeout while the job lives, and is deleted by the post step', async () => {
    const job = await jobWith({ backend: 'sim', idle: `${5 * patience}s` })
    // The shell ends with the step, so it must not be taken for the runner.
    await succeeds(job.main(['sh', '-c', '"$@"; exit $?', 'sh']).ended)
    await job.user.revoke()
    const { id, expiresAt } = await world.lease(job.outputs().id)
    await until(async () => (await world.lease(id)).lastTouchedAt > expiresAt, 'a heartbeat arrives after the first deadline')
    expect([(await world.lease(id)).state, await world.machines()]).toMatchObject(['active', [{ state: 'running' }]])
    await succeeds(job.post())
    await nothingIsLeft(job)
  })

  it('expires after kill -9 of everything', async () => {
    const job = await jobWith({ backend: 'sim', idle: '10m' })
    await succeeds(job.main().ended)
    expect(job.processes()).toHaveLength(1)
    await job.killAll()
    world.age(job.state().leaseID, 600_000)
    await nothingIsLeft(job, 'expired')
  })

  it('expires after kill -9 of everything during the create', async () => {
    const { url, seen } = await startGateway(world.url, () => 'swallow')
    const job = await jobWith({ url, backend: 'sim', idle: '1s' })
    job.main()
    await until(async () => seen[0]?.answer && (await world.lease(job.state().leaseID)).cloudID, 'the machine exists')
    await job.killAll()
    await nothingIsLeft(job, 'expired')
  })

  it('is released by the heartbeat process when only the runner dies', async () => {
    const job = await jobWith({ backend: 'sim' })
    await succeeds(job.main().ended)
    job.killRunner()
    await nothingIsLeft(job)
  })

  it.each(['SIGINT', 'SIGKILL'])('is deleted after %s while it boots', async (signal) => {
    const job = await jobWith({ backend: 'slow' })
    const main = job.main()
    await Promise.all([main.printed('waiting for its box'), machineRuns()])
    await job.user.revoke()
    main.signal(signal)
    expect((await main.ended).status).not.toBe(0)
    expect((await world.lease(job.state().leaseID)).state).toBe(signal === 'SIGINT' ? 'released' : 'provisioning')
    await succeeds(job.post())
    await nothingIsLeft(job)
  })

  it('is deleted by the post step, with a new OIDC token, if the create was never answered', async () => {
    let silent = true
    const { url, seen } = await startGateway(world.url, (one) => (silent ? (isCreate(one) ? 'swallow' : 'hold') : null))
    const { token } = await world.newToken()
    const issuer = await oidc(Array(100).fill(token))
    const job = startJob({ url, backend: 'sim', audience: 'a&b' }, { env: issuer.env })
    const main = job.main()
    await machineRuns()
    main.signal('SIGINT')
    await until(() => seen.length === 2, 'the main step tries to cancel')
    for (const signal of ['SIGTERM', 'SIGKILL']) main.signal(signal)
    await main.ended
    expect([job.state().leaseToken, await world.machines(), issuer.seen.length]).toMatchObject([undefined, [{}], 2])
    silent = false
    await succeeds(job.post())
    await nothingIsLeft(job)
    expect(issuer.seen[2].path).toContain('audience=a%26b')
  })

  it('is not created by a request that arrives after the post step', async () => {
    const { url, seen } = await startGateway(world.url, (one) => (isCreate(one) ? 'hold' : null))
    const job = await jobWith({ url, backend: 'sim' })
    const main = job.main()
    const late = await until(() => seen[0], 'the request is sent')
    main.signal('SIGKILL')
    await main.ended
    expect(await succeeds(job.post())).toContain('was never created')
    expect([(await late.send()).body.error, await world.machines()]).toEqual(['create_canceled', []])
  })
})

describe('errors', () => {
  it.each([
    [{ token: '' }, 'permissions: id-token: write'],
    [{ url: '' }, 'input "url": is required'],
    [{ idle: '5' }, 'input "idle": "5" has no unit'],
    [{ spot: 'x\n::add-path::y' }, 'must be true or false, not "x%0A::add-path::y"'],
    [{ sync: true }, 'input "run": is required'],
    [{ sync: true, run: 'true' }, 'Run actions/checkout first'],
    [{ env: 'UNSET', run: 'true' }, 'input "env": --env UNSET: the variable is not set'],
    [{ download: '../up', run: 'true' }, 'input "download"'],
  ])('%j fails before a lease is requested', async (inputs, message) => {
    const job = await jobWith(inputs)
    expect(await job.main().ended).toEqual({ status: 1, log: expect.stringContaining(message) })
    expect([job.state(), await job.post()]).toEqual([{}, { status: 0, log: '' }])
  })

  it('a refused OIDC request names the endpoint, and the post step does not fail', async () => {
    const job = startJob({ url: world.url }, await oidc([]))
    expect(await job.main().ended).toEqual({
      status: 1,
      log: expect.stringMatching(/request for an OIDC token to http.* failed: HTTP 403/),
    })
    expect(await job.post()).toMatchObject({ status: 0 })
  })
})

it('runs without node_modules if leasehold is on PATH, and explains a failed installation otherwise', async () => {
  const [action, bin] = [join(world.data, 'action'), join(world.data, 'path')]
  for (const folder of [action, bin]) mkdirSync(folder)
  execFileSync('cp', ['-r', 'action', 'src', 'package.json', action], { cwd: checkout })
  const options = { action, env: { PATH: `${bin}:/usr/bin:/bin` } }
  writeFileSync(join(bin, 'npm'), '#!/bin/sh\nexit 9\n', { mode: 0o755 })
  const failed = await (await jobWith({}, options)).main().ended
  expect(failed).toEqual({ status: 1, log: expect.stringContaining('npm ci exited with status 9. Make npm') })

  execFileSync('ln', ['-s', executable, bin])
  const job = await jobWith({ run: 'echo "in $LEASEHOLD_LEASE_ID"' }, options)
  expect(await succeeds(job.main().ended)).toContain('in lh_')
  await succeeds(job.post())
  await nothingIsLeft(job)
  expect(existsSync(join(action, 'node_modules'))).toBe(false)
})

it('installs the client that a Kubernetes box needs, where the sources find it', async () => {
  const [action, bin] = [join(world.data, 'kubernetes-action'), join(world.data, 'npm-path')]
  for (const folder of [action, bin]) mkdirSync(folder)
  execFileSync('cp', ['-r', 'action', 'src', 'package.json', 'package-lock.json', action], { cwd: checkout })
  const npm = `#!/bin/sh\nfor name in $(grep -o @kubernetes/client-node package.json); do [ $1 = ci ] || mkdir -p node_modules/$name; done\n`
  writeFileSync(join(bin, 'npm'), npm, { mode: 0o755 })
  const installed = async (provider) => {
    await (await jobWith({ provider }, { action, env: { PATH: `${bin}:/usr/bin:/bin` } })).main().ended
    return existsSync(join(action, 'src/node_modules/@kubernetes/client-node'))
  }
  expect([await installed('aws'), await installed('kubernetes')]).toEqual([false, true])
})
