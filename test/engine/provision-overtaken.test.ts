import { afterEach, expect, it } from 'vitest'
import { createLease } from '../../src/engine/leases/index.ts'
import { attemptsOf } from '../../src/store/attempts.ts'
import { ann, leaseWhen } from '../support/engine.ts'
import { gate } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'
import { engines, long, sweepRounds } from '../support/sweep-rounds.ts'
import { until } from '../support/until.ts'

eachStore('a create whose response arrives while the next lock holder is looking it up', (open) => {
  const world = engines()
  afterEach(() => world.stop())

  it.each(['found', 'not found'])('continues at once, without waiting for that lock to expire: %s (I3)', async (seen) => {
    const { store, provider, engine } = world.keep(await sweepRounds(await open(), { mode: 'off', live: true }))
    const answer = gate<undefined>()
    provider.onCreate = () => answer.promise
    const { lease } = await createLease(engine.context, ann, long)
    provider.onFind = async () => {
      answer.open(undefined)
      await until(
        async () => (await store.read((session) => attemptsOf(session, [lease.instanceID])))[0]?.outcome === 'bound',
        'it is bound',
      )
      return seen === 'found' ? undefined : { kind: 'complete', found: [], contradictions: [] }
    }
    await until(() => provider.count('create') === 1, 'it is called')
    await advance(store, 31_000)
    engine.context.signals.wake('provision')
    await leaseWhen(engine, lease.id, (view) => view.state === 'active')
    expect([provider.count('create'), provider.count('find')]).toEqual([1, 1])
  })
})
