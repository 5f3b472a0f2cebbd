/** An orphan's removal that is blocked midway: the remaining members stay reported, and an operator may close the removal. */
import { afterEach, expect, it } from 'vitest'
import { addHold, closeRemoval, getRemoval } from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, type Case } from '../cases/support.ts'
import { approver, findings, groupOn, removalOf, removals, removalWhen, type Ids } from './support.ts'

eachStore('an orphan removal that is blocked midway', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const explain = (one: Case, key: string) => explainKey(one.engine.context, root, key, new AbortController().signal)
  const key = (id: string): string => `simulated/sim-a/${id}`

  /** Deletes the machine and the NIC, then protects the rest with `stop`. */
  const halfWay = async (stop: (one: Case, ids: Ids) => Promise<void> | void): Promise<{ one: Case; ids: Ids }> => {
    const one = await cases.open(await open(), { config: { group: 'full' } })
    const { lease, ids } = await groupOn(one)
    one.cloud.rearm(lease.cloudID, 365 * 86_400_000)
    await one.deregister(lease)
    one.hooks.remove = async (resource, real) => {
      const answer = await real()
      if (resource.kind === 'nic') await stop(one, ids)
      return answer
    }
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    await removalWhen(one, 'it is stopped', (row) => row.held_by !== null && row.lock_owner === null)
    one.hooks.remove = undefined
    return { one, ids }
  }
  const keep = (one: Case, { ip }: Ids): void => one.cloud.setTags(ip, { ...one.cloud.get(ip)?.tags, keep: 'yes' })
  const hold = async (one: Case, { ip }: Ids): Promise<void> =>
    void (await addHold(one.engine.context, root, { targetType: 'resource', targetID: key(ip), reason: 'mine' }))

  const sweepsUntilGone = async (one: Case): Promise<void> => {
    for (let sweeps = 0; sweeps < 20; sweeps++) {
      await one.sweep(graceSeconds)
      if ((await removals(one)).at(-1)?.state === 'gone') return
    }
    expect.fail('the rest is not gone after 20 sweeps')
  }

  for (const [what, stop, left, by] of [
    // A held group is not even read, so the NIC is deleted but not verified.
    ['hold', hold, ['nic', 'ip', 'disk'], /blocked by hold hd_.*; 1 of its 4 members/],
    ['keep label', keep, ['ip', 'disk'], /blocked by ip ip-[0-9a-f]+: label keep=yes; 2 of its 4 members/],
  ] as const)
    it(`by a ${what} stays reported with its blocker, also after a restart, and under each member's name`, async () => {
      const { one, ids } = await halfWay(stop)
      expect(one.running().toSorted()).toEqual([ids.disk, ids.ip].toSorted())
      await one.restart()
      await one.sweep()
      const [told, ...others] = await one.open()
      expect(others).toEqual([])
      expect(told?.code).toBe('protected')
      expect(told?.message).toMatch(by)
      for (const id of [ids.machine, ids.ip]) {
        const said = await explain(one, key(id))
        expect(said.verdict).toBe('held')
        expect(said.tree.fact).toContain(
          `${4 - left.length} of 4 resources are gone; remaining: ${left.map((kind) => `${kind} ${ids[kind]} in sim-a`).join(', ')}`,
        )
        expect(said.change).toContain(`leasehold admin removals close ${(await removalOf(one)).id}`)
      }
    })

  it('resumes when the block ends, and is no longer reported', async () => {
    const { one, ids } = await halfWay(keep)
    await one.sweep()
    expect(await findings(one)).toEqual(['protected'])
    one.cloud.setTags(ids.ip, { ...one.cloud.get(ids.ip)?.tags, keep: 'no' })
    await one.advance(60)
    // A changed group is classified again, with a new quarantine.
    await removalWhen(one, 'it is dropped', (row) => row.state === 'gave-up')
    await sweepsUntilGone(one)
    expect(await findings(one)).toEqual([])
    expect(one.running()).toEqual([])
    expect((await explain(one, key(ids.ip))).verdict).toBe('gone')
  })

  it('can be closed by an operator, who sees what is left; the rest stays reported, and gets its own removal once unprotected', async () => {
    const { one, ids } = await halfWay(keep)
    const row = await removalOf(one)
    expect((await getRemoval(one.engine.context, root, row.id)).nextStep).toMatch(
      /ip ip-[0-9a-f]+: label keep=yes; or leasehold admin removals close rm_/,
    )
    const closed = await closeRemoval(one.engine.context, approver, row.id, { reason: 'we keep the ip' })
    expect(closed).toMatchObject({ state: 'closed', closedBy: 'pat', left: [`ip ${ids.ip} in sim-a`, `disk ${ids.disk} in sim-a`] })
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    expect(await findings(one)).toEqual(['protected'])
    expect((await explain(one, key(ids.disk))).verdict).toBe('protected')
    expect(one.running().toSorted()).toEqual([ids.disk, ids.ip].toSorted())
    one.cloud.setTags(ids.ip, { ...one.cloud.get(ids.ip)?.tags, keep: 'no' })
    await sweepsUntilGone(one)
    expect((await removals(one)).map((some) => some.state)).toEqual(['closed', 'gone'])
    expect(one.running()).toEqual([])
    expect(await findings(one)).toEqual([])
  })

  it("can be closed before any call, which restarts the orphan's quarantine", async () => {
    const one = await cases.open(await open(), { config: { group: 'full' } })
    const { lease, ids } = await groupOn(one)
    one.cloud.rearm(lease.cloudID, 365 * 86_400_000)
    await one.deregister(lease)
    one.hooks.read = async () => ({ kind: 'unknown', error: 'socket closed' })
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    const row = await removalWhen(one, 'it failed', (some) => some.failures === 1 && some.lock_owner === null)
    expect(row.started_at).toBeNull()
    const closed = await closeRemoval(one.engine.context, approver, row.id, { reason: 'not this one' })
    expect(closed.left).toContain(`machine ${ids.machine} in sim-a`)
    one.hooks.read = undefined
    await one.sweep(60)
    expect((await one.open()).map((some) => [some.code, some.complete_sightings])).toEqual([['orphan', 1]])
    expect(one.count('remove')).toBe(0)
    await sweepsUntilGone(one)
    expect((await removals(one)).map((some) => some.state)).toEqual(['closed', 'gone'])
  })

  it('cannot be closed while its calls are being made', async () => {
    const one = await cases.open(await open(), { config: { group: 'full' } })
    const { lease } = await groupOn(one)
    one.cloud.rearm(lease.cloudID, 365 * 86_400_000)
    await one.deregister(lease)
    one.hooks.remove = async () => ({ kind: 'denied', permission: 'all' })
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    const row = await removalWhen(one, 'it failed', (some) => some.failures === 1 && some.lock_owner === null)
    await expect(closeRemoval(one.engine.context, approver, row.id, { reason: 'no' })).rejects.toThrow(/still being retried/)
  })
})
