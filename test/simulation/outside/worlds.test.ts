/** Seeded worlds in which accounts and machines end outside Leasehold. `LEASEHOLD_OUTSIDE_SEED` is the first of `LEASEHOLD_OUTSIDE_WORLDS`. */
import { expect, it, onTestFinished } from 'vitest'
import { addHold, listBackends } from '../../../src/engine/admin/index.ts'
import { createLeaseChecks } from '../../../src/engine/leases/check.ts'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { sqliteDatabase } from '../../support/databases.ts'
import { root } from '../../support/engine.ts'
import { tier } from '../../support/tiers.ts'
import { openCases } from '../cases/support.ts'
import { machines, request } from '../clouds/support.ts'
import { chanceOf } from '../engine/random.ts'
import { outsideOf } from './cloud.ts'
import { operatorOf } from './operator.ts'

const worlds = Number(process.env['LEASEHOLD_OUTSIDE_WORLDS'] ?? (tier === 'release' ? 100 : 10))
const first = Number(process.env['LEASEHOLD_OUTSIDE_SEED'] ?? 1)
const ran: string[] = []

const openWorld = async (config) => {
  const database = sqliteDatabase()
  const store = await database.open()
  const cases = openCases()
  onTestFinished(async () => {
    await cases.close()
    await store.close()
    await database.drop()
  })
  return cases.open(store, { config })
}

const disturb = async (one, outside, chance) => {
  const leases = [await request(one), await request(one)]
  const release = (lease, remove = true) => releaseLease(one.engine.context, root, lease.id, { delete: remove }).catch(() => {})
  const onMachine = (change) => (lease) => one.isRunning(lease.cloudID) && change(lease.cloudID, lease)
  const actions = {
    lease: async () => leases.push(await request(one)),
    async uncertainCreate() {
      one.fault('create', 'error-after', { count: 1 })
      leases.push(await request(one))
      one.cloud.clearFaults()
      if (chance.chance(50)) outside.loseAccount()
    },
    release,
    retain: (lease) => release(lease, false),
    hold: (lease) => addHold(one.engine.context, root, { targetType: 'lease', targetID: lease.id, reason: 'wanted' }).catch(() => {}),
    stop: onMachine((id) => one.cloud.stop(id)),
    evict: onMachine((id) => outside.dead.add(id)),
    terminate: onMachine((id) => outside.terminate(id)),
    terminateBeforeRelease: onMachine((id, lease) => {
      outside.terminate(id, 30_000)
      return release(lease)
    }),
    terminateBeforeCall: onMachine(async (id, lease) => {
      one.hooks.remove = (_, real) => {
        outside.terminate(id)
        return real()
      }
      await release(lease)
      await one.advance(0)
      one.hooks.remove = undefined
    }),
    changeAccount: () => (chance.chance(50) ? outside.loseAccount() : outside.recreateAccount()),
    restart: () => one.restart(),
  }
  for (let left = 6 + chance.pick(10); left > 0; left--) {
    const action = chance.chance(25) ? actions.lease : chance.of(Object.values(actions))
    await action(chance.of(leases))
    await one.advance(chance.of([0, 10, 130]))
  }
  return leases
}

it.each(Array.from({ length: worlds }, (_, at) => first + at))('the records follow the cloud in world %i', async (seed) => {
  const chance = chanceOf(seed)
  const one = await openWorld({ group: chance.of(['machine', 'machine', 'full']), deleteSeconds: chance.of([0, 20]) })
  const outside = outsideOf(one)
  const operator = operatorOf(one)
  const leases = await disturb(one, outside, chance)
  const { context } = one.engine
  const isInOwnAccount = async () => (await listBackends(context, root))[0]?.scope === `simulated:${one.cloud.account()}`

  await one.advance(130)
  await createLeaseChecks(context, 120_000).run()
  const views = await Promise.all(leases.map(({ id }) => one.leaseView(id)))
  const undead = views.filter(({ state, cloudID }) => state === 'active' && outside.dead.has(cloudID) && one.isRunning(cloudID))
  expect.soft(outside.isReadable ? undead : [], 'active leases of ended boxes').toEqual([])

  for (let round = 0; round < 6; round++) {
    for (const { name } of await operator.machines()) await operator.follow((await operator.explain(name)).change)
    await one.advanceInSteps(2, 200)
  }
  expect.soft(await operator.machines(), 'machines after following the next steps').toEqual([])

  if (!outside.isReadable) outside.recreateAccount()
  const removes = chance.chance(40)
  for (let round = 0; round < 5 && !(await isInOwnAccount()); round++) {
    await operator.follow(removes ? 'leasehold backend remove local' : (await operator.doctor()).map(({ remedy }) => remedy).join('\n'))
    if ((await listBackends(context, root)).length === 0) await operator.add()
    await one.advance(10)
  }
  const reports = operator.printed.filter((text) => text.includes('may still be billed')).join('\n')
  const isReported = (id) => reports.includes(id) || reports.includes(outside.refs.get(id))
  expect
    .soft(
      [...machines(one), ...outside.stranded].filter((id) => !isReported(id)),
      'machines left unreported',
    )
    .toEqual([])

  const receipts = await Promise.all(leases.map(({ id }) => readReceipt(context, root, id).catch(() => ({ removals: [] }))))
  const credited = receipts
    .flatMap(({ removals }) => removals)
    .filter(({ verdict, absences }) => verdict === 'deleted' && absences.length === 0)
  const uncalled = credited.flatMap(({ resources }) => resources).filter(({ nativeID }) => !outside.wasDeletedByLeasehold(nativeID))
  expect.soft(uncalled, 'deletions credited without a call').toEqual([])

  expect.soft(await request(one).catch(String), 'a new lease under the same backend name').toMatchObject({ state: 'active' })
  expect.soft(await one.told()).not.toContain('scope-stranded local')
  ran.push(...operator.ran, ...credited.map(() => 'credited'))
})

it.runIf(worlds >= 10)('has used every exit', () => {
  for (const part of ['close rm_', 'close in_', '--new-account', 'backend remove', 'credited']) expect(ran.join()).toContain(part)
})
