/** A removal that is no longer retried lists every remaining member by name, as the provider reports it, for as long as it exists. */
import { afterEach, expect, it } from 'vitest'
import { auditLeases, closeRemoval, getRemoval, listRemovals } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { eachStore } from '../../support/stores.ts'
import { openCases, type Case } from '../cases/support.ts'
import { approver, groupOn, isStopped, order, release, releaseAsInterrupted, removals, removalWhen, vanish, type Ids } from './support.ts'

eachStore('the leftovers of a removal', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const world = async (): Promise<Case> => cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop' } })
  const audit = (one: Case) => auditLeases(one.engine.context, root, { limit: 100 })
  const named = (ids: Ids, kinds: readonly (typeof order)[number][]): string[] => kinds.map((kind) => `${kind} ${ids[kind]} in sim-a`)

  /** Releases a group whose machine and disk were deleted by someone else, so nothing is bound and the removal needs review. */
  const incomplete = async (one: Case): Promise<{ leaseId: string; ids: Ids; id: string }> => {
    const { lease, ids } = await groupOn(one)
    vanish(one, ids.disk)
    vanish(one, ids.machine)
    await release(one, lease)
    const { id } = await removalWhen(one, 'it is refused', isStopped)
    return { leaseId: lease.id, ids, id }
  }

  it('of an incomplete group closed before binding are named, and count as pending cleanup until all are gone', async () => {
    const one = await world()
    const { context } = one.engine
    const { leaseId, ids, id } = await incomplete(one)
    const left = named(ids, ['nic', 'ip'])
    expect(await getRemoval(context, root, id)).toMatchObject({ left, members: [{ nativeID: ids.nic }, { nativeID: ids.ip }] })
    expect(await closeRemoval(context, approver, id, { reason: 'drop it' })).toMatchObject({ state: 'closed', left })
    expect((await one.leaseView(leaseId)).cleanup).toMatchObject({ state: 'closed', mayBeLeft: left })
    expect((await one.events('removal.closed'))[0]?.event.message).toContain(`left behind: ${left.join(', ')}`)
    const [row, ...others] = await audit(one)
    expect(others).toEqual([])
    expect(row).toMatchObject({ cloudStatus: 'found', debt: ['removal-closed'] })
    expect(row?.message).toEqual(mentions('pat', 'drop it', 'manually', left.join(', ')))
    vanish(one, ids.nic)
    expect((await audit(one))[0]?.message).toMatch(new RegExp(`manually: ip ${ids.ip} in sim-a$`))
    vanish(one, ids.ip)
    expect(await audit(one)).toEqual([])
  })

  it('are reported as none if the provider shows none at closing, and as unknown if they cannot be read (I5)', async () => {
    for (const failing of [false, true]) {
      const one = await world()
      const { leaseId, ids, id } = await incomplete(one)
      vanish(one, ids.nic)
      vanish(one, ids.ip)
      if (failing) one.fault('get', 'error-before')
      const closed = await closeRemoval(one.engine.context, approver, id, { reason: 'drop it' })
      const { mayBeLeft } = (await one.leaseView(leaseId)).cleanup
      if (failing) {
        expect(closed.left.join()).toMatch(/and possibly more \(/)
        expect(mayBeLeft).toEqual(closed.left)
        expect((await audit(one))[0]).toMatchObject({ cloudStatus: 'error' })
      } else {
        expect(closed).toMatchObject({ left: [], leftSeenAt: expect.any(String) })
        expect(mayBeLeft).toBeNull()
      }
    }
  })

  it('with exhausted retries are listed in deletion order with their commands, and updated after manual deletions', async () => {
    const one = await world()
    const { context } = one.engine
    one.settings.mode = 'report'
    const { lease, ids } = await groupOn(one)
    one.cloud.rearm(lease.cloudID, 365 * 86_400_000)
    one.hooks.remove = async () => ({ kind: 'denied', permission: 'all' })
    await releaseAsInterrupted(one, lease)
    await one.advanceUntil(async () => (await removals(one))[0]?.state === 'gave-up', 'it is given up', 60)
    const commands = (kinds: readonly (typeof order)[number][]): string =>
      kinds.map((kind) => `leasehold admin simulate remove ${one.cloud.get(ids[kind])?.id ?? '?'}`).join(', then ')
    const all = commands(order)
    expect((await one.events('terminate.gave-up.manual'))[0]?.event.message).toContain(`Terminate it manually: ${all}.`)
    expect((await one.open()).find((row) => row.code === 'removal-needs-person')?.message).toContain(all)
    expect((await listRemovals(context, root, { limit: 10 }))[0]?.nextStep).toContain(`(${all})`)
    vanish(one, ids.machine)
    vanish(one, ids.nic)
    await one.advanceUntil(async () => (await removals(one))[0]?.stopped !== null, 'it is looked at', 60)
    const [view] = await listRemovals(context, root, { limit: 10 })
    expect(view).toMatchObject({ state: 'gave-up', left: named(ids, ['ip', 'disk']), missing: [] })
    expect(view?.nextStep).toContain(`manually (${commands(['ip', 'disk'])})`)
    expect((await one.open()).find((row) => row.code === 'removal-needs-person')?.message).toContain(
      `Still to be terminated manually: ${commands(['ip', 'disk'])}`,
    )
  })

  it('that were deleted manually as advised get an acknowledge command when the next try stops, and the earlier finding names the rest', async () => {
    for (const wasTold of [true, false]) {
      const one = await world()
      one.settings.mode = 'report'
      const { lease, ids } = await groupOn(one)
      one.cloud.rearm(lease.cloudID, 365 * 86_400_000)
      one.hooks.remove = async () => ({ kind: 'denied', permission: 'all' })
      await releaseAsInterrupted(one, lease)
      if (wasTold) await one.advanceUntil(async () => (await removals(one))[0]?.state === 'gave-up', 'it is given up', 60)
      else await removalWhen(one, 'it failed', (row) => row.failures > 0 && row.lock_owner === null)
      vanish(one, ids.nic)
      if (wasTold) await release(one, lease)
      else await one.advance(60)
      const row = await removalWhen(one, 'it stops', isStopped)
      const findings = new Map((await one.open()).map((finding) => [finding.code, finding.message]))
      const recalled = `removals acknowledge ${row.id}`
      expect(findings.get('unexplained-absence')).toContain(`nic ${ids.nic} of the group is gone`)
      expect(findings.get('unexplained-absence')?.includes(recalled)).toBe(wasTold)
      // Control: without earlier advice no such command is suggested.
      expect(findings.has('removal-needs-person')).toBe(wasTold)
      if (!wasTold) continue
      const renewed = findings.get('removal-needs-person')
      expect(renewed).not.toContain('Terminate it manually')
      expect(renewed).toContain(`nic ${ids.nic} is gone`)
      expect(renewed).toContain(`Remaining: ${named(ids, ['machine', 'ip', 'disk']).join(', ')}`)
    }
  })
})
