/** `backup` and `restore`, beside a real coordinator. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { freePort, killCoordinators, leasehold, request, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'

let root, data, coordinator
const cli = (line: string, env = {}) => leasehold(line.split(' '), { env: { LEASEHOLD_DATA: data, ...env }, cwd: root })
const json = async (line: string) => JSON.parse((await cli(`${line} --json`)).stdout)
const call = async (method, path, body?) => (await request(coordinator, coordinator.token(), method, path, body)).body
const lease = async () => (await call('POST', '/v1/leases', {})).lease.id
const ids = async () => (await call('GET', '/v1/leases')).leases.map(({ id }) => id)
const start = async (name: string) => {
  data = join(root, name)
  mkdirSync(data, { recursive: true })
  const env = {
    LEASEHOLD_BACKENDS: JSON.stringify({ sim: { provider: 'simulated', default: true, config: { path: join(root, 'cloud') } } }),
  }
  coordinator = await startCoordinator({ data, port: await freePort(), env })
}

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'leasehold-backup-'))
  await start('data')
})
afterEach(async () => {
  await killCoordinators()
  rmSync(root, { recursive: true, force: true })
})

it('restores into a running coordinator, which deletes nothing until the database is adopted', async () => {
  const first = await lease()
  const { file } = await json('backup')
  expect(statSync(file).mode & 0o777).toBe(0o600)
  const second = await lease()
  expect(await cli(`restore ${file}`)).toMatchObject({ status: 2, stderr: expect.stringContaining('--yes') })
  expect(await ids()).toContain(second)

  const restored = await json(`restore ${file} --yes`)
  expect(restored).toMatchObject({ coordinator: 'restarted', adminTokenFile: null })
  expect(await until(() => ids().catch(() => null), 'the coordinator serves again')).toEqual([first])
  const replaced = new DatabaseSync(join(restored.replaced, 'leasehold.db'))
  expect(replaced.prepare('select id from leases where id = ?').get(second)).toBeDefined()
  replaced.close()

  await call('POST', `/v1/leases/${first}/release`, {})
  const cleanupIs = (state) => until(async () => (await call('GET', `/v1/leases/${first}`)).lease.cleanup.state === state, state)
  await cleanupIs('held')
  expect((await cli('admin installation adopt --original-is-stopped --reason restore')).status).toBe(0)
  await cleanupIs('gone')
})

it('prints the preview, the adoption and the discard as the next steps', async () => {
  await cli('backup saved.db')
  const { stdout } = await cli(`restore saved.db --data ${join(root, 'new')}`)
  expect(stdout).toMatch(/adopt --reason restore.*adopt --original-is-stopped.*leasehold discard/s)
})

it('restores on a new machine, with a new admin token', async () => {
  const id = await lease()
  await cli('backup saved.db')
  await coordinator.kill()
  const restored = await json(`restore saved.db --data ${join(root, 'new')}`)
  expect(restored).toMatchObject({ coordinator: 'stopped', replaced: null, adminTokenFile: join(root, 'new/admin.token') })
  await start('new')
  expect(await ids()).toEqual([id])
  expect((await call('GET', '/v1/status')).status.stops).toMatchObject([{ code: 'elsewhere' }])
})

it.each([
  ['--fork', 1],
  ['', 2],
])('a copy restored with "%s" leaves %i of 2 machines tagged as the original', async (flag, expected) => {
  await call('POST', '/v1/fleets', { name: 'warm', size: 1 })
  const fleet = async () => (await call('GET', '/v1/fleets')).fleets[0]
  await until(async () => (await fleet()).ready === 1, 'the fleet is full')
  const { installation } = await json('backup saved.db')
  const copy = await json(`restore saved.db --data copy ${flag}`.trim())
  expect(copy.installation === installation).toBe(flag === '')
  await start('copy')
  if (flag !== '') {
    expect([(await fleet()).state, (await call('GET', '/v1/status')).status.stops]).toEqual(['paused', []])
    await cli('fleet scale warm --resume')
  }
  await until(async () => (await fleet()).ready === 1, 'the copy has a machine of its own')
  const resources = (await json('admin simulate list --path cloud')).filter(({ kind }) => kind === 'machine')
  expect([resources.length, resources.filter((one) => JSON.stringify(one).includes(installation)).length]).toEqual([2, expected])
})

it('changes nothing for a bad file, a bad folder or PostgreSQL', async () => {
  const id = await lease()
  expect((await cli('backup good.db')).stdout).toContain(`${join(data, 'leasehold.db')} to `)
  const good = readFileSync(join(root, 'good.db'))
  writeFileSync(join(root, 'cut.db'), good.subarray(0, good.length / 2))
  writeFileSync(join(root, 'empty.db'), '')
  writeFileSync(join(root, 'newer.db'), good)
  const newer = new DatabaseSync(join(root, 'newer.db'))
  newer.exec('update schema_version set version = 9999, oldest_binary = 9999')
  newer.close()
  mkdirSync(join(root, 'odd/admin.token'), { recursive: true })
  const files = () => readdirSync(data).filter((name) => !name.includes('.mark'))
  const before = files()
  for (const [line, message, env] of [
    ['restore cut.db --yes', /nothing was restored.*malformed/],
    ['restore empty.db --yes', /not a Leasehold database/],
    ['restore newer.db --yes', /upgrade Leasehold/],
    ['restore data/leasehold.db --yes', /is the database itself/],
    ['restore good.db --fork', /needs a new data folder/],
    ['restore good.db --data odd', /nothing was restored.*cannot read/],
    ['restore missing.db --yes', /is not a file/],
    ['backup good.db', /was not overwritten/],
    ['backup --data nowhere', /no database was found/],
    ['backup', /pg_dump/, { LEASEHOLD_DATABASE_URL: 'postgres://127.0.0.1:1/none' }],
  ])
    expect(await cli(line, env)).toMatchObject({ status: 2, stderr: expect.stringMatching(message) })
  expect([files(), await ids(), existsSync(join(root, 'nowhere'))]).toEqual([before, [id], false])
})
