/** An eventually consistent provider: a not-found soon after creation is retried wherever it would otherwise count as deletion. */
import { afterEach, expect, it } from 'vitest'
import { auditLeases, getRemoval } from '../../src/engine/admin/index.ts'
import type { Engine } from '../../src/engine/engine.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { drain, eventually, startEngine } from '../support/drain.ts'
import { ann, leaseOn, leaseWhen, makeEngine, root } from '../support/engine.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'

const t0 = Date.UTC(2026, 5, 1, 12)
const long = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }
const visibilitySeconds = 10
/** Six times the visibility delay. */
const settleSeconds = 60

eachStore('a box that was just created', (open) => {
  const engines: Engine[] = []
  afterEach(async () => {
    for (const engine of engines.splice(0)) await engine.stop(0)
  })
  const start = async (seconds = visibilitySeconds) => {
    const store = await open()
    await setClock(store, t0)
    const provider = scriptedProvider('scripted', { visibilitySeconds: seconds })
    const engine = await makeEngine(store, provider)
    engines.push(engine)
    await startEngine(engine)
    /** The fence of the last read that the test waited for. */
    let seenFence = 0
    const removal = () => store.read(({ db }) => db.selectFrom('removals').selectAll().executeTakeFirst())
    return {
      store,
      provider,
      engine,
      removal,
      /** Hides the box from reads. @returns a function that shows it again */
      hide: (): (() => void) => {
        provider.onRead = () => ({ kind: 'absent', proof: 'not in the list', contradictions: [] })
        return () => void (provider.onRead = undefined)
      },
      release: (lease: LeaseView) => releaseLease(engine.context, ann, lease.id, { delete: true }),
      /** Advances the clock and waits until the removal has been processed again. */
      lookedAt: async (seconds_: number) => {
        await advance(store, seconds_ * 1000)
        const row = await eventually(engine, 'it was looked at', async () => {
          const now = await removal()
          return now && now.lock_fence > seenFence && now.lock_owner === null ? now : undefined
        })
        seenFence = row.lock_fence
        return row
      },
    }
  }

  it('is not gone after a not-found: it is read again without a failure, and is deleted when it appears (I5)', async () => {
    const w = await start()
    const lease = await leaseOn(w.engine, long)
    const show = w.hide()
    await w.release(lease)
    const waits = await w.lookedAt(0)
    expect(waits).toMatchObject({ state: 'preparing', failures: 0, first_failed_at: null, started_at: null })
    expect((await getRemoval(w.engine.context, root, waits.id)).reason).toMatch(/^not found, .* until 2026-06-01T12:01:00/)
    expect(w.provider.count('remove')).toBe(0)
    show()
    await advance(w.store, 15_000)
    await drain(w.engine)
    expect((await w.removal())?.state, 'it is gone').toBe('gone')
    expect(w.provider.count('remove')).toBe(1)
    expect(w.provider.boxes.size).toBe(0)
  })

  it('keeps the longest consistency window that its attempt has seen', async () => {
    const w = await start()
    const lease = await leaseOn(w.engine, long)
    w.provider.visibilitySeconds = 0
    w.hide()
    await w.release(lease)
    expect(await w.lookedAt(0)).toMatchObject({ state: 'preparing' })
  })

  it('controls: it is gone if still not found after the consistency window, or at once if the provider has no such window', async () => {
    const w = await start()
    const lease = await leaseOn(w.engine, long)
    w.provider.boxes.clear()
    await w.release(lease)
    expect((await w.lookedAt(0)).state).toBe('preparing')
    expect((await w.lookedAt(settleSeconds - 1)).state).toBe('preparing')
    expect(await w.lookedAt(1)).toMatchObject({ state: 'gone', error: null })
    expect(w.provider.count('remove')).toBe(0)
    const other = await start(0)
    const second = await leaseOn(other.engine, long)
    other.provider.boxes.clear()
    await other.release(second)
    await drain(other.engine)
    expect((await other.removal())?.state, 'it is gone').toBe('gone')
  })

  it('is gone after a confirmed delete call, however new it is', async () => {
    const w = await start()
    const lease = await leaseOn(w.engine, long)
    w.provider.onRemove = (resource) => {
      w.provider.boxes.delete(resource.nativeId)
      return { kind: 'accepted', requestId: null }
    }
    await w.release(lease)
    expect((await w.lookedAt(0)).state).toBe('verifying')
    expect((await w.lookedAt(5)).state).toBe('gone')
    expect(await leaseWhen(w.engine, lease.id, () => true)).toMatchObject({ state: 'released', cleanup: { state: 'gone' } })
  })

  it('is not gone within the consistency window if its delete call got no response (I5, I7)', async () => {
    const w = await start()
    const lease = await leaseOn(w.engine, long)
    w.provider.onRemove = () => ({ kind: 'unknown', error: 'HTTP 500' })
    await w.release(lease)
    expect(await w.lookedAt(0)).toMatchObject({ failures: 1 })
    const show = w.hide()
    await w.store.write((tx) => tx.db.updateTable('removals').set({ due_at: tx.now }).execute())
    expect(await w.lookedAt(0)).toMatchObject({ state: 'removing', gone_at: null })
    show()
    w.provider.onRemove = undefined
    await advance(w.store, 15_000)
    await drain(w.engine)
    expect((await w.removal())?.state, 'it is gone').toBe('gone')
    expect(w.provider.boxes.size).toBe(0)
  })

  it('is not reported missing by a lease audit within the consistency window (I5)', async () => {
    const w = await start()
    await leaseOn(w.engine, long)
    w.hide()
    const look = async () => (await auditLeases(w.engine.context, root, { state: ['active'], limit: 10 }))[0]
    expect(await look()).toMatchObject({
      cloudStatus: 'error',
      message: expect.stringMatching(/^not found, .*invisible until/) as string,
    })
    // The create's deadline was 60 s.
    await advance(w.store, (60 + settleSeconds) * 1000)
    expect(await look()).toMatchObject({ cloudStatus: 'missing', message: 'not in the list' })
  })
})
