/** A machine's untagged disk joins its group only if both its immutable attribute and its attachment match. */
import { afterEach, expect, it } from 'vitest'
import type { Actor } from '../../../src/engine/actor.ts'
import { addHold, closeRemoval, getRemoval } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, type Case } from '../cases/support.ts'
import { approver, findings, groupOn, order, progress, release, removals, removalOf, removalWhen, vanish, type Ids } from './support.ts'

eachStore('an untagged disk of a released machine', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  const untagged = async (): Promise<{ one: Case; ids: Ids; release: () => Promise<unknown>; theirs: string }> => {
    const one = await cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop' } })
    const { lease, ids } = await groupOn(one)
    one.cloud.setTags(ids.disk, {})
    const theirs = one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'theirs', tags: {} }]).resources[0]?.id ?? ''
    return { one, ids, theirs, release: () => release(one, lease) }
  }
  const refused = (one: Case) =>
    removalWhen(one, 'it is refused', (row) => (row.failures > 0 || row.held_by !== null) && row.lock_owner === null)

  it('is deleted with its group, last and by its own call', async () => {
    const { one, ids, theirs, release: go } = await untagged()
    await go()
    const row = await removalWhen(one, 'it is gone', (now) => now.state === 'gone')
    expect(progress(row)).toEqual(order.map((kind) => ids[kind]))
    expect(one.running()).toEqual([theirs])
    expect(await findings(one)).toEqual([])
  })

  it('can be held by an operator of its project, without a never-seen warning, but not by one of another project', async () => {
    const { one, ids } = await untagged()
    const input = { targetType: 'resource', targetID: `simulated/sim-a/${ids.disk}`, reason: 'a look at it' } as const
    const operator = (project: string): Actor => ({ name: 'opal', role: 'operator', project, onlyLease: null })
    await expect(addHold(one.engine.context, operator('elsewhere'), input)).rejects.toMatchObject({ code: 'not_found' })
    for (const actor of [operator('default'), root]) {
      const hold = await addHold(one.engine.context, actor, input)
      expect(hold.project).toBe('default')
      expect(hold).not.toHaveProperty('warning')
    }
    // Control: a disk created by another request belongs to no project.
    one.cloud.database.run("update resources set token = 'other' where kind = 'disk'")
    await expect(addHold(one.engine.context, operator('default'), input)).rejects.toMatchObject({ code: 'not_found' })
  })

  it.each([
    ['has a foreign tag', ({ one, ids }) => one.cloud.setTags(ids.disk, { team: 'theirs' }), /tags are missing/],
    [
      'is also attached to another machine',
      ({ one, ids, theirs }) => one.cloud.attach({ member: ids.disk, target: theirs, onEnd: 'keep' }),
      /is attached to .*outside its group/,
    ],
    [
      'was made by another request',
      ({ one }) => one.cloud.database.run("update resources set token = 'other' where kind = 'disk'"),
      /has no disk/,
    ],
    ['has unreadable tags', ({ one, ids }) => one.cloud.setTags(ids.disk, null), /tags cannot be read/],
  ] as [string, (world: Awaited<ReturnType<typeof untagged>>) => unknown, RegExp][])(
    'that %s is not accepted as a member, and no member is deleted',
    async (_, change, error) => {
      const world = await untagged()
      change(world)
      await world.release()
      const row = await refused(world.one)
      expect(row.held_by ?? row.error).toMatch(error)
      expect(row).toMatchObject({ identity: null, progress: '[]' })
      expect(world.one.count('remove')).toBe(0)
      expect(world.one.isRunning(world.ids.disk)).toBe(true)
    },
  )

  it.each([
    [
      'an attachment',
      ({ one, ids, theirs }) => one.cloud.attach({ member: ids.disk, target: theirs, onEnd: 'keep' }),
      /is attached to .*outside its group/,
    ],
    ['an ownership tag', ({ one, ids }) => one.cloud.setTags(ids.disk, { leasehold_ref: 'aaaaaaaaaaaa' }), /had no tags .* has some now/],
  ] as [string, (world: Awaited<ReturnType<typeof untagged>>) => unknown, RegExp][])(
    'that got %s between binding and the fresh read before the first call stops the whole removal',
    async (_, change, error) => {
      const world = await untagged()
      let changed = false
      world.one.hooks.read = async (resource, real) => {
        // Before binding only the machine is read.
        if (resource.kind === 'disk' && !changed) {
          changed = true
          change(world)
        }
        return real()
      }
      await world.release()
      const row = await refused(world.one)
      expect(row.held_by ?? row.error).toMatch(error)
      expect(row.identity).toContain(world.ids.disk)
      expect(world.one.count('remove')).toBe(0)
    },
  )

  it.each([true, false])(
    "that is tagged during the removal is deleted only if the tags name its group's owner (%s); otherwise the removal stops until closed",
    async (exactly) => {
      const { one, ids, release: go } = await untagged()
      const tags = one.cloud.get(ids.machine)?.tags ?? {}
      one.hooks.remove = async (resource, real) => {
        const answer = await real()
        if (resource.kind === 'ip') one.cloud.setTags(ids.disk, exactly ? tags : { ...tags, leasehold_attempt: 'other' })
        return answer
      }
      await go()
      if (exactly) {
        const row = await removalWhen(one, 'it is gone', (now) => now.state === 'gone')
        expect(progress(row)).toEqual(order.map((kind) => ids[kind]))
        return
      }
      const { id } = await refused(one)
      await expect(closeRemoval(one.engine.context, approver, id, { reason: 'too early' })).rejects.toMatchObject({
        code: 'removal_not_stopped',
      })
      await one.advanceUntil(async () => (await removalOf(one)).failures >= 3, 'it fails again and again', 301)
      const row = await removalWhen(one, 'it rests', (now) => now.lock_owner === null)
      expect(row.error).toMatch(/had no tags .* has some now/)
      expect(one.isRunning(ids.disk)).toBe(true)
      expect((await getRemoval(one.engine.context, root, id)).nextStep).toContain(`removals close ${id}`)
      const closed = await closeRemoval(one.engine.context, approver, id, { reason: 'theirs by now' })
      expect(closed).toMatchObject({ state: 'closed', left: [expect.stringContaining(ids.disk)] })
    },
  )

  it.each([true, false])('left by an exhausted removal (untagged: %s) needs manual review if sweeps cannot see it', async (bare) => {
    const { one, ids, release: go } = await untagged()
    if (!bare) one.cloud.setTags(ids.disk, one.cloud.get(ids.machine)?.tags ?? {})
    one.hooks.remove = async (resource, real) => (resource.kind === 'disk' ? { kind: 'unknown', error: 'no answer' } : real())
    await go()
    await one.store.write((tx) => tx.db.updateTable('removals').set({ cause: 'create-interrupted' }).execute())
    await one.advanceUntil(async () => (await removals(one))[0]?.state === 'gave-up', 'it is given up', 60)
    const { id } = await removalOf(one)
    const { nextStep } = await getRemoval(one.engine.context, root, id)
    const manual = await one.events('terminate.gave-up.manual')
    expect(manual.length).toBe(bare ? 1 : 0)
    expect((await one.events('terminate.gave-up.cleanup-retries')).length).toBe(bare ? 0 : 1)
    expect(await findings(one)).toEqual(bare ? ['removal-needs-person'] : [])
    expect(nextStep.startsWith(bare ? 'delete it manually' : 'wait for a sweep')).toBe(true)
    if (bare) expect(manual[0]?.event.message).toContain(ids.disk)
    one.hooks.remove = undefined
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    if (!bare) {
      await one.gone(ids.disk)
      return
    }
    vanish(one, ids.disk)
    await one.advanceUntil(async () => (await removalOf(one)).state === 'gone', 'a look finds it gone', 600)
    expect(await findings(one)).toEqual([])
  })

  it.each([
    ['bears the token of the attempt', true],
    ['was made by another request', false],
  ] as const)('whose machine ended by itself and that %s is never reported absent', async (_, ours) => {
    const { one, ids, release: go } = await untagged()
    if (!ours) one.cloud.database.run("update resources set token = 'other' where kind = 'disk'")
    vanish(one, ids.machine)
    await one.advance(60)
    await go()
    const row = await refused(one)
    expect(one.count('remove')).toBe(0)
    expect(row.error).toMatch(ours ? /no tags, .* no running machine/ : /has no disk/)
    expect(row.stopped === null).toBe(ours)
    expect(await findings(one)).toEqual([ours ? 'contradiction' : 'removal-needs-person'])
    expect(one.isRunning(ids.disk)).toBe(true)
  })

  it('is named in the missing finding of a machine that ended by itself, since nothing else would show it', async () => {
    const { one, ids } = await untagged()
    vanish(one, ids.machine)
    await one.sweep(600)
    await one.sweep(600)
    const [missing] = (await one.open()).filter((row) => row.code === 'missing')
    const said = `left nic ${ids.nic}, ip ${ids.ip}, which sweeps will delete; .*untagged.*manually: disk ${ids.disk}`
    expect(missing?.message).toMatch(new RegExp(said))
    expect(one.isRunning(ids.disk)).toBe(true)
  })

  it('is distinguished from tagged members, which sweeps delete or report', async () => {
    const one = await cases.open(await open(), { mode: 'report', config: { group: 'full', onMissingMember: 'stop' } })
    const { ids } = await groupOn(one)
    vanish(one, ids.machine)
    await one.sweep(600)
    await one.sweep(600)
    const [missing] = (await one.open()).filter((row) => row.code === 'missing')
    const left = `it left nic ${ids.nic}, ip ${ids.ip}, disk ${ids.disk}, which sweeps only report in mode report`
    expect(missing?.message).toMatch(new RegExp(`${left}$`))
  })
})
