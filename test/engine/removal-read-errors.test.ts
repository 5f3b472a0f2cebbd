import { expect, it, vi } from 'vitest'
import { getLease, releaseLease } from '../../src/engine/leases/index.ts'
import { lockMs } from '../../src/engine/pipeline/index.ts'
import { drain } from '../support/drain.ts'
import { ann, leaseOn } from '../support/engine.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { advance, eachStore } from '../support/stores.ts'

eachStore('an error during the read before a deletion', (open) => {
  const started = startedEngines(open)
  const released = async () => {
    const { engine, provider } = await started()
    const { id } = await leaseOn(engine)
    await releaseLease(engine.context, ann, id, {})
    const stateAfterLockExpiry = async () => {
      await advance(engine.context.store, lockMs)
      await drain(engine)
      return (await getLease(engine.context, ann, id)).cleanup.state
    }
    return { engine, provider, stateAfterLockExpiry }
  }

  it('is retried when the lock expires if it came from the database', async () => {
    const { engine, provider, stateAfterLockExpiry } = await released()
    vi.spyOn(engine.context.keyring, 'signatureProblem').mockRejectedValueOnce(new Error('connection reset'))
    await expect(drain(engine)).rejects.toThrow('connection reset')
    expect(provider.boxes.size).toBe(1)
    expect(await stateAfterLockExpiry()).toBe('gone')
  })

  it('starts the backoff if it came from the provider', async () => {
    const { engine, provider, stateAfterLockExpiry } = await released()
    vi.spyOn(provider, 'read').mockRejectedValueOnce(new Error('connection reset'))
    await drain(engine)
    expect(await stateAfterLockExpiry()).not.toBe('gone')
    expect(provider.boxes.size).toBe(1)
  })
})
