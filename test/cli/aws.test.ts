/** The real command with provider `aws`: what it loads, its policies, its errors and its sweep routes. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { fakeHosts } from '../support/aws/hosts.ts'
import { isolated } from '../support/aws/moto.ts'
import { newAwsAccount, withAws } from '../support/aws/suite.ts'
import { freePort, killCoordinators, leasehold, request, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'

let data: string
beforeEach(() => void (data = mkdtempSync(join(tmpdir(), 'leasehold-aws-cli-'))))
afterEach(async () => {
  await killCoordinators()
  rmSync(data, { recursive: true, force: true })
})
const cli = (env: Record<string, string>, ...args: string[]) => leasehold(args, { env: { LEASEHOLD_DATA: data, ...env }, cwd: data })

describe('without the AWS SDK', () => {
  /** Makes the SDK look uninstalled, and records every attempt to load it. */
  const withoutSdk = () => {
    const [hook, log] = [join(data, 'hook.cjs'), join(data, 'asked')]
    writeFileSync(
      hook,
      `require('node:module').registerHooks({ resolve(name, context, next) {
        if (!/^@(aws|smithy)/.test(name)) return next(name, context)
        require('node:fs').appendFileSync(${JSON.stringify(log)}, name)
        return next('@not/installed', context)
      } })`,
    )
    return { env: { ...isolated, NODE_OPTIONS: `--require ${hook}` }, asked: () => (existsSync(log) ? readFileSync(log, 'utf8') : '') }
  }

  it('help, local runs and serve do not ask for it; an aws backend does, and says how to install it', async () => {
    const { env, asked } = withoutSdk()
    for (const args of [['--help'], ['run', '--', 'true'], ['list'], ['cleanup'], ['backend', 'policy', '--provider', 'aws']])
      expect([args, (await cli(env, ...args)).status]).toEqual([args, 0])
    await cli(env, 'doctor')
    const { url } = await startCoordinator({ data, port: await freePort(), env })
    expect((await cli({ ...env, LEASEHOLD_URL: url }, 'doctor')).stdout).toContain('process')
    expect(asked()).toBe('')

    const added = await cli({ ...env, LEASEHOLD_URL: url }, 'backend', 'add', 'ec2', '--provider', 'aws')
    expect(added.stderr).toMatch(/the AWS SDK is not installed\. Run "npm run setup" in \//)
    expect(asked()).toBe('@aws-sdk/client-ec2')
  })

  it('is no dependency of the installed package', () => {
    const { dependencies, peerDependencies, peerDependenciesMeta } = JSON.parse(
      readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
    )
    expect(Object.keys(dependencies).join()).not.toContain('aws')
    expect(Object.keys(peerDependencies).filter((name) => !peerDependenciesMeta[name].optional)).toEqual([])
  })
})

