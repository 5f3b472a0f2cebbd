/** A sign moves the backstop when it is first seen, and lifting it moves the backstop back. */
import { expect, it } from 'vitest'
import { addFreeze, addHold, closeRemoval, removeFreeze, removeHold } from '../../src/engine/admin/index.ts'
import { postponeForRetention } from '../../src/engine/backstop/warnings.ts'
import { extendLease } from '../../src/engine/leases/extend.ts'
import { createLease } from '../../src/engine/leases/index.ts'
import { withAws } from '../support/aws/suite.ts'
import { root } from '../support/engine.ts'
import { aws, azure, gcp, simulated } from './clouds.ts'
import { answer, holdLease, retain, short, wrapProvider } from './support.ts'

const hours = (count) => ({ ttlSeconds: count * 3600, idleTimeoutSeconds: 86_400 })
const hoursLeft = async (e, { machine }) => Math.round((e.cloud.look(machine).deadlineAt - (await e.store.now())) / 3_600_000)
const signs = {
  'a label': (_e, box) => box.labelMachine('DoNotDelete', 'true'),
  'a protection': (_e, box) => box.protect(),
  'a foreign disk': (_e, box) => box.attachForeign().undo,
  'a hold': async (e, box) => {
    const { id } = await holdLease(e, box.lease)
    return () => removeHold(e.engine.context, root, id)
  },
  'a freeze': async ({ engine: { context } }) => {
    await addFreeze(context, root, { reason: 'incident' })
    return () => removeFreeze(context, root, '*')
  },
}

it.each(Object.keys(signs))('%s postpones the backstop within minutes, and lifting it restores the extended deadline', async (sign) => {
  const e = await simulated()
  const box = await e.box(hours(4))
  const lift = await signs[sign](e, box)
  await e.pass(3)
  const postponed = { 'a hold': 365 * 24, 'a freeze': 7 * 24 }[sign] ?? 24
  expect(await hoursLeft(e, box)).toBe(postponed)
  expect(await answer(e, box.lease.id, 'then')).toContainEqual(
    expect.stringContaining('Without a running coordinator, it would be destroyed'),
  )
  await extendLease(e.engine.context, root, box.lease.id, 3600)
  expect(await hoursLeft(e, box)).toBe(postponed)
  await lift()
  await e.pass(3)
  expect(await hoursLeft(e, box)).toBe(5)
})

it('a hold on a disk that no record names postpones the backstop of its machine only', async () => {
  const e = await simulated({ cascade: 'keep' })
  const boxes = [await e.box(hours(4)), await e.box(hours(4))]
  const left = async () => {
    await e.pass(1)
    return Promise.all(boxes.map((box) => hoursLeft(e, box)))
  }
  expect(await left()).toEqual([4, 4])
  const { id } = await addHold(e.engine.context, root, {
    targetType: 'resource',
    targetID: `simulated/sim-a/${boxes[0].member}`,
    reason: 'wanted',
  })
  expect(await left()).toEqual([365 * 24, 4])
  await removeHold(e.engine.context, root, id)
  expect(await left()).toEqual([4, 4])
})

it('an extension during the restore of a backstop is not lost', async () => {
  const e = await simulated()
  const box = await e.box(hours(4))
  const lift = await signs['a hold'](e, box)
  await e.pass(1)
  const extensions = [7200]
  wrapProvider(e, (real) => ({
    async rearm(resource, seconds, config, context) {
      if (extensions.length > 0) await extendLease(e.engine.context, root, box.lease.id, extensions.pop())
      return real.rearm(resource, seconds, config, context)
    },
  }))
  await lift()
  await e.pass(3)
  expect(await hoursLeft(e, box)).toBe(6)
})

it('a freeze postpones the nearest deadline first, and also that of a later lease', async () => {
  const e = await simulated()
  const boxes = [await e.box(hours(3)), await e.box(hours(1)), await e.box(hours(2))]
  const moved = []
  wrapProvider(e, (real) => ({ rearm: (resource, ...rest) => moved.push(resource.nativeId) && real.rearm(resource, ...rest) }))
  await signs['a freeze'](e)
  await e.pass(1)
  expect(moved).toEqual([1, 2, 0].map((at) => boxes[at].machine))
  expect(await hoursLeft(e, await e.box(hours(1)))).toBe(7 * 24)
})

