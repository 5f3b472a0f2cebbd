/** A not-found describes the time of the request, however late the response arrives. */
import { expect, it } from 'vitest'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { drain } from '../support/drain.ts'
import { ann, leaseOn, leaseWhen } from '../support/engine.ts'
import { instancesOf } from '../support/fleets.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'

eachStore('a not-found requested within the consistency window and received after it (I5)', (open) => {
  const started = startedEngines(open)
  const lagging = () => started(scriptedProvider('scripted', { visibilitySeconds: 1, createDeadlineSeconds: 5 }))
  /** Longer than the settle time and the deadline, shorter than a lock. */
  const lateMs = 15_000

  it.each([
    ['is there', 1],
    ['is not there', 0],
  ])('does not verify a deletion, so the box is read again: it %s', async (_how, removals) => {
    const { engine, provider } = await lagging()
    const lease = await leaseOn(engine)
    if (removals === 0) provider.boxes.clear()
    provider.onRead = async () => {
      provider.onRead = undefined
      await advance(engine.context.store, lateMs)
      return { kind: 'absent', proof: 'not shown yet', contradictions: [] }
    }
    await releaseLease(engine.context, ann, lease.id, {})
    await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
    expect([provider.boxes.size, provider.count('remove')]).toEqual([0, removals])
  })

  it('closes no attempt; the next lookup does', async () => {
    const { engine, provider } = await lagging()
    const { store } = engine.context
    provider.onCreate = () => ({ kind: 'uncertain', message: 'the answer was lost', resource: null })
    provider.onFind = async () => {
      if (provider.count('find') === 2) await advance(store, lateMs)
      return undefined
    }
    const { lease } = await createLease(engine.context, ann, {})
    for (let look = 1; look <= 2; look++) {
      const next = (await store.now()) + 1_000
      await drain(engine)
      expect((await instancesOf(store))[0]?.due_at, 'it waits for its next look').toBe(next)
      await advance(store, 1_000)
    }
    await leaseWhen(engine, lease.id, (view) => view.state === 'failed')
    expect(provider.count('find')).toBe(3)
  })
})
