/** `run --detach`, `logs` and the run events, on real process boxes in direct mode. */
import { spawn } from 'node:child_process'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { readDetached, startDetached } from '../../src/box/detached/index.ts'
import { programName } from '../../src/box/lease/record-run.ts'
import { useBox } from '../../src/cli/leasing/use-box.ts'
import { createCli } from '../../src/cli/support/cli.ts'
import { openOperator } from '../support/operator.ts'
import { until } from '../support/until.ts'
import { startCoordinator } from './coordinator.ts'
import { sandbox } from './run-cli.ts'

let operator, cli
beforeAll(async () => {
  operator = openOperator()
  cli = operator.cli
  await operator.warmup('box')
})
afterAll(() => operator.dispose())

const detach = (script) => cli('run', '--id', 'box', '--detach', '--', 'sh', '-c', script)
const runEvents = async (id) =>
  (await cli('events', '--target', id, '--json')).out.match(/"message": ?"(Command|Job) [^"]*"/g).map((one) => one.split('"')[3])

it('lives until its TTL, refuses a second command meanwhile, and records each run once without its arguments', async () => {
  const script = 'echo one; echo two; until [ -e go ]; do sleep 0.05; done; exit 4 # canary'
  const lease = JSON.parse((await cli('run', '--detach', '--json', '--ttl', '3h', '--', '/bin/sh', '-c', script)).out)
  expect(Date.parse(lease.expiresAt) - Date.parse(lease.createdAt)).toBe(3 * 3600_000)
  expect(await cli('run', '--id', lease.id, '--detach', '--', 'true')).toMatchObject({
    status: 2,
    err: expect.stringContaining('still running'),
  })
  await until(async () => (await cli('logs', lease.id, '--tail', '1')).out === 'two\n', 'it prints')
  expect(await operator.json('logs', lease.id)).toMatchObject({ state: 'running', exitStatus: null, output: 'one\ntwo\n' })
  await cli('run', '--id', lease.id, '--', 'touch', 'go')
  expect(await cli('logs', lease.id, '--follow')).toMatchObject({ status: 4, out: 'one\ntwo\n' })
  expect(await cli('logs', lease.id)).toMatchObject({ status: 0, err: expect.stringContaining('exited with status 4') })
  expect((await runEvents(lease.id)).map((text) => text.replace(/ after .*/, ''))).toEqual([
    'Command sh started detached',
    'Command touch exited with status 0',
    'Command sh exited with status 4',
  ])
  expect((await cli('events', '--json')).out).not.toContain('canary')
  expect((await cli('stop', lease.id)).status).toBe(0)
})

it("says how to fetch a detached job's downloads, and records its status when the next command replaces it", async () => {
  const file = join(operator.data, '.leasehold.yml')
  writeFileSync(file, 'jobs: {soak: {run: exit 6, download: out}}')
  onTestFinished(() => rmSync(file))
  expect((await cli('run', '--id', 'box', '--trust', '--job', 'soak', '--detach')).err).toMatch(
    /"leasehold logs lh_\w+ --follow --download out"/,
  )
  await until(async () => (await detach('true')).status === 0, 'the job has ended')
  expect(await runEvents(operator.claims()[0].leaseID)).toContainEqual(expect.stringContaining('Job soak (sh) exited with status 6'))
  await cli('logs', 'box', '--follow')
})

it('releases a new lease whose command is not found, and says when a lease has no detached command', async () => {
  expect(await cli('run', '--detach', '--', 'no-such-program')).toMatchObject({ status: 127, err: expect.stringContaining('not found') })
  const { slug } = await operator.warmup('unused')
  expect(await cli('logs', slug)).toMatchObject({ status: 4, err: expect.stringContaining('--detach') })
  await cli('stop', slug)
  expect(operator.claims().map((one) => one.slug)).toEqual(['box'])
})

it('keeps the running command if its replacement is not found', async () => {
  await detach('exec sleep 600')
  const replaced = await cli('run', '--id', 'box', '--detach', '--replace', '--', 'no-such-program')
  expect(replaced).toMatchObject({ status: 127, err: expect.stringContaining('no-such-program: not found') })
  expect(await operator.json('kill', 'box')).toMatchObject({ killed: true })
})

