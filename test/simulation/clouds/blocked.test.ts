/** What blocks a deletion also postpones the backstop. The leases have a TTL of 10 minutes, so the backstop fires after 15. */
import { expect, it } from 'vitest'
import {
  addFreeze,
  addHold,
  closeRemoval,
  createFleet,
  getRemoval,
  listFleetBoxes,
  reviewFinding,
  scaleFleet,
} from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { t0, type Case } from '../cases/support.ts'
import { findings, release, removalOf } from '../removals/support.ts'
import { cloudCases } from './support.ts'

const firesAt = new Date(t0 + 900_000).toISOString()
const protect = (one: Case) => void (one.hooks.remove = async () => ({ kind: 'blocked', by: 'termination protection' }))
const attachForeign = (one: Case, id: string) => {
  const [disk] = one.cloud.launch([{ kind: 'disk', location: 'sim-a', name: 'data', tags: {} }]).resources
  one.cloud.attach({ member: disk.id, target: id, onEnd: 'delete' })
}
/** A shape that the provider does not allow needs manual review. */
const addSecondDisk = (one: Case, id: string) => {
  const { tags, clientToken: token } = one.cloud.get(id)
  const [disk] = one.cloud.launch([{ kind: 'disk', location: 'sim-a', name: 'second', tags, token }]).resources
  one.cloud.attach({ member: disk.id, target: id, onEnd: 'keep' })
}
const resultOf = async (one: Case, key: string) =>
  (await explainKey(one.engine.context, root, key, new AbortController().signal)).forecast.summary.join(' ')

