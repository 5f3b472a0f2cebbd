/** Replicas that differ in their providers and credentials. */
import { expect, it } from 'vitest'
import { runDoctor } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { refreshAccess } from '../../src/engine/leases/access.ts'
import { createHeartbeat, createLease, getLease, releaseLease } from '../../src/engine/leases/index.ts'
import { drain, startEngine } from '../support/drain.ts'
import { ann, leaseOn, manualEngine, root } from '../support/engine.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'

const failing = (scope) => ({ ...scriptedProvider(), scope: async () => scope })
const lacks = {
  'the provider': () => scriptedProvider('another'),
  credentials: () => failing({ kind: 'unknown', error: 'no credentials' }),
  'the right account': () => failing({ kind: 'known', scope: 'scripted:other', description: 'another account' }),
}

eachStore('a replica', (open) => {
  const pair = async (lacking) => {
    const [store, provider] = [await open(), scriptedProvider()]
    const able = await manualEngine(store, provider)
    const lease = await leaseOn(able)
    const other = await createEngine({ store, providers: [lacking], log: silentLog, version: 'test', watchClocks: false })
    await startEngine(other)
    const refresh = async () => {
      for (const engine of [able, other]) await engine.served.refresh()
    }
    await refresh()
    const removal = () => store.read(({ db }) => db.selectFrom('removals').selectAll().executeTakeFirstOrThrow())
    return { store, provider, able, other, lease, refresh, removal }
  }

  it.each(Object.keys(lacks))('that lacks %s leaves creates and removals to one that can do them', async (what) => {
    const { provider, able, other, lease, removal } = await pair(lacks[what]())
    await releaseLease(other.context, ann, lease.id, {})
    const { lease: second } = await createLease(able.context, ann, {})
    const before = await removal()
    await drain(other)
    expect(await removal()).toEqual(before)
    await drain(able)
    expect((await removal()).state).toBe('gone')
    expect((await getLease(other.context, ann, second.id)).state).toBe('active')
    expect(provider.boxes.size).toBe(1)
    const checks = (await runDoctor(able.context, root, null)).filter(({ name }) => name === 'replica backends')
    expect(checks).toMatchObject([{ level: 'warning', message: expect.stringContaining('leaves backend default/local') }])
  })

  it('that lacks credentials tries anyway, and records why it failed, once no other replica can', async () => {
    const { able, other, lease, removal } = await pair(lacks.credentials())
    await releaseLease(other.context, ann, lease.id, {})
    await able.stop(0)
    await other.served.refresh()
    await drain(other)
    expect((await removal()).error).toContain('no credentials')
  })

  it('takes the work once its credentials work', async () => {
    const lacking = lacks.credentials()
    const { store, provider, able, other, refresh } = await pair(lacking)
    expect(other.served.skipped()).toEqual(['default/local'])
    lacking.scope = provider.scope.bind(provider)
    const now = await advance(store, 61_000)
    await store.write(({ db }) => db.updateTable('replicas').set({ alive_at: now }).execute())
    await refresh()
    expect([able.served.skipped(), other.served.skipped()]).toEqual([[], []])
  })

  it('that lacks credentials accepts heartbeats, without a warning about access', async () => {
    const { other, lease } = await pair({ ...lacks.credentials(), refreshAccess: () => Promise.reject(new Error('no credentials')) })
    const { store } = other.context
    const row = await store.read(({ db }) => db.selectFrom('leases').selectAll().executeTakeFirstOrThrow())
    const attempt = await store.read(({ db }) => db.selectFrom('attempts').selectAll().executeTakeFirstOrThrow())
    const warningAfter = async (context) => {
      await refreshAccess(context, row, attempt)
      return (await store.read(({ db }) => db.selectFrom('leases').selectAll().executeTakeFirstOrThrow())).access_warning
    }
    expect((await createHeartbeat(other.context)(ann, lease.id, {})).state).toBe('active')
    expect(await warningAfter(other.context)).toBeNull()
    expect(await warningAfter({ ...other.context, skipped: () => [] })).toContain('no credentials')
  })
})