it('names an idle timeout only if it can end the lease before its TTL', async () => {
  const { slug } = await operator.warmup('idle')
  const failDownload = async () => (await cli('run', '--id', slug, '--download', 'missing', '--', 'true')).err
  expect(await failDownload()).toContain('It expires after 30m without use, or at its TTL')
  await cli('run', '--id', slug, '--detach', '--', 'true')
  expect(await failDownload()).toContain('It expires at its TTL')
  await cli('stop', slug)
})

it.each([
  ['has started, but its idle timeout cannot be lifted', 0, 125, 0],
  ['may have started', 255, 125, 0],
  ['was not found', 127, 127, 1],
])('releases a new lease only if its command cannot be running: the command %s', async (_, startStatus, status, releases) => {
  const coordinator = await startCoordinator()
  const box = sandbox(coordinator.url)
  onTestFinished(() => (box.remove(), coordinator.close()))
  coordinator.override = ({ path }) => (path.endsWith('/heartbeat') ? { status: 400, body: { error: 'bad_request', message: 'no' } } : null)
  const door = async () => ({ spawnInBox: () => spawn('sh', ['-c', `cat > /dev/null; exit ${startStatus}`]) })
  const ran = await box.run(['run', '--detach', '--', 'make'], { door })
  expect([ran.status, coordinator.calls('POST', /release$/).length, ran.err.includes('was not released')]).toEqual([
    status,
    releases,
    releases === 0,
  ])
})

it.each([['--download=x'], ['--idle=1m'], ['--keep-on-failure']])('refuses --detach with %s', async (flag) => {
  expect(await cli('run', '--detach', flag, '--', 'true')).toMatchObject({ status: 2, err: expect.stringContaining('--detach') })
})

it('keeps the last 12 to 20 MB of the output, in order, and says that the rest is gone', async () => {
  await detach('seq 1000000 4500000')
  await cli('logs', 'box', '--follow', '--tail', '0')
  const { out, err } = await cli('logs', 'box')
  expect([out.length >= 12e6, out.length <= 20e6, err]).toEqual([true, true, expect.stringContaining('earlier output was deleted')])
  const lines = out.split('\n').slice(1, -1)
  expect([lines.at(-1), Number(lines[0]) + lines.length]).toEqual(['4500000', 4_500_001])
})

it.each([
  ['signals its own process group', 'trap "" TERM; kill 0; echo after; exit 5', 5],
  ['is ended by a signal to its process group', 'echo after; kill 0; exit 5', 143],
  ['leaves a process that holds its output', 'sleep 600 & echo after', 0],
  ['is killed with its supervisor', 'echo after; until [ -e seen ]; do sleep 0.05; done; kill -KILL 0', 125],
])('reports the end of a command that %s', async (_, script, status) => {
  await detach(script)
  if (status === 125) await until(async () => (await cli('logs', 'box')).out !== '', 'it prints')
  if (status === 125) writeFileSync(join(operator.data, 'seen'), '')
  expect(await cli('logs', 'box', '--follow')).toMatchObject({ status, out: 'after\n' })
  await cli('kill', 'box')
})

it('lets other code pass a secret on stdin, which no file keeps, and wait for the end', async () => {
  const { data } = operator
  const door = () => import('../../src/providers/process/enter.ts')
  const own = createCli({ err: () => {}, environment: { LEASEHOLD_DATA: data, PATH: process.env.PATH }, folder: data, home: data, door })
  own.worksDirect = true
  onTestFinished(async () => {
    for (const close of own.atEnd.toReversed()) await close()
  })
  let ended
  await useBox(own, {}, 'box', 'read', async ({ connection, signal }) => {
    await startDetached(connection, { words: ['sh', '-c', 'exit $(wc -c)'], input: 'top-secret\n\n', signal })
    ended = (await readDetached(connection, { signal, waitSeconds: 20 })).ended
  })
  expect(ended).toMatchObject({ exitStatus: 12 })
  const files = readdirSync(join(data, 'direct/boxes'), { recursive: true, withFileTypes: true }).filter((one) => one.isFile())
  expect(files.filter((one) => readFileSync(join(one.parentPath, one.name)).includes('top-secret'))).toEqual([])
})

it('names only the program of a command that was quoted as one word', () => {
  expect(['/bin/make', 'TOKEN=secret make', 'curl -u a:b/c', '/'].map((word) => programName([word]))).toEqual([
    'make',
    'TOKEN',
    'curl',
    'unknown',
  ])
})
