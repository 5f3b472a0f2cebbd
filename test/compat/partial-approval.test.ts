/** Version 0.11, from its sources in git history, carries out an approval of some entries that this version recorded. */
import { join } from 'node:path'
import { expect, inject, it, onTestFinished } from 'vitest'
import { readSweepSettings } from '../../src/cli/settings/sweep-config.ts'
import { approvePlan } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { hex } from '../../src/lib/ids.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { unpackBefore } from '../chaos/before.ts'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { postgresDatabase } from '../support/databases.ts'
import { root } from '../support/engine.ts'
import { scratchFolder } from '../support/git.ts'
import { advance } from '../support/stores.ts'

it('a replica of 0.11 in delete mode deletes the chosen orphan, and not the others', async () => {
  const [database, scratch, v11] = [await postgresDatabase(inject('postgres').url), scratchFolder(), unpackBefore({ commit: 'dc9b841c' })]
  const store = await database.open()
  const cloud = openCloud(join(scratch.folder, 'simulated.db'))
  onTestFinished(async () => {
    await killCoordinators()
    await store.close()
    cloud.close()
    await database.drop()
    for (const one of [scratch, v11]) one.remove()
  })
  const sweeps = JSON.stringify({ mode: 'delete', grace: '2m' })
  const options = { data: scratch.folder, port: await freePort(), program: v11.program, databaseUrl: database.target }
  const old = await startCoordinator({ ...options, env: { LEASEHOLD_SWEEPS: sweeps } })
  const post = async (path, body = {}) => (await request(old, old.token(), 'POST', `/v1/${path}`, body)).body
  const sweep = async () => {
    await advance(store, 2000)
    await post('sweeps', { backend: 'sim' })
  }
  await post('backends', { name: 'sim', provider: 'simulated', config: { group: 'machine', createDeadlineSeconds: 1 } })
  const leak = async () => {
    const anywhere = { page: null, location: null, kind: null }
    cloud.addFault({ operation: 'create', effect: 'error-after', count: 1, lengthMs: null, ...anywhere })
    cloud.addFault({ operation: 'list', effect: 'lag', count: null, lengthMs: 60_000, ...anywhere })
    await post('leases', { backend: 'sim', createAttemptID: `cat_${hex(16)}` })
    cloud.clearFaults()
  }
  await leak()
  await leak()

  // The plan is within the limits, so only the approval makes the other orphan wait.
  const findings = () => store.read(({ db }) => db.selectFrom('findings').select('id').where('code', '=', 'orphan').execute())
  await expect.poll(() => sweep().then(findings)).toHaveLength(2)
  await advance(store, 125_000)
  const [plan] = (await post('plans', { backend: 'sim' })).plans
  const [chosen, other] = plan.removals.map(({ target }) => target)
  const settings = readSweepSettings({}, false, { value: sweeps, origin: 'test' })
  const { context } = await createEngine({
    store,
    providers: [],
    log: silentLog,
    version: 'test',
    sweepSettings: (name) => settings.get(name),
  })
  await approvePlan(context, root, plan.id, 'unused', [chosen])

  const stateOf = (target) => cloud.get(target.split('/')[2])?.state
  await expect.poll(() => sweep().then(() => stateOf(chosen))).not.toBe('running')
  for (let round = 0; round < 3; round++) await sweep()
  expect(stateOf(other)).toBe('running')
})
