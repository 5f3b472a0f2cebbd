/** A create whose response was lost, in an account where another resource's tags are unreadable. */
import { afterEach, expect, it } from 'vitest'
import { findingsForReview } from '../../../src/engine/admin/health/review-queue.ts'
import { createLease } from '../../../src/engine/leases/index.ts'
import { ann } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { long, openCases, requestKey, type Case } from './support.ts'

eachStore('an uncertain create beside unreadable tags', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const stranger = 'their-token'
  const world = async (): Promise<{ one: Case; theirs: string }> => {
    const one = await cases.open(await open())
    const { resources } = one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'theirs', tags: {}, token: stranger }])
    const theirs = resources[0]?.id ?? ''
    one.cloud.setTags(theirs, null)
    return { one, theirs }
  }
  const create = async (one: Case, more: { createAttemptID?: string } = {}): Promise<string> =>
    (await createLease(one.engine.context, ann, { ...long, ...more })).lease.id

  it('is still adopted or deleted by its ref and token, and the other resource is not touched', async () => {
    const { one, theirs } = await world()
    one.fault('create', 'error-after', { count: 1 })
    const adopted = await create(one, { createAttemptID: requestKey() })
    await one.advanceUntil(async () => (await one.leaseView(adopted)).state === 'active', 'it is adopted', 5)
    one.fault('create', 'error-after', { count: 1 })
    const interrupted = await create(one)
    await one.advanceUntil(async () => (await one.leaseView(interrupted)).cleanup.state === 'gone', 'it is taken back', 5)
    expect((await one.leaseView(interrupted)).failureCode).toBe('create_interrupted')
    expect(new Set(one.running())).toEqual(new Set([theirs, (await one.leaseView(adopted)).cloudID]))
    expect((await one.open()).filter((row) => row.code === 'stuck')).toEqual([])
  })

  it('that finds nothing is reported at once with the unreadable resource, and continues once that is readable (I5)', async () => {
    const { one, theirs } = await world()
    one.fault('create', 'error-before', { count: 1 })
    const id = await create(one, { createAttemptID: requestKey() })
    const told = async () => (await one.open()).filter((row) => row.code === 'stuck')
    await one.advanceUntil(async () => (await told()).length === 1, 'it is told', 5)
    expect((await told())[0]?.message).toContain(`the tags of machine ${theirs} in sim-a`)
    await one.advance(120)
    expect((await one.leaseView(id)).state).toBe('provisioning')
    expect(one.count('create')).toBe(1)
    // The findings that `status` and `doctor` list for manual review.
    const queue = await one.store.read((session) => findingsForReview(session, one.engine.context, null))
    expect(queue.filter(({ code }) => code === 'stuck')).toHaveLength(1)
    one.cloud.setTags(theirs, {})
    await one.advanceUntil(async () => (await one.leaseView(id)).state === 'active', 'it goes on', 30)
    expect(await told()).toEqual([])
    expect(one.count('create')).toBe(2)
  })
})
