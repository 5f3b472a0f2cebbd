/** The periodic check of active leases: a lease fails only on proof, and its leftovers are deleted like those of any ended lease. */
import { afterEach, expect, it } from 'vitest'
import { createLeaseChecks } from '../../../src/engine/leases/check.ts'
import { createHeartbeat } from '../../../src/engine/leases/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { findings, groupOn, groupsOn, release, removals, vanish } from '../removals/support.ts'
import { graceSeconds, openCases, type Case } from './support.ts'

const intervalSeconds = 120

eachStore('a machine that vanishes during an active lease', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const start = async (config = {}) => cases.open(await open(), { mode: 'off', config: { group: 'full', ...config } })
  const check = async (one: Case, afterSeconds = intervalSeconds) => {
    await one.advance(afterSeconds)
    await createLeaseChecks(one.engine.context, intervalSeconds * 1000).run()
    await one.advance(0)
  }
  const stateOf = async (one: Case, lease: { id: string }) => (await one.leaseView(lease.id)).state

  it('fails 6 of 10 spot leases with the reason and deletes their leftovers, without any sweep', async () => {
    const one = await start()
    const groups = await groupsOn(one, 10)
    const [lost, alive] = [groups.slice(0, 6), groups.slice(6)]
    for (const { ids } of lost) one.cloud.end(ids.machine, { spot: true })
    await check(one)
    for (const { lease } of lost)
      expect(await one.leaseView(lease.id)).toMatchObject({ state: 'failed', failureError: expect.stringContaining('spot interruption') })
    expect(one.running().toSorted()).toEqual(alive.flatMap(({ ids }) => Object.values(ids)).toSorted())
    for (const { lease } of alive) expect(await stateOf(one, lease)).toBe('active')
    expect(await findings(one)).toEqual([])
    const receipt = await readReceipt(one.engine.context, root, lost[0]?.lease.id ?? '')
    expect(receipt.whole).toBe(true)
    expect(JSON.stringify(receipt)).toContain('the provider terminated it (spot interruption)')
  })

  it.each(['attached elsewhere', 'retagged'])('keeps the disk of a spot machine that was %s', async (how) => {
    const one = await start()
    const { lease, ids } = await groupOn(one)
    one.cloud.end(ids.machine, { spot: true })
    const [rescuer] = one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'rescuer', tags: {} }]).resources
    if (how === 'retagged') one.cloud.addTags(ids.disk, { leasehold_ref: 'aaaaaaaaaaaa' })
    else one.cloud.attach({ member: ids.disk, target: rescuer.id, onEnd: 'keep' })
    await check(one)
    await one.advanceInSteps(6, graceSeconds)
    expect([await stateOf(one, lease), one.isRunning(ids.disk), one.count('remove', ids.disk)]).toEqual(['failed', true, 0])
  })

  it('tells the holder after two not-founds one visibility window apart, and keeps the disk for a grace period', async () => {
    const one = await start({ visibilitySeconds: 30 })
    const { lease, ids } = await groupOn(one)
    await one.advance(600)
    vanish(one, ids.machine)
    await check(one)
    await one.store.write((tx) => tx.db.updateTable('backends').set({ check_due_at: null }).execute())
    await check(one, 29)
    expect(await stateOf(one, lease)).toBe('active')
    await check(one, intervalSeconds)
    await expect(createHeartbeat(one.engine.context)(ann, lease.id, {})).rejects.toMatchObject({
      code: 'lease_ended',
      message: expect.stringContaining(`${ids.machine} is gone`),
    })
    expect(one.running()).toEqual([ids.disk])
    await one.advance(graceSeconds)
    expect([one.running(), await findings(one)]).toEqual([[], []])
  })

  it('checks healthy leases with one listing and no read, once per interval', async () => {
    const one = await start()
    await groupsOn(one, 20)
    one.calls.length = 0
    await check(one)
    await check(one, intervalSeconds - 1)
    expect(one.calls.map(({ op }) => op)).toEqual(['list'])
  })

  it('makes no call for a backend without leased or retained machines', async () => {
    const one = await start()
    await release(one, (await groupOn(one)).lease)
    await one.advance(0)
    one.calls.length = 0
    await check(one)
    expect(one.count('read')).toBe(0)
    expect(one.count('list')).toBe(0)
  })

  it('reads by id when the listing is denied, and waits when the account is throttled', async () => {
    const one = await start()
    const { lease, ids } = await groupOn(one)
    one.cloud.end(ids.machine, { spot: true })
    one.fault('list', 'denied')
    one.fault('get', 'throttle', { count: 1, lengthMs: 10_000 })
    await check(one)
    expect(await stateOf(one, lease)).toBe('active')
    await createLeaseChecks(one.engine.context, intervalSeconds * 1000).run()
    expect(one.count('read')).toBe(1)
    await check(one)
    expect(await stateOf(one, lease)).toBe('failed')
  })

  const doubts: [string, (one: Case, machine: string) => unknown][] = [
    ['is stopped', (one, machine) => one.cloud.stop(machine)],
    ['is missing from listings only', (one) => void (one.hooks.list = (items) => items.filter(({ type }) => type !== 'page'))],
    ['cannot be read', (one, machine) => [vanish(one, machine), one.fault('get', 'not-found')]],
    [
      'is not found because the credentials changed during the read',
      (one) => {
        one.hooks.list = () => []
        one.hooks.read = async () => {
          one.cloud.database.run("update account set id = 'other'")
          return { kind: 'absent', proof: 'not found', contradictions: [], terminated: { reason: null } }
        }
      },
    ],
  ]
  it.each(doubts)('keeps the lease and its group while the machine %s', async (_what, doubt) => {
    const one = await start()
    const { lease, ids } = await groupOn(one)
    doubt(one, ids.machine)
    for (let round = 0; round < 4; round++) await check(one)
    expect([await stateOf(one, lease), await removals(one)]).toEqual(['active', []])
  })

  it('starts counting again when the machine is seen between two not-founds', async () => {
    const one = await start()
    const { lease, ids } = await groupOn(one)
    const reappear = vanish(one, ids.machine)
    await check(one)
    reappear()
    await check(one)
    vanish(one, ids.machine)
    await check(one)
    expect(await stateOf(one, lease)).toBe('active')
    await check(one)
    expect(await stateOf(one, lease)).toBe('failed')
  })

  it.each(['full', 'machine'])('deletes nothing of a %s group if the machine reappears after its lease failed', async (group) => {
    const one = await start({ group })
    const { lease, ids } = await groupOn(one)
    const reappear = vanish(one, ids.machine)
    await check(one)
    await one.advance(intervalSeconds)
    await createLeaseChecks(one.engine.context, intervalSeconds * 1000).run()
    expect(await stateOf(one, lease)).toBe('failed')
    reappear()
    await one.advanceInSteps(6, 600)
    expect(one.count('remove')).toBe(0)
    expect(await findings(one)).toContain('contradiction')
  })

  it('leaves the leftovers to sweeps under onMissingMember: stop', async () => {
    const one = await start({ onMissingMember: 'stop' })
    const { lease, ids } = await groupOn(one)
    one.cloud.end(ids.machine, { spot: true })
    await check(one)
    expect([await stateOf(one, lease), await removals(one), await findings(one)]).toEqual(['failed', [], ['missing']])
    expect(one.running()).toHaveLength(3)
  })
})
