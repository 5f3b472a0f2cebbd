/**
 * A backend's credentials reach a different account than the one its boxes are in. This is reported in every sweep mode, removals show as
 * stuck, and nothing is concluded about the boxes.
 */
import { expect, it } from 'vitest'
import { countTroubles } from '../../src/engine/admin/health/problems.ts'
import { auditLeases, getRemoval } from '../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import type { ScopeId } from '../../src/model/ids.ts'
import { drain, eventually } from '../support/drain.ts'
import { elapseUntil } from '../support/elapse.ts'
import { ann, leaseOn, leaseWhen, root } from '../support/engine.ts'
import { testScope } from '../support/scripted-provider.ts'
import { eachStore } from '../support/stores.ts'
import { sweepSuite } from '../support/sweep-suite.ts'

const long = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }

eachStore('a backend whose credentials reach another account', (open) => {
  const suite = sweepSuite(open)
  type World = Awaited<ReturnType<typeof suite.world>>

  /** Switches to an account without managed resources. @returns a function that switches back */
  const swap = ({ provider }: World): (() => void) => {
    const scope = provider.scope.bind(provider)
    const there = [...provider.boxes]
    provider.boxes.clear()
    provider.scope = async () => ({ kind: 'known', scope: 'scripted:two' as ScopeId, description: 'another' })
    return () => {
      provider.scope = scope
      for (const [id, box] of there) provider.boxes.set(id, box)
    }
  }
  const codes = async (w: World) => (await suite.openFindings(w.store)).map((row) => row.code)
  const removal = (w: World) => w.store.read(({ db }) => db.selectFrom('removals').selectAll().executeTakeFirst())
  const attempt = (w: World) =>
    w.store.read(({ db }) => db.selectFrom('attempts').selectAll().orderBy('opened_at', 'desc').executeTakeFirstOrThrow())
  const later = (w: World, what: string, holds: () => Promise<boolean>) => elapseUntil(w.engine, 2_000, what, holds)

  it('a removal is stuck and names the missing account, even in mode off, makes no call, and resumes once that account is reachable', async () => {
    const w = await suite.world('off')
    const lease = await leaseOn(w.engine, long)
    const back = swap(w)
    await releaseLease(w.engine.context, ann, lease.id, { delete: true })
    const row = await eventually(w.engine, 'it is out of reach', async () => {
      const now = await removal(w)
      return now?.stopped === null || now?.lock_owner !== null ? undefined : now
    })
    expect(await getRemoval(w.engine.context, root, row.id)).toMatchObject({
      state: 'preparing',
      stuck: true,
      reason: expect.stringMatching(`scripted:two.*${testScope}`),
      nextStep: expect.stringMatching(`credentials.*${testScope}.*leasehold admin removals close ${row.id}`),
    })
    expect((await leaseWhen(w.engine, lease.id, () => true)).cleanup).toMatchObject({ stuck: true, error: row.error })
    expect(await w.store.read((session) => countTroubles(session, null))).toEqual({ failing: 1, stuck: 1, gaveUp: 0 })
    const [finding] = await suite.openFindings(w.store)
    expect(finding).toMatchObject({ code: 'scope-stranded', target_id: 'default/local' })
    expect(finding?.evidence).toContain(lease.ref)
    expect([w.provider.count('read'), w.provider.count('remove'), w.provider.count('find')]).toEqual([0, 0, 0])
    back()
    await later(w, 'it is gone', async () => (await removal(w))?.state === 'gone')
    expect(w.provider.boxes.size).toBe(0)
    expect(w.provider.count('remove')).toBe(1)
    await later(w, 'that is over', async () => (await codes(w)).length === 0)
  })

  it('not-found in the other account does not verify a deletion, even if this process reached the right account just before', async () => {
    const w = await suite.world('off')
    const first = await leaseOn(w.engine, long)
    const second = await leaseOn(w.engine, long)
    await releaseLease(w.engine.context, ann, first.id, { delete: true })
    await drain(w.engine)
    expect((await removal(w))?.state, 'the first is gone').toBe('gone')
    const back = swap(w)
    await releaseLease(w.engine.context, ann, second.id, { delete: true })
    const of = () =>
      w.store.read(({ db }) =>
        db
          .selectFrom('removals')
          .selectAll()
          .where('lease_id', '=', second.id as never)
          .executeTakeFirstOrThrow(),
      )
    await later(w, 'it is stuck', async () => (await of()).stopped !== null)
    expect(await of()).toMatchObject({ state: 'preparing', gone_at: null })
    expect(w.provider.count('remove')).toBe(1)
    back()
    await later(w, 'it is gone', async () => (await of()).state === 'gone')
    expect(w.provider.count('remove')).toBe(2)
    expect(w.provider.boxes.size).toBe(0)
  })

  it('control: in the right account the box is deleted and no finding is raised', async () => {
    const w = await suite.world('off')
    const lease = await leaseOn(w.engine, long)
    await releaseLease(w.engine.context, ann, lease.id, { delete: true })
    await drain(w.engine)
    expect((await removal(w))?.state, 'it is gone').toBe('gone')
    expect(await codes(w)).toEqual([])
  })

  it('a lease audit reports the mismatch too', async () => {
    const w = await suite.world('off')
    const lease = await leaseOn(w.engine, long)
    await auditLeases(w.engine.context, root, { state: ['active'], limit: 10 })
    expect(await codes(w)).toEqual([])
    swap(w)
    const [row] = await auditLeases(w.engine.context, root, { state: ['active'], limit: 10 })
    expect(row).toMatchObject({ leaseID: lease.id, cloudStatus: 'error' })
    expect(await codes(w)).toEqual(['scope-stranded'])
  })

  it('a lease with an unanswered create ends on time, its attempt stays open for the original account, and the box there is deleted', async () => {
    const w = await suite.world('off')
    w.provider.onCreate = (request) => {
      w.provider.make(request)
      return { kind: 'uncertain', message: 'HTTP 500', resource: null }
    }
    w.provider.onFind = () => ({ kind: 'incomplete', why: 'HTTP 500' })
    const { lease } = await createLease(w.engine.context, ann, { ttlSeconds: 60, idleTimeoutSeconds: 60 })
    await drain(w.engine)
    expect((await attempt(w)).error, 'its answer was lost').not.toBeNull()
    const back = swap(w)
    w.provider.onFind = undefined
    await later(w, 'it has ended', async () => (await leaseWhen(w.engine, lease.id, () => true)).state !== 'provisioning')
    const ended = await leaseWhen(w.engine, lease.id, () => true)
    expect(ended).toMatchObject({ state: 'failed', failureCode: 'lease_expired', provisioningResourceMayExist: true })
    expect(ended.failureError).toMatch(new RegExp(`scripted:two.*${testScope}`))
    expect(await attempt(w)).toMatchObject({ outcome: 'open', absent_count: 0, scope: testScope })
    expect(await codes(w)).toEqual(['scope-stranded'])
    back()
    await later(w, 'what it made is gone', async () => (await removal(w))?.state === 'gone')
    expect(w.provider.boxes.size).toBe(0)
    expect(await leaseWhen(w.engine, lease.id, () => true)).toMatchObject({ state: 'failed', provisioningResourceMayExist: false })
  })

  it('control: in the right account nothing is found, so the attempt is closed', async () => {
    const w = await suite.world('off')
    w.provider.onCreate = () => ({ kind: 'uncertain', message: 'HTTP 500', resource: null })
    const { lease } = await createLease(w.engine.context, ann, { ttlSeconds: 60, idleTimeoutSeconds: 60 })
    await later(w, 'it has ended', async () => (await leaseWhen(w.engine, lease.id, () => true)).state === 'failed')
    expect((await attempt(w)).outcome).toBe('absent')
    expect(await leaseWhen(w.engine, lease.id, () => true)).toMatchObject({ provisioningResourceMayExist: false })
  })

  it('a lease without any create call fails at once, and nothing is created in either account', async () => {
    const w = await suite.world('off')
    await leaseOn(w.engine, long)
    // This process created a box in the original account a moment ago.
    swap(w)
    const { engine } = w
    const { lease } = await createLease(engine.context, ann, { backend: 'local', ttlSeconds: 60, idleTimeoutSeconds: 60 })
    await drain(w.engine)
    expect((await codes(w)).includes('scope-stranded'), 'it is told of').toBe(true)
    expect(await leaseWhen(engine, lease.id, () => true)).toMatchObject({
      failureCode: 'account_changed',
      failureError: expect.stringMatching(/scripted:two.*--new-account/),
      provisioningResourceMayExist: false,
      cleanup: { state: 'gone' },
    })
    expect(w.provider.count('create')).toBe(1)
  })

  it('a lease whose account is unreadable names the cause while it waits and when it expires', async () => {
    const cause = /403.*forbidden/
    const w = await suite.world('off')
    await leaseOn(w.engine, long)
    w.provider.scope = async () => ({ kind: 'unknown', error: 'HTTP 403: forbidden' })
    const { lease } = await createLease(w.engine.context, ann, { backend: 'local', ttlSeconds: 60, idleTimeoutSeconds: 60 })
    await drain(w.engine)
    const view = () => leaseWhen(w.engine, lease.id, () => true)
    // Without a terminal, the CLI prints only the part before the first ": ".
    expect((await view()).progress.split(': ')[0]).toMatch(cause)
    await later(w, 'the lease has ended', async () => (await view()).state === 'failed')
    expect(await view()).toMatchObject({ failureCode: 'lease_expired', failureError: expect.stringMatching(cause) })
  })
})