withAws('provider aws in the CLI and the API', () => {
  const account = async () => {
    const proxy = await newAwsAccount()
    onTestFinished(() => proxy.stop())
    return proxy
  }

  it('checks the default region in direct mode before any backend exists', async () => {
    const proxy = await account()
    const { stdout } = await cli({ ...proxy.env, AWS_REGION: 'eu-west-1' }, 'doctor', '--provider', 'aws')
    expect(stdout).toMatch(/aws: eu-west-1.*dry runs/)
    expect(new Set(proxy.calls.map(({ region }) => region))).toEqual(new Set(['eu-west-1']))
  })

  it('reports rejected credentials once in doctor', async () => {
    const proxy = await account()
    proxy.refuse(/^GetCallerIdentity$/, 'ExpiredToken', { status: 403 })
    const { status, stdout } = await cli(proxy.env, 'doctor', '--provider', 'aws')
    expect([status, stdout.match(/credentials have expired/g)?.length]).toEqual([1, 1])
  })

  it('warns when an update removes a region that is in use', async () => {
    const proxy = await account()
    fakeHosts(proxy)
    const { url } = await startCoordinator({ data, port: await freePort(), env: proxy.env })
    const run = (line: string) => cli({ ...isolated, LEASEHOLD_URL: url }, ...line.split(' '))
    await run('backend add ec2 --provider aws --set regions=us-east-1 --set macHosts=true')
    await run('admin hosts allocate --backend ec2 --type mac2.metal --zone us-east-1a --yes')
    const { stdout, stderr } = await run('backend update ec2 --set regions=eu-west-1 --json')
    expect(JSON.parse(stdout)).toMatchObject({ name: 'ec2', warnings: [expect.stringContaining('us-east-1')] })
    expect(stderr).toContain('warning: region us-east-1 was removed')
  })

  it.each([
    [['--type', 't3.enormous'], /t3\.enormous does not exist/],
    [['--image', 'ami-0123456789abcdef0'], /was not found in us-east-1/],
    [['--region', 'eu-middle-9'], /eu-middle-9.*us-east-1/],
  ])('gives one error for run %j', async (flags, message) => {
    const proxy = await account()
    const { status, stderr } = await cli(proxy.env, 'run', '--provider', 'aws', ...flags, '--', 'true')
    // The progress line of a retry or rollback also gives the reason, and appears only if a progress update falls within it.
    const errors = stderr.split('\n').filter((line) => message.test(line) && !/rolling back, because|failed, trying again/.test(line))
    expect([status === 0, errors.length], stderr).toEqual([false, 1])
    expect(proxy.calls.filter(({ action }) => !/^(Describe|Get)/.test(action))).toEqual([])
  })

  it("prints a backend's policies, and sweeps through the admin route", async () => {
    const proxy = await account()
    const coordinator = await startCoordinator({
      data,
      port: await freePort(),
      env: { ...proxy.env, LEASEHOLD_AWS_ORPHAN_SWEEP_GRACE_SECONDS: '60' },
    })
    const env = { ...isolated, LEASEHOLD_URL: coordinator.url }
    const sweep = (method: string) => request(coordinator, coordinator.token(), method, '/v1/admin/aws-orphan-sweep')
    expect((await sweep('GET')).body).toMatchObject({ lastRun: null })
    await cli(env, 'backend', 'add', 'ec2', '--provider', 'aws', '--set', 'regions=us-east-1,eu-west-1')
    const regions = ['us-east-1', 'eu-west-1']
    expect(JSON.parse((await cli(env, 'backend', 'policy', 'ec2', '--mode', 'report')).stdout).Statement).toMatchObject([
      { Condition: { StringEquals: { 'aws:RequestedRegion': regions } } },
    ])
    expect((await cli(env, 'backend', 'policy', 'local')).stderr).toContain('has no access policy')

    const config = { enabled: true, mode: 'report', intervalSeconds: 3600, graceSeconds: 60, regions }
    const { body } = await sweep('POST')
    expect(body).toMatchObject({ config, sweep: { backend: 'ec2', outcome: 'clean' } })
    expect(body.sweep.cells).toHaveLength(14)
    expect((await sweep('GET')).body).toMatchObject({ config, lastRun: { backend: 'ec2' } })
  })

  it('spends nothing on a host or a backend test without --yes, and then manages the host', async () => {
    const proxy = await account()
    const hosts = fakeHosts(proxy)
    const { url } = await startCoordinator({ data, port: await freePort(), env: proxy.env })
    const run = (line: string) => cli({ ...isolated, LEASEHOLD_URL: url }, ...line.split(' '))
    expect((await run('backend add ec2 --provider aws --set macHosts=true')).stdout).toMatch(
      /never run against a real account.*test ec2 --full/,
    )
    const allocate = 'admin hosts allocate --backend ec2 --type mac2.metal --zone us-east-1a'
    for (const line of [allocate, 'backend test ec2'])
      expect(await run(line)).toMatchObject({ status: 2, stderr: expect.stringMatching(/costs money.*--yes/) })
    expect(proxy.calls.filter(({ action }) => !/^(Describe|Get)/.test(action))).toEqual([])

    expect((await run(`${allocate} --yes`)).stdout).toContain(`Allocated host ${hosts[0].id}`)
    expect((await run('admin hosts list')).stdout).toMatch(/mac2\.metal +us-east-1a +available .*automatic release is off/)
    expect((await run(`explain ${hosts[0].id}`)).stdout).toContain('admin hosts list')
    expect((await run(`admin hosts release ${hosts[0].id}`)).stdout).toContain('after its first 24 hours')
    await until(
      async () => /Will be deleted at [^]*at least 24 hours/.test((await run(`explain ${hosts[0].id}`)).stdout),
      'the wait is explained',
    )
  })

  it('refuses to sweep when the sweep is disabled', async () => {
    const coordinator = await startCoordinator({
      data,
      port: await freePort(),
      env: { ...isolated, LEASEHOLD_AWS_ORPHAN_SWEEP_ENABLED: 'off' },
    })
    const answer = await request(coordinator, coordinator.token(), 'POST', '/v1/admin/aws-orphan-sweep')
    expect(answer).toMatchObject({ status: 409, body: { error: 'sweep_disabled' } })
  })
})