it.each([true, false])('a label that was read (%s) counts although the rest of the group cannot be read', async (isLabelled) => {
  const e = await simulated()
  const box = await e.box(hours(4))
  wrapProvider(e, () => ({ inspect: async () => ({ kind: 'incomplete', why: 'denied' }) }))
  const lift = box.labelMachine('DoNotDelete', String(isLabelled))
  await e.pass(3)
  expect(await answer(e, box.lease.id)).toEqual([expect.stringMatching(isLabelled ? /^Will not be deleted/ : /^Will be deleted/)])
  // An unread member may have a sign, so nothing is restored.
  lift()
  await e.pass(3)
  expect(await hoursLeft(e, box)).toBe(isLabelled ? 24 : 4)
})

it('a machine that was handed over survives outages while it has its sign', async () => {
  const e = await simulated()
  const settings = e.engine.context.sweepSettings('simulated')
  e.engine.context.sweepSettings = () => ({ ...settings, mode: { value: 'off', origin: 'test' } })
  const box = await e.box(short)
  const lift = box.labelMember('DoNotDelete', 'true')
  await e.end(box.lease.id)
  await e.pass(2)
  await closeRemoval(e.engine.context, root, (await e.view(box.lease.id)).cleanup.removalID, { reason: 'handed over' })
  await e.pass(6 * 720, 720)
  expect(e.exists(box.machine)).toBe(true)
  lift()
  await e.pass(180, 60)
  expect(e.exists(box.machine)).toBe(false)
})

const onlyListsUnsigned = async (cloud) => {
  const e = await cloud()
  const box = await e.box({ ...hours(4), labels: { 'do-not-delete': 'true' } })
  const calls = new Set()
  const counted = (real, name) => [name, real[name] && ((...given) => calls.add(name) && real[name](...given))]
  wrapProvider(e, (real) => Object.fromEntries(['list', 'read', 'inspect', 'rearm', 'readProtection'].map((name) => counted(real, name))))
  await e.pass(4, 2)
  expect([...calls]).toEqual(['list'])
  await box.labelMachine('keep-from-leasehold', 'true')
  await e.pass(2, 2)
  expect(calls).toContain('inspect')
  return { e, box }
}

it.each(Object.entries({ simulated, gcp, azure }))('on %s, the check reads a machine only if it is listed with a sign', (_name, cloud) =>
  onlyListsUnsigned(cloud),
)

withAws('on aws', () => {
  it('the check reads a machine only if it is listed with a sign, which the guest obeys too', async () => {
    const { e, box } = await onlyListsUnsigned(aws)
    expect(e.world.proxy.instances.get(box.machine).tags).toMatchObject({ leasehold_requested: '1' })
    expect(await answer(e, box.lease.id, 'then')).toContainEqual(expect.stringContaining('even without a coordinator'))
  })
})

it('a retention on GCP says when the backstop stops the machine', async () => {
  const e = await gcp()
  const { lease } = await e.box(short)
  const stopsAt = new Date(Date.parse(lease.createdAt) + 900_000).toISOString()
  const stops = expect.stringContaining(`stops it at ${stopsAt}`)
  expect(await postponeForRetention(e.engine.context, await retain(e, lease))).toEqual(stops)
  expect(await answer(e, lease.id)).toEqual([expect.stringContaining(`stopped, keeping its files, at ${stopsAt}`)])
  for (const instance of e.world.gcp.instances.values()) instance.lastStartTimestamp = '2040-01-01T00:00:00Z'
  expect(await answer(e, lease.id)).toContainEqual(expect.stringContaining('its files, at 2040-01-01T00:1'))
})

it('says that a label has no effect', async () => {
  const e = await simulated()
  const box = await e.box()
  const noted = async () => (await answer(e, box.lease.id, 'then')).filter((line) => line.includes('will not keep'))
  expect(await noted()).toEqual([])
  for (const key of ['keep', 'DoNotTerminate', 'DoNotDeleteUntil']) {
    box.labelMachine(key, 'true')
    expect(await noted()).toEqual([expect.stringContaining(`${key}=true`)])
  }
  const { warnings } = await createLease(e.engine.context, root, { labels: { 'keep-from-leasehold': 'true' } })
  expect(warnings).toEqual([expect.stringContaining('keep-from-leasehold=true will not keep the box')])
})

it('a box is not ready until its cascade has been read', async () => {
  const e = await gcp()
  const undo = wrapProvider(e, () => ({ inspect: async () => ({ kind: 'incomplete', why: 'denied' }) }))
  const { id } = await e.start()
  await e.when(id, ({ progress }) => progress?.includes('could not be read - denied'))
  undo()
  await e.when(id, ({ state }) => state === 'active')
  const [{ members }] = await e.store.read(({ db }) => db.selectFrom('attempts').select('members').execute())
  expect(JSON.parse(members)).toMatchObject([{ resource: { kind: 'disk' }, cascade: true }])
})
