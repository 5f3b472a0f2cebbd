/** A direct `run` leaves an accepted deletion to its real watcher, on the Hetzner fake. The command runs on this machine in place of the box. */
import { execFileSync, spawn } from 'node:child_process'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { expect, it, onTestFinished, vi } from 'vitest'
import { watcherOf } from '../../src/leasing/direct/watcher.ts'
import { listPids } from '../../src/lib/host.ts'
import { openClaims } from '../../src/store/claims.ts'
import { readPass } from '../../src/store/passes.ts'
import { addBackend } from '../support/guest/cloud.ts'
import { refusal } from '../support/hetzner/fake.ts'
import { isCreate, startHetzner } from '../support/hetzner/server.ts'
import { commandLines } from '../support/leftovers.ts'
import { patience, until } from '../support/until.ts'
import { commandLine, killWithSleeps, makePassDue } from '../support/watcher.ts'
import { sandbox } from './run-cli.ts'

const slow = { timeout: 90_000 * patience }
const [host, container] = ['pid:[4026531836]', 'pid:[4026532999]']

/** The tests themselves may run in a container. */
const pretendNamespace = (namespace) => {
  const { readlinkSync } = fs
  const spy = vi.spyOn(fs, 'readlinkSync').mockImplementation((path) => (path === '/proc/self/ns/pid' ? namespace : readlinkSync(path)))
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

const open = async (namespace = host) => {
  const cloud = await startHetzner()
  const box = sandbox('none')
  const watcher = watcherOf(box.data, 'hetzner')
  const processes = () => commandLines().filter((line) => line.includes(box.data))
  onTestFinished(async () => {
    watcher.retire()
    await cloud.stop()
    await until(() => processes().length === 0, 'the watcher exits', 60_000)
    box.remove()
  })
  for (const [name, value] of Object.entries(cloud.env)) vi.stubEnv(name, value)
  vi.stubEnv('CI', undefined)
  pretendNamespace(namespace)
  const spawnInBox = (_access, [program, ...words], { stdio, cwd }) =>
    spawn(program, words, { cwd, stdio: stdio === 'pipe' ? stdio : 'ignore' })
  const door = async () => ({ login: async () => null, spawnInBox })
  const cli = (line, variables = {}) =>
    box.run(typeof line === 'string' ? line.split(' ') : line, { door, now: Date.now, environment: { ...box.environment, ...variables } })
  await cli([...addBackend('hetzner', cloud.settings), '--default'])
  /** No deletion ends until the returned function is called. */
  const stallDeletions = () => {
    const stop = cloud.inject(({ method }) => {
      cloud.fake.actionMs = method === 'DELETE' ? Infinity : 0
    })
    return () => {
      stop()
      cloud.fake.actionMs = 0
      for (const server of cloud.fake.servers.values()) if (server.status === 'deleting') cloud.fake.drop(server)
    }
  }
  const claimed = () => openClaims(box.data).ids()
  const isClean = () => cloud.fake.left().every((count) => count === 0) && claimed().length === 0
  const killWatcher = async () => {
    killWithSleeps(listPids().filter((one) => commandLine(one).includes(box.data)))
    await until(() => processes().length === 0, 'the watcher is dead')
  }
  return { cloud, cli, data: box.data, watcher, stallDeletions, claimed, isClean, killWatcher }
}

it('returns once the delete is accepted, and `receipt` waits for the watcher to verify it', slow, async () => {
  const { cloud, cli, stallDeletions, claimed, isClean } = await open()
  const endDeletions = stallDeletions()
  const { status, err } = await cli('run --slug box -- true')
  expect([status, err]).toEqual([0, expect.stringContaining('its machine is shutting down, and the watcher will verify the deletion')])
  expect([cloud.fake.left(), claimed().length]).toEqual([[1, 1, 1], 1])
  const receipt = cli('receipt box --json', { HCLOUD_TOKEN: '' })
  const calls = cloud.calls.length
  await until(() => cloud.calls.length > calls, 'the watcher reads the server', 60_000)
  endDeletions()
  expect(JSON.parse((await receipt).out)).toMatchObject({ whole: true, removals: [{ state: 'gone' }] })
  await until(isClean, 'the claim is dropped')
})

it.each([
  ['CI is set', host, { CI: 'true' }],
  ['no watcher runs', host, { LEASEHOLD_AUTO_CLEANUP: 'off' }],
  ['it is in a container', container, {}],
])('waits for the verification if %s', slow, async (_, namespace, variables) => {
  const { cli, isClean } = await open(namespace)
  const { status, err } = await cli('run -- true', variables)
  expect([status, isClean()]).toEqual([0, true])
  expect(err).not.toContain('will verify')
})

it('lets `stop` wait for the verification, also beside the watcher', slow, async () => {
  const { cloud, cli, stallDeletions, isClean } = await open()
  const endDeletions = stallDeletions()
  await cli('run --slug box -- true')
  const calls = cloud.calls.length
  const stopping = cli('stop box')
  await until(() => cloud.calls.length > calls, 'the server is read again', 60_000)
  endDeletions()
  expect([(await stopping).status, isClean()]).toEqual([0, true])
})

it('tells the next command of a deletion that failed later, and the watcher retries it', slow, async () => {
  const { cloud, cli, data, watcher, isClean } = await open()
  const allowKeys = cloud.inject(({ method, path }) => method === 'DELETE' && path.startsWith('ssh_keys') && refusal(500, 'server_error'))
  expect((await cli('run --slug box -- true')).err).toContain('will verify')
  await until(() => readPass(watcher.passFile)?.error, 'the watcher records the failure', 60_000)
  expect((await cli('list')).err).toMatch(/\(box\) should be gone, but may still be billed, because .*server_error.*"leasehold stop lh_/)
  expect((await cli('explain box')).out).toMatch(/Blocked by: +failed deletion .*server_error/)
  allowKeys()
  const retry = () => {
    makePassDue(data, 'hetzner')
    watcher.nudge()
    return isClean()
  }
  await until(retry, 'the watcher has retried', 60_000)
  expect((await cli('list')).err).not.toContain('billed')
})

it('finishes the deletion after a reboot, without a rest or an offer to keep the machine', slow, async () => {
  const { cli, watcher, stallDeletions, isClean, killWatcher } = await open()
  const endDeletions = stallDeletions()
  await cli('run -- true')
  await killWatcher()
  endDeletions()
  expect((await cli('list')).err).not.toContain('--retain')
  watcher.nudge()
  await until(isClean, 'the new watcher has finished the deletion', 60_000)
})

it('offers no retention of a machine whose deletion has failed, and names it at a quota', slow, async () => {
  const { cloud, cli, watcher, killWatcher } = await open()
  cloud.fake.limits.servers = 1
  cloud.inject(({ method, path }) => method === 'DELETE' && path.startsWith('servers') && refusal(500, 'server_error'))
  expect((await cli('run --slug box -- true')).err).toContain('its deletion is not verified')
  await killWatcher()
  expect((await cli('list')).err).not.toContain('--retain')
  expect([watcher.isAlive(), watcher.readRest(Date.now()).until]).toEqual([true, 0])
  expect((await cli('warmup --type cx23 --region nbg1')).err).toContain('Your other leases on this backend: box')
})

it('lifts a hold that came too late for the machine, and then finishes the deletion', slow, async () => {
  const { cli, stallDeletions, isClean } = await open()
  const endDeletions = stallDeletions()
  await cli('run --slug box -- true')
  await cli('hold add box --reason late')
  endDeletions()
  expect(await cli('hold remove box')).toMatchObject({ status: 0, err: expect.not.stringContaining('billed') })
  expect([(await cli('stop box')).status, isClean()]).toEqual([0, true])
})

it('gives the next lease the same slug, type and location, although the last machine still fills the quota', slow, async () => {
  const { cloud, cli, stallDeletions } = await open()
  cloud.fake.limits.servers = 1
  const endDeletions = stallDeletions()
  await cli('run --slug box -- true')
  const next = cli('warmup --slug box --json')
  await until(() => cloud.calls.some((call) => isCreate(call) && call.status === 403), 'the create is refused', 60_000)
  endDeletions()
  const { status, out, err } = await next
  expect([status, JSON.parse(out).slug]).toEqual([0, 'box'])
  expect(err).not.toMatch(/warning|cleanup/)
  const placements = cloud.calls.filter(isCreate).map(({ body }) => `${body.server_type} ${body.location}`)
  expect(placements).toEqual(Array.from({ length: 3 }, () => placements[0]))
  expect((await cli('stop box')).status).toBe(0)
  expect(cloud.fake.left()).toEqual([0, 0, 0])
})

it('names the cause if the deletion that fills the quota cannot be finished, and stops repeating the create', slow, async () => {
  const { cloud, cli, data, stallDeletions, claimed } = await open()
  cloud.fake.limits.servers = 1
  stallDeletions()
  await cli('run -- true')
  const [leaseID] = claimed()
  fs.writeFileSync(`${data}/claims/${leaseID}.json`, '{')
  const { status, err } = await cli('warmup')
  expect([status, err]).toEqual([1, expect.stringContaining(`an earlier deletion cannot be finished: ${leaseID} was not changed`)])
  expect(cloud.calls.filter(isCreate)).toHaveLength(4)
})

it('replaces a machine that failed to boot, although an earlier deletion cannot be finished', slow, async () => {
  const { cloud, cli, data, stallDeletions, claimed } = await open()
  stallDeletions()
  await cli('run -- true')
  fs.writeFileSync(`${data}/claims/${claimed()[0]}.json`, '{')
  const failures = [{ code: 'action_failed', message: 'no power' }]
  cloud.fake.actionError = (command) => (command === 'start_server' ? failures.pop() : null)
  expect(await cli('warmup')).toMatchObject({ status: 0, err: expect.not.stringContaining('quota') })
  expect(cloud.calls.filter(isCreate)).toHaveLength(3)
})

it('does not wait at a quota that a machine in use fills', slow, async () => {
  const { cloud, cli } = await open()
  cloud.fake.limits.servers = 1
  await cli('warmup --slug busy')
  const { status, err } = await cli('warmup --type cx23 --region nbg1')
  expect([status, err]).toEqual([1, expect.stringContaining('Your other leases on this backend: busy')])
  expect(cloud.calls.filter(isCreate)).toHaveLength(2)
})

it.runIf(process.getuid() === 0)('recognizes a real PID namespace as a container', () => {
  const program = `import { isInContainer } from '${new URL('../../src/lib/host.ts', import.meta.url)}'; console.log(isInContainer())`
  const words = ['--pid', '--fork', '--mount-proc', process.execPath, '--input-type=module', '-e', program]
  expect(execFileSync('unshare', words, { encoding: 'utf8' })).toBe('true\n')
})
