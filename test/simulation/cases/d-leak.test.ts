/** No leak after a crash between creating a resource and recording it. */
import { afterEach, expect, it } from 'vitest'
import { addBackend, runDoctor } from '../../../src/engine/admin/index.ts'
import { cancelCreate, createLease, getLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { isHistory, leaseColumns } from '../../../src/cli/output/lease-text.ts'
import { drain } from '../../support/drain.ts'
import { ann, root } from '../../support/engine.ts'
import { gate } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'
import { until } from '../../support/until.ts'
import { graceSeconds, long, openCases, requestKey, type Case } from './support.ts'

eachStore('leaks', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  const states = async (one: Case, ids: readonly string[]): Promise<string[]> =>
    Promise.all(ids.map(async (id) => (await one.leaseView(id)).state))
  const activeIds = (one: Case): Promise<string[]> =>
    one.store.read(async ({ db }) => {
      const rows = await db
        .selectFrom('instances')
        .innerJoin('attempts', 'attempts.id', 'instances.attempt_id')
        .select('attempts.native_id')
        .where('instances.state', '=', 'busy')
        .execute()
      return rows.map((row) => row.native_id ?? '').toSorted()
    })

  it('after 30 creates and four coordinator crashes, the running machines are exactly the active rows', async () => {
    const one = await cases.open(await open(), { live: true })
    let generation = 0
    let calls = 0
    const never = new Promise<never>(() => {})
    one.hooks.create = async (_request, real) => {
      const mine = generation
      // The crash point varies: before the call, after it, or none.
      const point = calls++ % 3
      const death = () => until(() => generation > mine || generation >= 4, 'a death')
      if (point === 0) await death()
      if (mine !== generation) return never
      const made = await real()
      if (point === 1) await death()
      return mine === generation ? made : never
    }
    const ids: string[] = []
    for (let batch = 0; batch < 5; batch++) {
      for (let i = 0; i < 6; i++) {
        const key = batch === 4 || i > 0 ? { createAttemptID: requestKey() } : {}
        ids.push((await createLease(one.engine.context, ann, { ...long, ...key })).lease.id)
      }
      if (batch === 4) break
      await until(() => calls >= (batch + 1) * 3, 'calls are under way')
      generation++
      await one.restart()
    }
    await one.advanceUntil(async () => !(await states(one, ids)).includes('provisioning'), 'every create is settled', 31)
    await one.advanceUntil(async () => one.running().length === (await activeIds(one)).length, 'what nobody can learn of is taken back', 31)
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    expect(one.running().toSorted()).toEqual(await activeIds(one))
    expect((await states(one, ids)).filter((state) => state === 'active').length).toBeGreaterThanOrEqual(24)
    expect(await one.told()).toEqual([])
  })

  it('a machine whose create response is lost is found by its ref and adopted, without a second create', async () => {
    const one = await cases.open(await open())
    one.fault('create', 'error-after', { count: 1 })
    const { lease } = await createLease(one.engine.context, ann, { ...long, createAttemptID: requestKey() })
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).state === 'active', 'it is adopted', 1)
    expect(one.count('create')).toBe(1)
    expect(one.running()).toEqual([(await one.leaseView(lease.id)).cloudID])
  })

  it('a create rejected before anything exists needs no lookup, and the next create is independent', async () => {
    const one = await cases.open(await open())
    one.fault('create', 'denied', { count: 1 })
    const { lease } = await createLease(one.engine.context, ann, long)
    await drain(one.engine)
    expect((await one.leaseView(lease.id)).state, 'the create is refused').toBe('failed')
    expect(await one.leaseView(lease.id)).toMatchObject({ failureCode: 'permission_denied', provisioningResourceMayExist: false })
    expect([one.count('find'), one.running().length]).toEqual([0, 0])
    await one.lease()
    expect(one.running()).toHaveLength(1)
  })

  it('a later sweep deletes a machine whose removal ran out of retries', async () => {
    const one = await cases.open(await open())
    one.fault('create', 'error-after', { count: 1 })
    one.fault('delete', 'error-before')
    const { lease } = await createLease(one.engine.context, ann, long)
    const gaveUp = async () => (await one.leaseView(lease.id)).cleanup.state === 'gave-up'
    await one.advanceUntil(gaveUp, 'it is given up', 31)
    const [left] = one.running()
    one.cloud.clearFaults()
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    await one.gone(left ?? '')
  })

  it('an attempt stays open while lookups fail, so a release waits for a complete lookup', async () => {
    const one = await cases.open(await open())
    one.fault('create', 'error-after', { count: 1 })
    one.fault('list', 'fail-page')
    const { lease } = await createLease(one.engine.context, ann, { ...long, createAttemptID: requestKey() })
    await drain(one.engine)
    expect(one.count('create'), 'it is asked for').toBe(1)
    expect(await one.events('attempt.uncertain'), 'its answer is lost').toHaveLength(1)
    await releaseLease(one.engine.context, ann, lease.id, {})
    await one.advanceInSteps(20, 300)
    expect(one.count('find')).toBeGreaterThan(2)
    const instance = () => one.store.read(({ db }) => db.selectFrom('instances').select('state').executeTakeFirstOrThrow())
    expect((await instance()).state).not.toBe('terminated')
    expect((await one.leaseView(lease.id)).provisioningResourceMayExist).toBe(true)
    expect(one.running()).toHaveLength(1)
    // Control: a complete lookup finds the machine, which is deleted, and the attempt is closed.
    one.cloud.clearFaults()
    await one.advanceUntil(async () => (await instance()).state === 'terminated', 'it is closed', 10)
    expect(one.running()).toEqual([])
    expect((await one.leaseView(lease.id)).provisioningResourceMayExist).toBe(false)
  })

  it('a machine reported gone that a sweep finds again is shown in every view of its lease', async () => {
    const one = await cases.open(await open(), { mode: 'report' })
    const lease = await one.lease(long)
    const other = await one.lease(long)
    one.hooks.remove = (resource, real) =>
      resource.nativeId === lease.cloudID ? Promise.resolve({ kind: 'accepted', requestId: 'x' } as const) : real()
    one.hooks.read = (resource, real) =>
      resource.nativeId === lease.cloudID ? Promise.resolve({ kind: 'absent', proof: 'a lie', contradictions: [] } as const) : real()
    const view = (id: string) => getLease(one.engine.context, root, id)
    for (const { id } of [lease, other]) await releaseLease(one.engine.context, root, id, {})
    await one.advanceUntil(
      async () => (await view(lease.id)).cleanup.state === 'gone' && (await view(other.id)).cleanup.state === 'gone',
      'both are called gone',
      31,
    )
    one.hooks.remove = undefined
    one.hooks.read = undefined
    await one.advance(600)
    await one.sweep()
    const found = `simulated/sim-a/${lease.cloudID}`
    expect((await view(lease.id)).cleanup).toMatchObject({ state: 'gone', foundAgain: [found] })
    expect(isHistory(await view(lease.id))).toBe(false)
    expect(
      leaseColumns(0)
        .find((column) => column.title === 'CLEANUP')
        ?.cell(await view(lease.id)),
    ).toBe(`a copy or leftover with its tags needs review: ${found}`)
    // Control: really gone.
    expect((await view(other.id)).cleanup.foundAgain).toEqual([])
    expect(isHistory(await view(other.id))).toBe(true)
  })

  it('a machine cancelled during its create is deleted, and would end by itself without a coordinator', async () => {
    const one = await cases.open(await open(), { live: true })
    const answer = gate()
    one.hooks.create = async (_request, real) => {
      const made = await real()
      await answer.promise
      return made
    }
    const key = requestKey()
    const { lease } = await createLease(one.engine.context, ann, { ttlSeconds: 3_600, idleTimeoutSeconds: 3_600, createAttemptID: key })
    await until(() => one.running().length === 1, 'it is made')
    await cancelCreate(one.engine.context, ann, lease.id, key)
    answer.open()
    await until(() => one.running().length === 0, 'it is taken back')
    // Control: without a coordinator, the backstop set in the create ends it.
    const never = gate()
    one.hooks.create = async (_request, real) => {
      await real()
      await never.promise
      throw new Error('never')
    }
    await createLease(one.engine.context, ann, { ttlSeconds: 3_600, idleTimeoutSeconds: 3_600 })
    await until(() => one.running().length === 1, 'it is made')
    await one.engine.stop(0)
    // The box's own TTL is a backstop, 300 s after that of its lease.
    await one.advance(3_890)
    expect(one.running()).toHaveLength(1)
    await one.advance(15)
    expect(one.running()).toEqual([])
  })

  it("a machine's owner is recorded before the create call, so a release in between leaks nothing (I1)", async () => {
    const one = await cases.open(await open())
    const written: unknown[] = []
    one.hooks.create = async (request, real) => {
      // Nothing exists yet, and everything needed to delete it is committed.
      const row = await one.store.read(({ db }) =>
        db
          .selectFrom('ledger')
          .innerJoin('attempts', 'attempts.ref', 'ledger.ref')
          .select(['ledger.ref', 'attempts.token', 'attempts.outcome', 'ledger.owner_closed_at'])
          .where('ledger.ref', '=', request.ref)
          .executeTakeFirst(),
      )
      written.push(row)
      const lease = await one.store.read(({ db }) => db.selectFrom('leases').select('id').executeTakeFirstOrThrow())
      await releaseLease(one.engine.context, ann, lease.id, {})
      return real()
    }
    await createLease(one.engine.context, ann, long)
    await drain(one.engine)
    expect(written, 'it is asked for').toHaveLength(1)
    expect(written).toEqual([expect.objectContaining({ outcome: 'open', owner_closed_at: null })])
    await one.advanceUntil(() => one.running().length === 0 && one.count('remove') > 0, 'it is taken back', 10)
  })

  it('a provider that can create but not list gets a warning, since its orphans cannot be found', async () => {
    const one = await cases.open(await open())
    const warned = async (): Promise<string[]> =>
      (await runDoctor(one.engine.context, root, '/nowhere'))
        .filter((check) => check.name === 'simulated: sweeps')
        .map((check) => check.level)
    expect(await warned()).toEqual([])
    Object.defineProperty(one.provider, 'list', { value: undefined })
    expect(await warned()).toEqual(['warning'])
    await expect(one.sweep()).rejects.toMatchObject({ code: 'sweep_disabled' })
  })

  it("the leftover of a lost create in a backend's custom region is recognized, and deleted if no client can receive it", async () => {
    const one = await cases.open(await open())
    await addBackend(one.engine.context, root, {
      name: 'north',
      project: 'default',
      provider: 'simulated',
      config: { path: one.cloud.path, group: 'machine', locations: ['north-1', 'north-2'] },
    })
    one.fault('create', 'lag', { count: 1, lengthMs: 1_800_000 })
    one.fault('create', 'error-after', { count: 1 })
    const { lease } = await createLease(one.engine.context, ann, { ...long, backend: 'north' })
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).state === 'failed', 'the create has failed', 61)
    const [left] = one.running()
    expect(one.cloud.get(left ?? '')?.location).toBe('north-1')
    await one.advance(1_800)
    await one.sweep(60, { backend: 'north' })
    expect(await one.told()).toEqual([`orphan ${left}`])
    await one.sweep(graceSeconds + 60, { backend: 'north' })
    await one.gone(left ?? '')
  })
})
