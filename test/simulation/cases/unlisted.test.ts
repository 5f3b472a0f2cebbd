/**
 * A reported resource that is no longer listed as managed stays reported until an exact read finds it absent, because nothing else would
 * report it again.
 */
import { afterEach, expect, it } from 'vitest'
import { addBackend } from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { createLease } from '../../../src/engine/leases/index.ts'
import { insertProject } from '../../../src/store/projects.ts'
import { answer } from '../../keeping/support.ts'
import { eventually } from '../../support/drain.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { vanish } from '../removals/support.ts'
import { graceSeconds, long, openCases, type Case } from './support.ts'

eachStore('a reported resource that is no longer listed as managed', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  const tagsOf = (one: Case, id: string): Record<string, string> => ({ ...one.cloud.get(id)?.tags })
  const without = (tags: Record<string, string>, ...keys: string[]): Record<string, string> =>
    Object.fromEntries(Object.entries(tags).filter(([key]) => !keys.includes(key)))
  const finding = async (one: Case) => (await one.open()).find((row) => row.code === 'orphan')
  const stays = async (one: Case, id: string): Promise<void> => {
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds + 60)
    expect(await one.told()).toContain(`orphan ${id}`)
    expect([one.isRunning(id), one.count('remove')]).toEqual([true, 0])
  }

  it('an orphan that lost its ref tag stays reported until a read by id finds it absent', async () => {
    const one = await cases.open(await open())
    const { cloudID: id } = await one.orphan()
    await one.sweep()
    const tags = tagsOf(one, id)
    one.cloud.setTags(id, without(tags, 'leasehold_ref'))
    await stays(one, id)
    expect(await finding(one)).toMatchObject({
      message: expect.stringMatching(`machine ${id} .* without its ref tag`),
      complete_sightings: 0,
    })
    // A change is reported once.
    expect(await one.events('finding.changed')).toHaveLength(1)
    const told = await explainKey(one.engine.context, root, `simulated/sim-a/${id}`, new AbortController().signal)
    expect(JSON.stringify(told.tree)).toContain('a lookup by id finds it without its ref tag')
    // Control: it is deleted manually.
    one.cloud.end(id)
    await one.sweep()
    expect(await one.told()).toEqual([])
  })

  it('it stays reported even if a live box in another location has the same id', async () => {
    const one = await cases.open(await open(), { mode: 'report' })
    await one.configure({ locations: ['sim-a'] })
    const live = await one.lease()
    await one.configure({ locations: ['sim-b'] })
    const { cloudID: id } = await one.orphan()
    await one.configure({ locations: ['sim-a', 'sim-b'] })
    await one.sweep(graceSeconds + 60)
    expect(await one.told()).toEqual([`orphan ${id}`])
    const own = await one.store.read(({ db }) =>
      db.selectFrom('attempts').select('immutable_id').where('native_id', '=', id).executeTakeFirstOrThrow(),
    )
    await one.store.write((tx) =>
      tx.db.updateTable('attempts').set({ immutable_id: own.immutable_id }).where('native_id', '=', live.cloudID).execute(),
    )
    one.cloud.setTags(id, without(tagsOf(one, id), 'leasehold_ref'))
    await stays(one, id)
  })

  it('with its tags restored, its quarantine restarts and it is deleted', async () => {
    const one = await cases.open(await open())
    const { cloudID: id } = await one.orphan()
    await one.sweep()
    const tags = tagsOf(one, id)
    one.cloud.setTags(id, without(tags, 'leasehold_ref'))
    await one.sweep(graceSeconds + 60)
    one.cloud.setTags(id, tags)
    await one.sweep(60)
    expect(one.isRunning(id)).toBe(true)
    expect(await finding(one)).toMatchObject({ complete_sightings: 1 })
    await one.sweep(graceSeconds + 60)
    await one.gone(id)
  })

  it('it stays reported with an unknown ref and no other ownership tag', async () => {
    const one = await cases.open(await open())
    const { cloudID: id } = await one.orphan()
    await one.sweep()
    one.cloud.setTags(id, { ...without(tagsOf(one, id), 'leasehold_mac', 'leasehold_installation'), leasehold_ref: 'raaaaaaaaaaa' })
    await stays(one, id)
    expect((await finding(one))?.message).toContain('with the ref raaaaaaaaaaa, which is not its own')
  })

  it("with another installation's tag, its finding says so, its quarantine ends, and sweeps stay clean", async () => {
    const one = await cases.open(await open())
    const { cloudID: id } = await one.orphan()
    await one.store.write(({ db }) => db.updateTable('attempts').set({ outcome: 'absent', native_id: null, immutable_id: null }).execute())
    await one.sweep()
    one.cloud.addTags(id, { leasehold_installation: 'another1' })
    await stays(one, id)
    expect([(await one.sweep()).outcome, await finding(one)]).toMatchObject([
      'clean',
      { message: expect.stringContaining('installation another1'), complete_sightings: 0 },
    ])
    expect([...(await answer(one, id)), ...(await answer(one, id, 'then'))].join()).toMatch(/not be deleted automatically.*another1/)
  })

  it("it stays reported in its own project if it gets another project's tags", async () => {
    const one = await cases.open(await open())
    await one.store.write((tx) => insertProject(tx, 'other'))
    const config = { path: one.cloud.path, group: 'machine' }
    await addBackend(one.engine.context, root, { name: 'theirs', project: 'other', provider: 'simulated', config })
    const eve = { name: 'eve', role: 'user', project: 'other', onlyLease: null } as const
    const { lease } = await createLease(one.engine.context, eve, { ...long, backend: 'theirs' })
    const theirs = await eventually(
      one.engine,
      'the other has its machine',
      async () => (await one.leaseView(lease.id)).cloudID ?? undefined,
    )
    const { cloudID: id } = await one.orphan()
    await one.sweep()
    one.cloud.setTags(id, tagsOf(one, theirs))
    await stays(one, id)
  })

  it('a listing that omits what an exact read finds is not clean, and resolves nothing', async () => {
    const one = await cases.open(await open())
    const { cloudID: id } = await one.orphan()
    await one.sweep()
    one.fault('list', 'lag', { lengthMs: 400 * 86_400_000 })
    const view = await one.sweep(300)
    expect(view).toMatchObject({ outcome: 'unsettled', why: [expect.stringContaining('absence is not verified')] })
    await stays(one, id)
    // The same applies if the read fails.
    one.hooks.read = async () => ({ kind: 'unknown', error: '503' })
    await stays(one, id)
    expect((await finding(one))?.message).toContain('failed: 503')
    // Control: once listed again, it is deleted.
    one.hooks.read = undefined
    one.cloud.clearFaults()
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    await one.gone(id)
  })

  it('the finding of an unrecorded resource with copied tags is resolved once it is no longer listed', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    const copy = await one.launch(lease, 'machine', { token: 'a-stranger' })
    await one.sweep()
    expect(await one.told()).toEqual([`contradiction ${copy.id}`])
    one.cloud.setTags(copy.id, {})
    await one.sweep()
    expect([await one.told(), one.isRunning(copy.id)]).toEqual([[], true])
  })

  /**
   * Creates an orphan with every member reported: a group of four that is incomplete without its disk, or a machine with an optional disk.
   */
  const told = async (mode: 'report' | 'delete', what: 'part' | 'extra') => {
    const one = await cases.open(await open(), { mode, config: { group: what === 'part' ? 'full' : 'machine' } })
    const lease = await one.orphan()
    const { cloudID: machine } = lease
    if (what === 'extra') await one.launch(lease, 'disk')
    const member = one.cloud.all().find((resource) => resource.kind === 'disk')?.id ?? ''
    await one.sweep()
    const first = await finding(one)
    expect(membersIn(first)).toHaveLength(what === 'part' ? 4 : 2)
    return { one, machine, member, first }
  }
  const membersIn = (row: { evidence: string } | undefined): string[] =>
    (JSON.parse(row?.evidence ?? '{"members":[]}') as { members: { nativeId: string }[] }).members
      .map(({ nativeId }) => nativeId)
      .toSorted()
  const hide = (one: Case, id: string): void => {
    one.hooks.list = (items) =>
      items.map((item) =>
        item.type === 'page' ? { ...item, resources: item.resources.filter(({ resource }) => resource.nativeId !== id) } : item,
      )
  }

  it.each(['part', 'extra'] as const)(
    'a member (%s) omitted from a complete listing that shows its leader stays reported, and the quarantine neither advances nor restarts (I5)',
    async (what) => {
      const { one, machine, member, first } = await told('delete', what)
      hide(one, member)
      for (let i = 0; i < 3; i++) {
        const view = await one.sweep(graceSeconds + 60)
        expect(view.outcome).toBe('unsettled')
        expect(view.why.join()).toContain('absence is not verified')
      }
      const row = await finding(one)
      expect(row).toMatchObject({ id: first?.id, fingerprint: first?.fingerprint, complete_sightings: 1 })
      expect(membersIn(row)).toEqual(membersIn(first))
      expect(row?.evidence).toContain(`disk ${member} is no longer listed as managed, but a lookup by id finds it with its own ref`)
      expect(await one.events('finding.changed')).toEqual([])
      expect([one.isRunning(machine), one.isRunning(member), one.count('remove')]).toEqual([true, true, 0])
      expect((await one.dryRun()).plan?.removals ?? []).toEqual([])
      // A failed read has the same effect.
      one.hooks.read = async () => ({ kind: 'unknown', error: '503' })
      await one.sweep(60)
      expect(membersIn(await finding(one))).toEqual(membersIn(first))
      // Listed again unchanged: its second sighting ends the quarantine, and the whole group is deleted.
      one.hooks.read = undefined
      one.hooks.list = undefined
      await one.sweep(60)
      await one.gone(machine)
      expect(one.isRunning(member), 'it goes with its machine').toBe(false)
    },
  )

  it('control: a member that an exact read does not find either leaves the group, and the quarantine restarts', async () => {
    const { one, member, first } = await told('report', 'extra')
    vanish(one, member)
    await one.sweep(60)
    const row = await finding(one)
    expect(row).toMatchObject({ id: first?.id, complete_sightings: 1 })
    expect(row?.fingerprint).not.toBe(first?.fingerprint)
    expect(membersIn(row)).toHaveLength(1)
    expect(await one.events('finding.changed')).toHaveLength(1)
    // A group that requires the member is reported as incomplete.
    const other = await told('report', 'part')
    vanish(other.one, other.member)
    await other.one.sweep(60)
    expect(await other.one.told()).toEqual([`protected ${other.machine}`])
    expect(membersIn((await other.one.open())[0])).toHaveLength(3)
  })

  it.each(['part', 'extra'] as const)(
    'a member (%s) that lost its ref tag stays reported under its leader, which is classified without it',
    async (what) => {
      const { one, machine, member, first } = await told('report', what)
      one.cloud.setTags(member, without(tagsOf(one, member), 'leasehold_ref'))
      for (let i = 0; i < 3; i++) await one.sweep(60)
      expect(await one.told()).toEqual([`${what === 'part' ? 'protected' : 'orphan'} ${machine}`])
      const [row] = await one.open()
      expect(membersIn(row)).toEqual(membersIn(first))
      expect(row?.evidence).toMatch(new RegExp(`disk ${member} [^"]* without its ref tag`))
      // A change is reported once.
      expect((await one.events('finding.changed')).length).toBe(what === 'part' ? 0 : 1)
    },
  )
})
