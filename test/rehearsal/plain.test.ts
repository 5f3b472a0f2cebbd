/** The checks of the plain `backend test`, its report, and where `--full` finds a backend. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, expect, inject, it, onTestFinished } from 'vitest'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { peekBackends } from '../../src/store/peek-backends.ts'
import { azureEngine } from '../providers/azure/support.ts'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { postgresDatabase } from '../support/databases.ts'
import { drain } from '../support/drain.ts'
import { checksWith, computerAt, newRoot } from './world.ts'

afterEach(killCoordinators)

const open = async (context, env = {}) => {
  const computer = computerAt(newRoot(context))
  const coordinator = await startCoordinator({ data: computer.root, port: await freePort(), env })
  const ok = (line) => computer.ok(line.split(' '))
  await ok('backend add secret-name --provider simulated')
  return { ...computer, coordinator, ok }
}

it('passes every check, and skips the move if maxTtl forbids it', async (context) => {
  const { ok } = await open(context)
  expect(await ok('backend test local')).toMatch(/passed the test\.\n$/)
  await ok('admin project update default --max-ttl 30m')
  expect(checksWith('skipped', await ok('backend test local'))).toEqual(['moved'])
})

it('warns if sweeps are off', async (context) => {
  const { ok } = await open(context, { LEASEHOLD_ORPHAN_CLEANUP_MODE: 'off' })
  const { passed, checks } = JSON.parse(await ok('backend test secret-name --json'))
  expect([passed, checks.map(({ result }) => result)]).toEqual([true, ['ok', 'warning', 'ok', 'ok']])
})

it("refuses --full for a backend of another host's coordinator", async (context) => {
  const { coordinator } = await open(context)
  const laptop = computerAt(newRoot(context), { LEASEHOLD_URL: coordinator.url, LEASEHOLD_TOKEN: coordinator.token() })
  expect(await laptop.cli(['backend', 'test', 'secret-name', '--full'])).toMatchObject({
    status: 2,
    err: expect.stringContaining("coordinator's host"),
  })
})

it('reports only fixed words and numbers, and refuses a bad path before it creates a box', async (context) => {
  const { ok, cli, root, folder } = await open(context)
  expect((await cli('backend test secret-name --report no/report.json'.split(' '))).status).toBe(2)
  expect(JSON.parse(await ok('list --json'))).toEqual([])
  const cloud = openCloud(join(root, 'simulated.db'))
  onTestFinished(() => cloud.close())
  cloud.addFault({ operation: 'list', effect: 'denied', count: null, lengthMs: null, page: null, location: 'sim-b', kind: 'disk' })
  const { out } = await cli('backend test secret-name --report report.json'.split(' '))
  const report = readFileSync(join(folder, 'report.json'), 'utf8')
  for (const secret of ['secret-name', 'sim-b', 'i-0000', 'lh_', 'is missing'])
    expect([secret, out.includes(secret), report.includes(secret)]).toEqual([secret, true, false])
  expect(JSON.parse(report)).toMatchObject({
    passed: false,
    failure: 'permission',
    checks: expect.arrayContaining([{ check: 'sweep', result: 'warning' }]),
  })
})

it("refuses --full if the credentials reach another account than the coordinator's backend has recorded", async (context) => {
  const { cli, root, rehearsals } = await open(context)
  using cloud = new DatabaseSync(join(root, 'simulated.db'), { timeout: 5000 })
  cloud.exec("update account set id = 'other'")
  expect(await cli('backend test secret-name --full'.split(' '))).toMatchObject({
    status: 1,
    err: expect.stringMatching(/they reach \S*other/),
  })
  expect(rehearsals()).toEqual([])
})

it("reads a coordinator's backends from PostgreSQL", async (context) => {
  const database = await postgresDatabase(inject('postgres').url)
  onTestFinished(() => database.drop())
  await open(context, { LEASEHOLD_DATABASE_URL: database.target })
  expect(await peekBackends(database.target)).toContainEqual(expect.objectContaining({ name: 'secret-name', provider: 'simulated' }))
})

it('repeats an Azure create once after a restart, with the signed tag of its first call', async () => {
  const w = await azureEngine()
  const create = w.provider.create.bind(w.provider)
  const outcomes = []
  w.provider.create = async (...given) => {
    outcomes.push(await create(...given))
    return outcomes.length === 1 ? { kind: 'uncertain', message: 'lost', resource: null } : outcomes.at(-1)
  }
  const { id } = await w.start()
  await drain(w.engine)
  await w.store.write(({ db }) => db.updateTable('installation').set({ epoch: 99 }).execute())
  await w.when(id, ({ state }) => state === 'active')
  expect(outcomes.map(({ kind }) => kind)).toEqual(['created', 'created'])
})
