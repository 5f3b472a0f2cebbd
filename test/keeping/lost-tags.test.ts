/** A resource that has lost an ownership tag is still the recorded one. Only `discard` deletes it. */
import { sql } from 'kysely'
import { expect, it } from 'vitest'
import { getKeeping, removeHold } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { root } from '../support/engine.ts'
import { simulated } from './clouds.ts'
import { discardNow, holdLease, never, wrapProvider } from './support.ts'

const retag = (e, id, changes) => e.cloud.addTags(id, changes)
const explain = (e, key) => explainKey(e.engine.context, root, key, never)
const lose = (...tags) => Object.fromEntries(tags.map((tag) => [`leasehold_${tag}`, null]))

const endedWith = async (arrange) => {
  const e = await simulated()
  const box = await e.box()
  await arrange(e, box)
  await e.end(box.lease.id)
  await e.pass(2)
  return { e, box, id: box.lease.id }
}

it.each([['mac'], ['ref'], ['ref', 'installation', 'attempt', 'mac']].map((tags) => [tags]))(
  'refuses a machine without the tags %j, names them, and deletes it after a discard',
  async (tags) => {
    const { e, box, id } = await endedWith((world, { machine }) => retag(world, machine, lose(...tags)))
    const { forecast, heldBack } = await explain(e, id)
    expect(e.exists(box.machine)).toBe(true)
    expect(heldBack[0].what).toMatch(new RegExp(`its ${tags.map((tag) => `leasehold_${tag}`).join(', ')} tags? (is|are) missing`))
    expect(JSON.stringify(heldBack)).not.toContain('different resource')
    expect([forecast.ends[0].earliest, forecast.next[0].command]).toEqual([null, `leasehold discard ${id} --reason TEXT`])
    expect((await discardNow(e, id)).signs).toMatchObject([{ code: 'lost-tags', discardable: true }])
    await e.pass(3)
    expect([e.exists(box.machine), e.exists(box.member), await e.findings()]).toEqual([false, false, []])
  },
)

it('foresees the refusal while the lease is active, and approves nothing before its end', async () => {
  const e = await simulated()
  const { lease, machine } = await e.box()
  expect((await explain(e, lease.id)).forecast.summary[0]).toMatch(/^Will be deleted when the lease expires/)
  retag(e, machine, lose('mac'))
  expect((await explain(e, lease.id)).forecast.summary[0]).toMatch(/^Will not be deleted, even when its lease ends/)
  await expect(discardNow(e, lease.id)).rejects.toThrow('end it first')
})

it.each([
  ['another installation', { ...lose('mac'), leasehold_installation: 'theirs' }],
  ['a forged signature', { ...lose('ref'), leasehold_mac: `1-abcdef-0-${'0'.repeat(40)}` }],
])('refuses the discard if a remaining tag shows %s', async (_, changes) => {
  const { e, box, id } = await endedWith((world, { machine }) => retag(world, machine, changes))
  await expect(discardNow(e, id)).rejects.toThrow('delete it manually')
  await e.pass(10)
  expect(e.exists(box.machine)).toBe(true)
})

it("gives the provider's command if a member without its tag has no create token", async () => {
  const { e, box, id } = await endedWith((world, { machine, member }) => {
    for (const one of [machine, member]) retag(world, one, lose('mac'))
    const tokenless = (found) => (found.resource.nativeId === member ? { ...found, fixedAttemptToken: null } : found)
    wrapProvider(world, (real) => ({
      inspect: (...given) => real.inspect(...given).then((group) => ({ ...group, members: group.members.map(tokenless) })),
    }))
  })
  const manually = new RegExp(`delete it manually: .*${box.machine}`)
  await expect(discardNow(e, id)).rejects.toThrow(manually)
  expect((await explain(e, id)).forecast.next[0].text).toMatch(manually)
})

it('covers only the tags and members that were approved', async () => {
  const { e, box, id } = await endedWith((world, { machine, member }) => [machine, member].map((one) => retag(world, one, lose('mac'))))
  expect((await discardNow(e, box.machine)).remaining).toMatchObject([{ text: expect.stringContaining(box.member) }])
  await e.pass(10)
  expect(e.exists(box.machine)).toBe(true)
  await discardNow(e, id)
  retag(e, box.machine, lose('installation'))
  await e.pass(10)
  expect(e.exists(box.machine)).toBe(true)
  await discardNow(e, id)
  await e.pass(3)
  expect(e.exists(box.machine)).toBe(false)
})

it('obeys a hold, and a keep label that is set after the discard', async () => {
  const { e, box, id } = await endedWith((world, { machine }) => retag(world, machine, lose('mac')))
  const hold = await holdLease(e, box.lease)
  await expect(discardNow(e, id)).rejects.toThrow('lift the hold')
  await removeHold(e.engine.context, root, hold.id)
  await discardNow(e, id)
  const lift = box.labelMachine('DoNotDelete', 'true')
  await e.pass(10)
  expect(e.exists(box.machine)).toBe(true)
  expect((await getKeeping(e.engine.context, root, id, never)).signs.map(({ code }) => code)).toEqual(['keep-label', 'lost-tags'])
  lift()
  await e.pass(3)
  expect(e.exists(box.machine)).toBe(false)
})

it('needs a new discard after a day, also for a machine without any tag whose deletion had begun', async () => {
  const { e, box, id } = await endedWith((world, { machine }) => world.cloud.setTags(machine, {}))
  const allow = wrapProvider(e, () => ({ remove: async () => ({ kind: 'denied', permission: 'delete' }) }))
  await discardNow(e, id)
  await e.pass(2)
  await e.store.write(({ db }) =>
    db
      .updateTable('attempts')
      .set({ discard: sql`json_set(discard, '$.until', 1)` })
      .execute(),
  )
  allow()
  await e.pass(10)
  expect(e.exists(box.machine)).toBe(true)
  await discardNow(e, id)
  await e.pass(3)
  expect(e.exists(box.machine)).toBe(false)
})
