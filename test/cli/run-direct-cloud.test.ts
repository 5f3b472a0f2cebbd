/** `run` without a coordinator, on fake clouds. The command runs on this machine in place of the box. */
import { spawn } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, it, onTestFinished, vi } from 'vitest'
import { awsCli, newAwsAccount, withAws } from '../support/aws/suite.ts'
import { ageLeases } from '../support/databases.ts'
import { addBackend } from '../support/guest/cloud.ts'
import { refusal } from '../support/hetzner/fake.ts'
import { startHetzner } from '../support/hetzner/server.ts'
import { sandbox } from './run-cli.ts'

const world = (env = {}, login = async () => null) => {
  const box = sandbox('none')
  onTestFinished(box.remove)
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
  const spawnInBox = (_access, [program, ...words], { stdio, cwd }) =>
    spawn(program, words, { cwd, stdio: stdio === 'pipe' ? stdio : 'ignore' })
  const door = async () => ({ login, spawnInBox })
  const run = (line) => box.run(typeof line === 'string' ? line.split(' ') : line, { door, now: Date.now })
  return Object.assign(run, { data: box.data })
}

it('says until when an unguarded box has its results, and writes its labels twice in a later run', async () => {
  const cloud = await startHetzner()
  onTestFinished(() => cloud.stop())
  const run = world(cloud.env)
  await run(addBackend('hetzner', cloud.settings))
  const { status, err } = await run('run --provider hetzner --slug box --download absent -- true')
  expect([status, err]).toEqual([125, expect.stringMatching(/fetch the results of lh_\w+ before \S+Z/)])
  expect(cloud.calls.filter(({ method }) => method === 'PUT')[1].body.labels).toMatchObject({
    state: 'running',
    leasehold_wait_secs: '86400',
  })
  cloud.calls.length = 0
  expect((await run('run --id box -- true')).status).toBe(0)
  expect(cloud.calls.filter(({ method }) => method === 'PUT').map(({ body }) => body.labels.state)).toEqual(['running', 'ready'])
})

it("moves a machine's expiry to its TTL after a failed download, but not for a mistyped path or a chosen idle timeout", async () => {
  const cloud = await startHetzner()
  onTestFinished(() => cloud.stop())
  const run = world(cloud.env)
  await run(addBackend('hetzner', cloud.settings))
  const blocked = join(run.data, 'blocked')
  mkdirSync(join(blocked, 'result/folder'), { recursive: true })
  const hoursLeft = async (slug, flags) => {
    const { status } = await run(`run --provider hetzner --slug ${slug} --ttl 12h ${flags} --download-to ${blocked} -- touch result`)
    expect(status).toBe(125)
    const { labels } = cloud.calls.findLast(({ method }) => method === 'PUT').body
    return Math.round((labels.expires_at - labels.created_at) / 1800) / 2
  }
  expect(await hoursLeft('failed', '--download result')).toBe(12)
  expect(await hoursLeft('mistyped', '--download reslut')).toBe(0.5)
  expect(await hoursLeft('chosen', '--download result --idle 30m')).toBe(0.5)
})

it('names the TTL when logs cannot enter an expired machine whose deletion is unfinished', async () => {
  const cloud = await startHetzner()
  onTestFinished(() => cloud.stop())
  const run = world(cloud.env, async () => ({ why: 'no answer', retry: true }))
  await run(addBackend('hetzner', cloud.settings))
  await run('warmup --provider hetzner --slug job --ttl 10m')
  using database = new DatabaseSync(join(run.data, 'direct/leasehold.db'))
  database.exec('update clock set offset_ms = offset_ms + 900000')
  cloud.inject(({ method }) => method === 'DELETE' && refusal(403, 'forbidden'))
  await run('cleanup --wait-timeout 1s')
  expect((await run('logs job')).err).toMatch(/cannot enter the box .* reached its TTL/)
})

it('says what to use on macOS, where the default provider does not work', async () => {
  const { platform } = process
  Object.defineProperty(process, 'platform', { value: 'darwin' })
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
  const run = world()
  expect(await run('run -- true')).toMatchObject({ status: 2, err: expect.stringContaining('Pass --provider with one of docker, aws') })
  for (const line of ['backend test local', 'backend test local --full'])
    expect(await run(line)).toMatchObject({ status: 2, err: expect.stringContaining('"leasehold backend test docker --full"') })
  await run('backend add sim --provider simulated --default')
  expect((await run('run -- true')).err).not.toContain('--provider')
})

it('points to WSL on Windows, where only the help works', async () => {
  const { platform } = process
  Object.defineProperty(process, 'platform', { value: 'win32' })
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
  const run = world()
  for (const line of ['run -- true', 'backend list'])
    expect(await run(line)).toMatchObject({ status: 2, err: expect.stringContaining('on Windows, run this program in WSL') })
  expect((await run('run --help')).status).toBe(0)
})

