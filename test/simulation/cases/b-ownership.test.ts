/** Weak, copied or ambiguous evidence of ownership. */
import { afterEach, expect, it } from 'vitest'
import { addFreeze, removeFreeze } from '../../../src/engine/admin/index.ts'
import { createHeartbeat, createLease, releaseLease } from '../../../src/engine/leases/index.ts'
import type { ListingItem } from '../../../src/providers/contract.ts'
import { drain } from '../../support/drain.ts'
import { ann, leaseSettled, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, requestKey, type Case } from './support.ts'

/** A deterministic shuffle, so failures can be reproduced. */
const shuffled = <T>(items: readonly T[], seed: number): T[] => {
  const left = [...items]
  const mixed: T[] = []
  let state = seed * 2_654_435_761 + 1
  while (left.length > 0) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    mixed.push(...left.splice(state % left.length, 1))
  }
  return mixed
}

const byKey = ([a]: [string, number], [b]: [string, number]): number => (a < b ? -1 : 1)

/** Sweeps twice and past the grace period, so everything eligible is deleted. */
const sweepOut = async (one: Case): Promise<void> => {
  await one.sweep()
  await one.sweep(graceSeconds + 60)
  await one.sweep()
}

eachStore('ownership', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it("another installation's machine is counted as foreign, whatever its other tags", async () => {
    const one = await cases.open(await open())
    const machine = await one.orphan()
    const token = (await one.attemptOf(machine)).token
    const tags = { leasehold_ref: machine.ref, leasehold_installation: 'zzzzzzzz', leasehold_attempt: token }
    const theirs = await one.launch(machine, 'machine', { tags, token: null })
    const alsoTheirs = await one.launch(machine, 'machine', { tags: { ...tags, leasehold_ref: 'r00000000001' }, token: null })
    const view = await one.sweep()
    expect(view.verdicts['foreign.other-installation']).toBe(2)
    await one.sweep(graceSeconds + 60)
    await one.gone(machine.cloudID)
    await one.sweep()
    // The control, which has this installation's id, was deleted. These remain.
    expect(one.running()).toEqual([theirs.id, alsoTheirs.id])
    expect(await one.told()).toEqual([])
  })

  it("a recorded machine with another installation's tag is reported and left alone", async () => {
    const one = await cases.open(await open())
    const machine = await one.orphan()
    const tags = one.cloud.get(machine.cloudID)?.tags ?? {}
    one.cloud.setTags(machine.cloudID, { ...tags, leasehold_installation: 'zzzzzzzz' })
    await sweepOut(one)
    expect(one.isRunning(machine.cloudID)).toBe(true)
    expect(await one.told()).toEqual([`contradiction ${machine.cloudID}`])
    // Control: with its own tag restored it is deleted.
    one.cloud.setTags(machine.cloudID, tags)
    await sweepOut(one)
    await one.gone(machine.cloudID)
  })

  it("two coordinators with the same names in one account never act on each other's machines", async () => {
    const one = await cases.open(await open())
    const other = await cases.open(await open(), { path: one.cloud.path })
    const mine = await one.lease({ slug: 'same-name' })
    const theirs = await other.lease({ slug: 'same-name' })
    const orphan = await one.orphan()
    await sweepOut(one)
    await other.advance(2 * graceSeconds)
    await sweepOut(other)
    await one.gone(orphan.cloudID)
    expect(one.running()).toEqual([mine.cloudID, theirs.cloudID])
    expect([...(await one.told()), ...(await other.told())]).toEqual([])
    expect(other.count('remove')).toBe(0)
  })

  it('a ref must match exactly: a lookalike is ignored and reported', async () => {
    const one = await cases.open(await open())
    const { ref, cloudID } = await one.lease()
    const malformed = ['x', ` ${ref}`, ref.toUpperCase()]
    const ids = malformed.map(
      (text) =>
        one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'odd', tags: { 'managed-by': 'us', leasehold_ref: text } }])
          .resources[0]?.id,
    )
    await sweepOut(one)
    expect(one.running()).toEqual([cloudID, ...ids])
    expect(await one.told()).toEqual(ids.map((id) => `malformed-ref ${id}`).toSorted())
    expect(one.count('remove')).toBe(0)
    // Control: an orphan with the exact ref is deleted.
    const orphan = await one.orphan()
    await sweepOut(one)
    await one.gone(orphan.cloudID)
  })

  it("a waiting removal targets the machine's id, never a later machine with its name", async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    const before = one.cloud.get(lease.cloudID)
    await addFreeze(one.engine.context, root, { reason: 'test' })
    await releaseLease(one.engine.context, ann, lease.id, {})
    await drain(one.engine)
    expect((await one.leaseView(lease.id)).cleanup.state, 'the removal waits').toBe('held')
    one.cloud.end(lease.cloudID)
    const newcomer = await one.launch(lease, 'machine', { name: before?.name ?? '', tags: before?.tags ?? {}, token: null })
    await removeFreeze(one.engine.context, root, '*')
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).cleanup.state === 'gone', 'what it was for is proved gone', 60)
    await sweepOut(one)
    expect(one.count('remove')).toBe(0)
    expect(one.running()).toEqual([newcomer.id])
    expect(await one.told()).toEqual([`contradiction ${newcomer.id}`])
  })

  it('control: an unblocked removal deletes the original machine', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    await releaseLease(one.engine.context, ann, lease.id, {})
    await one.gone(lease.cloudID)
    expect(one.count('remove', lease.cloudID)).toBe(1)
  })

  it('a disk that no attempt created is a contradiction in any listing order, in 100 shuffles', async () => {
    const one = await cases.open(await open(), { mode: 'report', config: { group: 'full' } })
    const live = await one.lease()
    const ended = await one.orphan()
    const disk = await one.launch(ended, 'disk', { token: null })
    await one.advance(60)
    const plain = await one.dryRun()
    expect(plain.verdicts).toMatchObject({ 'contradiction.tags-only': 1 })
    const seen = new Set<string>()
    for (let seed = 0; seed < 100; seed++) {
      one.hooks.list = (items) =>
        shuffled(
          items.map((item): ListingItem => (item.type === 'page' ? { ...item, resources: shuffled(item.resources, seed) } : item)),
          seed,
        )
      const view = await one.dryRun()
      seen.add(JSON.stringify([Object.entries(view.verdicts).toSorted(byKey), view.orphans, view.outcome]))
    }
    expect(seen.size).toBe(1)
    one.hooks.list = undefined
    await one.sweep()
    expect(await one.told()).toContain(`contradiction ${disk.id}`)
    expect(one.running()).toContain(live.cloudID)
  })

  it('a heartbeat renews only the lease of its token, so a lease whose machine is gone ends despite other heartbeats', async () => {
    const one = await cases.open(await open())
    const heartbeat = createHeartbeat(one.engine.context)
    const lease = await one.lease()
    const other = await one.lease()
    one.cloud.end(lease.cloudID)
    const holder = { name: 'box', role: 'user', project: 'default', onlyLease: other.id } as const
    await expect(heartbeat(holder as never, lease.id, {})).rejects.toMatchObject({ code: 'not_found' })
    await one.sweep()
    await one.sweep()
    expect(await one.leaseView(lease.id)).toMatchObject({ state: 'failed', failureCode: 'resource_missing' })
    // Control: the same heartbeat is accepted for its own lease, which stays active.
    expect(await heartbeat(holder as never, other.id, {})).toMatchObject({ state: 'active' })
  })

  it('a name collision never deletes the resource that has the name', async () => {
    const one = await cases.open(await open())
    const theirs = one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'taken', tags: { team: 'x' } }]).resources[0]
    one.hooks.create = async () => ({ kind: 'rejected', code: 'already_exists', message: 'the name is taken' })
    const { lease } = await createLease(one.engine.context, ann, { slug: 'taken' })
    expect(await leaseSettled(one.engine, lease.id)).toMatchObject({ state: 'failed', failureCode: 'already_exists' })
    await sweepOut(one)
    expect(one.count('remove')).toBe(0)
    expect(one.running()).toEqual([theirs?.id])
  })

  it('a machine with the right name and tags from another request is never mistaken for the requested one', async () => {
    const one = await cases.open(await open())
    one.hooks.create = async (request) => {
      one.cloud.launch([
        {
          kind: 'machine',
          location: 'sim-a',
          name: request.name,
          tags: {
            leasehold_ref: request.ref,
            leasehold_installation: request.installation,
            leasehold_attempt: request.attemptToken,
            leasehold_mac: request.mac ?? '',
          },
        },
      ])
      return { kind: 'uncertain', message: 'the answer was lost', resource: null }
    }
    const { lease } = await createLease(one.engine.context, ann, { createAttemptID: requestKey() })
    await one.advanceUntil(async () => (await one.open()).some((row) => row.code === 'contradiction'), 'a person is told', 1)
    await one.advance(600)
    expect(one.count('find'), 'it is looked for again').toBeGreaterThanOrEqual(2)
    expect(await one.leaseView(lease.id)).toMatchObject({ state: 'provisioning', cloudID: null })
    expect(one.running()).toHaveLength(1)
    expect(one.count('create')).toBe(1)
    expect(one.count('remove')).toBe(0)
  })

  it('if failing creates each leave a machine, the confirmed one stays and the others are deleted after quarantine', async () => {
    const one = await cases.open(await open())
    const hours = [1, 3]
    for (const hour of hours) {
      one.fault('create', 'lag', { count: 1, lengthMs: hour * 3_600_000 })
      one.fault('create', 'error-after', { count: 1 })
    }
    const { lease } = await createLease(one.engine.context, ann, {
      createAttemptID: requestKey(),
      ttlSeconds: 86_400,
      idleTimeoutSeconds: 86_400,
    })
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).state === 'active', 'the third attempt is confirmed', 61)
    const kept = (await one.leaseView(lease.id)).cloudID ?? ''
    expect(one.count('create')).toBe(3)
    expect(one.running()).toHaveLength(3)
    const others = one.running().filter((id) => id !== kept)
    // They appear one after the other.
    await one.advance(2 * 3_600)
    await sweepOut(one)
    await one.gone(others[0] as string)
    expect(one.isRunning(others[1] as string)).toBe(true)
    await one.advance(2 * 3_600)
    await sweepOut(one)
    await one.gone(others[1] as string)
    expect(one.running()).toEqual([kept])
    expect(await one.leaseView(lease.id)).toMatchObject({ state: 'active', cloudID: kept })
  })
})
