import { expect, it } from 'vitest'
import { addFreeze, addHold, createFleet, createProject } from '../../../src/engine/admin/index.ts'
import { postponeForRetention } from '../../../src/engine/backstop/warnings.ts'
import { createLease } from '../../../src/engine/leases/index.ts'
import type { LeaseView } from '../../../src/model/wire/index.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { t0, type Case } from '../cases/support.ts'
import { release } from '../removals/support.ts'
import { cloudCases, give, request, settled } from './support.ts'

const hold = (targetType: 'lease' | 'project' | 'resource', id: (lease: LeaseView) => string) => async (one: Case, lease: LeaseView) =>
  (await addHold(one.engine.context, root, { targetType, targetID: id(lease), reason: 'debugging' })).warning ?? null

const protections = [
  ['a hold on the lease', hold('lease', ({ id }) => id)],
  ['a hold on the machine', hold('resource', ({ cloudID }) => `simulated/sim-a/${cloudID}`)],
  ['a hold on the project', hold('project', ({ project }) => project)],
  ['retention', async (one: Case, lease: LeaseView) => postponeForRetention(one.engine.context, await release(one, lease, false))],
] as const

eachStore('a backstop that destroys its machine', (open) => {
  const start = cloudCases(open)
  /** Whether the machine still runs after its backstop, with no coordinator running. */
  const survives = async (one: Case, id: string) => {
    await one.stop()
    give(one, { rearm: undefined as never })
    await one.store.write((tx) => tx.db.updateTable('leases').set({ due_at: null }).execute())
    await one.advance(3600)
    return one.isRunning(id)
  }

  it.each(protections)('is postponed at once by %s', async (_what, protect) => {
    const one = await start()
    const lease = await one.lease({ ttlSeconds: 600 })
    expect(await protect(one, lease)).toBeNull()
    expect(await survives(one, lease.cloudID)).toBe(true)
  })

  it('is not postponed by a hold on another lease', async () => {
    const one = await start()
    const [lease, other] = [await one.lease({ ttlSeconds: 600 }), await one.lease()]
    await protections[1][1](one, other)
    expect([await survives(one, lease.cloudID), one.count('remove')]).toEqual([false, 0])
  })

  const [[, holdLease], , [, holdProject], [, retain]] = protections
  const destroyedAt = (seconds: number) => `will be destroyed at ${new Date(t0 + seconds * 1000).toISOString()}`
  /** Protects a lease while its create call is in flight. */
  const duringCreate = async (one: Case, protect: typeof holdLease) => {
    const { lease } = await createLease(one.engine.context, ann, { ttlSeconds: 600 })
    let warning
    one.hooks.create = async (_request, real) => ((warning = await protect(one, lease)), real())
    await one.advance(0)
    return { warning, id: (await one.attemptOf(lease)).native_id ?? '' }
  }
  const withFleet = async (traits = {}) => {
    const one = await start({}, traits)
    await createFleet(one.engine.context, root, { name: 'ci', size: 1 })
    await one.advanceInSteps(2, 5)
    return { one, box: one.running()[0] }
  }

  it.each([
    ['a hold', holdLease],
    ['retention', retain],
  ])('is postponed, or else announced, by %s during the create', async (_what, protect) => {
    const one = await start()
    const { warning, id } = await duringCreate(one, protect)
    expect([warning, await survives(one, id)]).toEqual([null, true])
    const fixed = await start({}, { rearm: undefined as never })
    expect((await duringCreate(fixed, protect)).warning).toContain(destroyedAt(900))
  })

  it.each([
    ['default', {}, true],
    ['default', { fleet: 'ci' }, true],
    ['other', {}, false],
  ])('of a new machine, with a hold on project %s and request %j, is postponed: %s', async (project, input, postponed) => {
    const one = await start({ startSeconds: 20 })
    await createFleet(one.engine.context, root, { name: 'ci', size: 0 })
    if (project === 'other') await createProject(one.engine.context, root, project)
    await holdProject(one, { project } as LeaseView)
    const lease = await settled(one, await request(one, { ttlSeconds: 600, ...input }))
    expect(await survives(one, lease.cloudID ?? '')).toBe(postponed)
  })

  it('of a new held machine is postponed by the next coordinator if the first call fails', async () => {
    const one = await start()
    const rearm = one.provider.rearm?.bind(one.provider) as never
    give(one, { rearm: () => Promise.reject(new Error('denied')) })
    const { id } = await duringCreate(one, holdLease)
    give(one, { rearm })
    await one.restart()
    await one.advance(30)
    expect(await survives(one, id)).toBe(true)
  })

  it.each([
    [{}, 23, true],
    [{ rearm: undefined }, 21, true],
    [{ rearm: undefined }, 23, false],
  ])("decides whether a fleet's 2 h old box is handed out (%o, TTL %i h): %s", async (traits, hours, handedOut) => {
    const { one, box } = await withFleet(traits)
    await one.advanceInSteps(2, 3600)
    const lease = await settled(one, await request(one, { fleet: 'ci', ttlSeconds: hours * 3600 }))
    expect([lease.state, lease.cloudID === box]).toEqual(['active', handedOut])
  })

  it("is announced with the time of a fleet's box, not of its lease, if it cannot move", async () => {
    const { one } = await withFleet({ rearm: undefined })
    const lease = await request(one, { fleet: 'ci', ttlSeconds: 600 })
    for (const protect of [holdLease, retain]) expect(await protect(one, lease)).toContain(destroyedAt(86_700))
  })

  const freeze = async (one: Case, scope?: string) => (await addFreeze(one.engine.context, root, { scope, reason: 'incident' })).warning

  it('is announced by a freeze of its scope if it cannot move', async () => {
    const one = await start({}, { rearm: undefined })
    const { scope } = await one.attemptOf(await one.lease({ ttlSeconds: 600 }))
    for (const frozen of [scope, '*']) expect(await freeze(one, frozen)).toContain(destroyedAt(900))
    await one.store.write((tx) => tx.db.updateTable('attempts').set({ scope: 'simulated:other' }).execute())
    expect(await freeze(one, scope)).toBeUndefined()
  })

  it('is not announced by a freeze if it can be postponed when the lease ends', async () => {
    const one = await start()
    await one.lease({ ttlSeconds: 600 })
    expect(await freeze(one)).toBeUndefined()
  })

  it('is announced by a freeze if the deletion is failing and it cannot be postponed', async () => {
    const denied = () => Promise.reject(new Error('denied'))
    const one = await start({}, { rearm: denied })
    const lease = await one.lease({ ttlSeconds: 600 })
    one.hooks.remove = denied
    await release(one, lease, true)
    await one.advance(5)
    expect(await freeze(one, (await one.attemptOf(lease)).scope)).toContain(destroyedAt(900))
  })

  it.each([
    ['fails', () => Promise.reject(new Error('denied'))],
    ['is throttled', async () => ({ rate: { throttled: true, retryAfterMs: null, limit: null, remaining: null, resetMs: null } })],
    ['is not supported', undefined as never],
  ])('is announced with its time if postponing it %s', async (_how, rearm) => {
    const one = await start({}, { rearm })
    const lease = await one.lease({ ttlSeconds: 600 })
    const warning = `${lease.cloudID} and its disk will be destroyed at ${new Date(t0 + 900_000).toISOString()}`
    for (const [, protect] of protections) expect(await protect(one, lease)).toContain(warning)
  })
})