withAws('aws', () => {
  it("gives the guard's time after the login has expired, and blocks only Leasehold's own deletion", async () => {
    const proxy = await newAwsAccount()
    onTestFinished(() => proxy.stop())
    const run = world(proxy.env)
    await run(addBackend('aws', { batchMilliseconds: 0 }))
    const { expiresAt } = JSON.parse((await run('warmup --provider aws --slug job --json')).out)
    proxy.refuse(/./, 'ExpiredToken', { status: 403 })
    for (const command of ['explain', 'status']) {
      const { summary, ends, next } = JSON.parse((await run(`${command} job --json`)).out).forecast
      expect(next[0].text).toContain('restore access to the account')
      expect(summary.join(' ')).toMatch(/account is out of reach.*by its guard at /)
      expect(ends.filter(({ earliest }) => earliest !== null).map(({ by }) => by)).toEqual(['guard'])
      expect(Math.abs(Date.parse(ends[0].earliest) - Date.parse(expiresAt))).toBeLessThanOrEqual(1000)
    }
  })

  it('advises removing a denied region that stops an adoption', async () => {
    const proxy = await newAwsAccount()
    onTestFinished(() => proxy.stop())
    const [creator, runner] = [world(proxy.env), world(proxy.env)]
    for (const run of [creator, runner]) await run(addBackend('aws', { batchMilliseconds: 0, regions: 'us-east-1,eu-west-1' }))
    const { id } = JSON.parse((await creator('warmup --provider aws --json')).out)
    proxy.refuse(/^Describe/, 'UnauthorizedOperation', { status: 403, when: ({ region }) => region === 'eu-west-1' })
    const { err } = await runner(`admin claims adopt ${id} --provider aws --yes`)
    expect([err.includes('--set regions='), err.includes('Use --provider')]).toEqual([true, false])
  })

  it('stops waiting for SSH once the instance is terminated, and verifies its deletion', async () => {
    const proxy = await newAwsAccount()
    onTestFinished(() => proxy.stop())
    let id
    proxy.onLaunch = async (launched) => void (id = launched.id)
    const run = world(proxy.env, async () => {
      await awsCli(proxy, 'ec2', 'terminate-instances', '--instance-ids', id)
      return { why: 'no answer', retry: true }
    })
    await run(addBackend('aws', { visibilitySeconds: 0, batchMilliseconds: 0 }))
    const { status, err } = await run('run -q --provider aws -- true')
    expect([status, err]).toEqual([125, expect.stringMatching(/cannot enter .* is gone, and Leasehold did not delete it.*\n$/)])
    expect(err.match(/is gone/g)).toHaveLength(1)
    expect(JSON.parse((await run('list --all --json')).out)).toMatchObject([{ state: 'failed', cleanup: { state: 'gone' } }])
  })

  it.each([
    ['after', 'logs job', 'cleanup'],
    ['after', 'logs job --follow', 'stop job'],
    ['before', 'logs job', 'cleanup'],
  ])('gives the cause of an instance that was terminated %s its TTL: %s, then %s', async (when, logs, remedy) => {
    const proxy = await newAwsAccount()
    onTestFinished(() => proxy.stop())
    const run = world(proxy.env, async () => ({ why: 'no answer', retry: true }))
    await run(addBackend('aws', { batchMilliseconds: 0 }))
    const { cloudID } = JSON.parse((await run('warmup --provider aws --slug job --ttl 10m --json')).out)
    using database = new DatabaseSync(join(run.data, 'direct/leasehold.db'))
    if (when === 'after') database.exec(ageLeases(15 * 60_000))
    await awsCli(proxy, 'ec2', 'terminate-instances', '--instance-ids', cloudID)
    const cause = when === 'after' ? 'it expired when it reached its TTL' : 'cause unknown'

    expect(await run(logs)).toMatchObject({ status: 125, err: expect.stringContaining(cause) })
    expect((await run('status job')).out).toContain(cause)
    expect((await run('explain job')).out.includes('it expired')).toBe(when === 'after')
    expect(/open findings +0\nneeds review +nothing/.test((await run('status')).out)).toBe(when === 'after')
    expect(await run(remedy)).toMatchObject({ status: 0 })
    expect((await run('receipt job')).out).toContain(cause)
    expect(JSON.parse((await run('list --all --json')).out)).toMatchObject([{ cleanup: { state: 'gone' } }])
    expect(await awsCli(proxy, 'ec2', 'describe-key-pairs', '--query', 'KeyPairs')).toEqual([])
  })
})