eachStore('the backstop of a machine whose deletion fails', (open) => {
  const start = cloudCases(open)
  const expired = async (arrange, { config = {}, traits = {} } = {}) => {
    const one = await start(config, traits)
    const lease = await one.lease({ ttlSeconds: 600 })
    await arrange(one, lease.cloudID)
    await one.advance(600)
    return { one, lease }
  }

  it.each([
    ['termination protection', protect, 'removal-needs-person', {}],
    ['a foreign disk that would be deleted too', attachForeign, 'kept', { group: 'full' }],
    ['changed ownership tags', (one, id) => one.cloud.addTags(id, { leasehold_installation: 'other' }), 'contradiction', {}],
  ])('is postponed for days by %s, and a finding opens at once', async (_what, arrange, code, config) => {
    const { one, lease } = await expired(arrange, { config })
    expect(await findings(one)).toContain(code)
    const forecast = code === 'removal-needs-person' ? /^May be deleted by the retry at/ : /^Will not be deleted until/
    expect(await resultOf(one, lease.id)).toMatch(forecast)
    for (let step = 0; step < 4; step++) {
      await one.advance(20 * 3600)
      await one.engine.runDue('all')
    }
    expect(one.isRunning(lease.cloudID)).toBe(true)
    expect(await one.leaseView(lease.id)).not.toHaveProperty('destroyedAt')
  })

  it.each([false, true])("is postponed for a fleet's refused box, whose forecast names the next retry (lifted: %s)", async (isLifted) => {
    const one = await start()
    const { context } = one.engine
    await createFleet(context, root, { name: 'ci', size: 1 })
    await one.advance(0)
    await one.advance(1)
    const [{ cloudID, instanceID }] = await listFleetBoxes(context, root, 'ci')
    protect(one)
    await scaleFleet(context, root, 'ci', { size: 0 })
    await one.advance(0)
    if (isLifted) one.hooks.remove = undefined
    const retryAt = new Date((await one.store.now()) + 60_000).toISOString()
    expect(await resultOf(one, instanceID)).toContain(`May be deleted by the retry at ${retryAt}`)
    for (const seconds of [60, 20 * 3600, 20 * 3600]) {
      await one.advance(seconds)
      await one.engine.runDue('all')
      expect(one.isRunning(cloudID)).toBe(!isLifted)
    }
  })

  it.each([
    ['an outage', (one) => one.fault('delete', 'error-before')],
    ['a missing permission', (one) => one.fault('delete', 'denied')],
    ['failing reads', (one) => one.fault('get', 'error-before')],
  ])('still ends the machine during %s, as explain says', async (_what, arrange) => {
    const { one, lease } = await expired(arrange)
    expect(await resultOf(one, lease.id)).toContain(`still runs, it will be destroyed with its disk at ${firesAt} by its backstop`)
    await one.advance(301)
    expect(one.isRunning(lease.cloudID)).toBe(false)
  })

  it.each([
    ['a hold', (one, id) => addHold(one.engine.context, root, { targetType: 'lease', targetID: id, reason: 'rescue' })],
    ['a freeze', (one) => addFreeze(one.engine.context, root, { reason: 'incident' })],
  ])('is postponed by %s that is added between two retries', async (_what, block) => {
    const { one, lease } = await expired((one) => one.fault('delete', 'error-before'))
    await block(one, lease.id)
    await one.advance(3600)
    expect(one.isRunning(lease.cloudID)).toBe(true)
  })

  it('is postponed only while a finding is open: one that was resolved by hand opens again', async () => {
    const { one } = await expired(addSecondDisk, { config: { group: 'full' } })
    const [finding] = await one.open()
    await reviewFinding(one.engine.context, root, finding.id, { action: 'resolve', reason: 'seen' })
    await one.advance(3601)
    expect(await findings(one)).toEqual(['removal-needs-person'])
  })

  it('fires at the announced time once the removal is closed, and no finding is opened for that', async () => {
    const { one, lease } = await expired(addSecondDisk, { config: { group: 'full' } })
    const { destroyedAt } = await closeRemoval(one.engine.context, root, (await removalOf(one)).id, { reason: 'theirs' })
    await one.advance((Date.parse(destroyedAt) - (await one.store.now())) / 1000 - 1)
    expect(await findings(one)).not.toContain('removal-needs-person')
    expect(one.isRunning(lease.cloudID)).toBe(true)
    await one.advance(2)
    expect(one.isRunning(lease.cloudID)).toBe(false)
  })

  it('is never armed again by a removal, unlike by a hold on a live lease', async () => {
    const asked = []
    const rearm = async (_machine, _seconds, _config, { onlyIfArmed }) => void asked.push(onlyIfArmed)
    const { one } = await expired(protect, { traits: { rearm } })
    await addHold(one.engine.context, root, { targetType: 'lease', targetID: (await one.lease({ ttlSeconds: 600 })).id, reason: 'rescue' })
    expect(asked).toEqual([true, false])
  })

  it('no longer needs manual review once the protection is lifted', async () => {
    const { one, lease } = await expired(protect)
    expect((await one.leaseView(lease.id)).cleanup).toMatchObject({ state: 'failed', needsPerson: true })
    one.hooks.remove = undefined
    await release(one, lease)
    await one.advance(0)
    expect([one.running(), await findings(one)]).toEqual([[], []])
  })

  it.each([
    ['cannot move it', undefined],
    ['fails to move it', () => Promise.reject(new Error('access denied'))],
  ])('is announced in every view if the provider %s', async (_what, rearm) => {
    const { one, lease } = await expired(protect, { traits: { rearm } })
    expect((await one.leaseView(lease.id)).destroyedAt).toBe(firesAt)
    expect(await resultOf(one, lease.id)).toContain(`Will be destroyed with its disk at ${firesAt}`)
    expect((await getRemoval(one.engine.context, root, (await removalOf(one)).id)).nextStep).toContain(firesAt)
    expect((await one.open()).find(({ code }) => code === 'backstop-due').message).toContain(firesAt)
    await one.advance(301)
    expect(await one.leaseView(lease.id)).not.toHaveProperty('destroyedAt')
  })

  it.each([
    [true, /is stopped, so it has no backstop/, undefined],
    [false, /will be destroyed at/, firesAt],
  ])('has no time while a cloud that enforces it has the machine stopped (%s)', async (isStopped, warning, destroyedAt) => {
    const one = await start({}, { rearm: undefined })
    const lease = await one.lease({ ttlSeconds: 600 })
    if (isStopped) one.cloud.stop(lease.cloudID)
    const hold = await addHold(one.engine.context, root, { targetType: 'lease', targetID: lease.id, reason: 'rescue' })
    expect(hold.warning).toMatch(warning)
    expect((await one.leaseView(lease.id)).destroyedAt).toBe(destroyedAt)
    expect((await resultOf(one, lease.id)).includes('destroyed')).toBe(!isStopped)
  })
})
