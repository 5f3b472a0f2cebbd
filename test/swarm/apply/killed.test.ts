/**
 * A controller dies, or loses the response, at each call of an apply. Repeating the apply converges, and nothing is ever unrecorded (I1).
 */
import { describe, expect, it } from 'vitest'
import { freshSigningKey } from '../../../src/swarm/records/keys.ts'
import { claimsOf } from '../../../src/swarm/records/read.ts'
import { actionsOf, applyTest, changed, planTest, shop, type Declared } from '../../support/swarm-apply.ts'
import { FakeSwarm, type Fault } from '../../support/swarm-engine.ts'
import { recordsOn, testContext, unrecorded } from '../../support/swarm-releases.ts'

const next = changed(changed(shop, 'web:1', 'web:2'), 'configs: {site: {file: site}}', 'configs: {site: {name: shop_site2, file: site}}', {
  site: 'other',
})
const later = changed(next, 'worker:1', 'worker:2')

/** @returns the number of calls that were interrupted in turn */
const everywhere = async (
  fault: Fault,
  first: Declared | null,
  then: Declared,
  after: Declared,
  drift?: (fake: FakeSwarm) => void,
): Promise<number> => {
  for (let at = 1; ; at++) {
    const fake = new FakeSwarm()
    const key = freshSigningKey()
    const context = await testContext(fake.engine, { key })
    if (first !== null) await applyTest(context, first)
    drift?.(fake)
    fake.plan(fault, at)
    const before = fake.calls.length
    await applyTest(context, then, { historyMax: 2, drift: 'converge' })
    const reached = fake.calls.length - before >= at
    const where = `${fault} at call ${at}: ${fake.calls[before + at - 1]}`
    fake.revive()
    if (!reached) return at - 1
    const again = await testContext(fake.engine, { key, epoch: 2 })
    // Nothing is unrecorded, even before the apply is repeated.
    expect(await unrecorded(again), where).toEqual([])
    const outcome = await applyTest(again, after, { historyMax: 2, drift: 'converge' })
    expect(['deployed', 'unchanged'], `${where}: ${JSON.stringify(outcome)}`).toContain(outcome.kind)
    expect(await unrecorded(again), where).toEqual([])
    const plan = await planTest(again, after)
    expect(plan, where).toMatchObject({ sync: 'synced', health: { health: 'healthy' }, refusals: [], notes: [] })
    expect(
      plan.drift.entries.filter((one) => one.drift !== 'unexpected'),
      where,
    ).toEqual([])
    expect(
      plan.plan.entries.filter((one) => !['unchanged', 'delete', 'kept'].includes(one.action)),
      where,
    ).toEqual([])
    const { releases, poison } = await recordsOn(again)
    expect(poison, where).toEqual([])
    expect(releases, where).toMatchObject([{ doubts: [], release: 'shop' }])
    // The records have the id of every live object.
    const claims = releases[0] ? claimsOf(releases[0]) : []
    const there = new Map(
      (['network', 'config', 'secret', 'service'] as const).flatMap((kind) =>
        fake.objects(kind).map((one) => [`${kind} ${one.name}`, one.id]),
      ),
    )
    for (const { kind, name, object } of claims.filter((one) => one.kind !== 'volume'))
      expect([kind, name, object], where).toEqual([kind, name, there.get(`${kind} ${name}`)])
  }
}

const faults: readonly Fault[] = ['die-before', 'die-after', 'lose-answer', 'refuse']

describe('an apply that is interrupted at any single call', () => {
  it.each(faults)('of a first release: %s', async (fault) => {
    expect(await everywhere(fault, null, shop, shop)).toBeGreaterThan(18)
  })

  it.each(faults)('of a changed release, with history trimmed: %s', async (fault) => {
    expect(await everywhere(fault, shop, next, next)).toBeGreaterThan(13)
  })

  it.each(['die-before', 'die-after'] as const)(
    'of a changed release whose declaration changes again before the retry: %s',
    async (fault) => {
      expect(await everywhere(fault, shop, next, later)).toBeGreaterThan(13)
    },
  )

  it.each(['die-before', 'die-after'] as const)('while it recreates objects that were deleted externally: %s', async (fault) => {
    const taken = (fake: FakeSwarm): void => {
      fake.take('service', 'shop_worker')
      fake.take('service', 'shop_web')
      fake.take('secret', 'shop_token')
    }
    expect(await everywhere(fault, shop, shop, shop, taken)).toBeGreaterThan(10)
  })

  it('the check detects an unrecorded object, and so does a plan', async () => {
    const fake = new FakeSwarm()
    const context = await testContext(fake.engine)
    await applyTest(context, shop)
    const uid = (await recordsOn(context)).releases[0]?.uid ?? ''
    await context.swarm.configs.create(
      { Name: 'shop_extra', Labels: { 'leasehold.uid': uid, 'leasehold.claim': 'x' }, Data: 'aGk=' },
      context,
    )
    expect(await unrecorded(context)).toEqual(['config shop_extra'])
    expect(actionsOf(await planTest(context, shop))).toContain('delete config shop_extra')
  })
})
