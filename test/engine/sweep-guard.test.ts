import { afterEach, expect, it } from 'vitest'
import { overrideInventoryCheck } from '../../src/engine/admin/index.ts'
import type { ListedResource } from '../../src/providers/contract.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { readEvents } from '../../src/store/events.ts'
import { ann, leaseOn, leaseWhen, root } from '../support/engine.ts'
import { everything } from '../support/scripted-provider.ts'
import { eachStore } from '../support/stores.ts'
import { engines, long, sweepRounds, type Rounds } from '../support/sweep-rounds.ts'

eachStore('a listing that shows far less than it should', (open) => {
  const world = engines()
  afterEach(() => world.stop())

  const begin = async (given: Parameters<typeof sweepRounds>[1] = {}): Promise<{ w: Rounds; leases: LeaseView[] }> => {
    const w = world.keep(await sweepRounds(await open(), given))
    const leases: LeaseView[] = []
    for (let i = 0; i < 10; i++) leases.push(await leaseOn(w.engine, long))
    return { w, leases }
  }
  /** Lists only `count` of the live boxes, plus all other resources. */
  const show = (w: Rounds, leases: readonly LeaseView[], count: number): void => {
    const hidden = new Set(leases.slice(count).map((lease) => lease.cloudID))
    w.provider.onList = () => [...everything(new Map([...w.provider.boxes].filter(([id]) => !hidden.has(id))), 'here')]
  }
  const codes = async (w: Rounds) => (await w.open()).map((row) => row.code).toSorted()
  const states = async (w: Rounds, leases: readonly LeaseView[]) =>
    Promise.all(leases.map(async (lease) => (await leaseWhen(w.engine, lease.id, () => true)).state))

  it('concludes nothing while exact reads find the omitted boxes: nothing is missing, and no quarantine or watermark advances (I5)', async () => {
    const { w, leases } = await begin({ mode: 'delete' })
    const { box } = await w.orphan()
    await w.round()
    expect((await w.open())[0]).toMatchObject({ code: 'orphan', complete_sightings: 1 })
    const before = await w.cleanup()
    show(w, leases, 7)
    for (let i = 0; i < 4; i++)
      expect(await w.round()).toMatchObject({ outcome: 'unsettled', guard: expect.stringMatching(/^tripped: only 7 of the 10 refs/) })
    expect(await codes(w)).toEqual(['counts-implausible', 'orphan'])
    expect((await w.open()).find((row) => row.code === 'orphan')).toMatchObject({ complete_sightings: 1 })
    expect((await w.cleanup()).clean_at).toBe(before.clean_at)
    expect(w.provider.boxes.has(box.resource.nativeId)).toBe(true)
    expect(new Set(await states(w, leases))).toEqual(new Set(['active']))
    // Control: 8 of 10 is plausible, so the sweep resumes.
    show(w, leases, 8)
    await w.round()
    expect(await codes(w)).not.toContain('counts-implausible')
    expect(w.provider.boxes.has(box.resource.nativeId)).toBe(false)
  })

  it('an implausible listing does not delete an orphan whose quarantine has ended (I5, I8)', async () => {
    const { w, leases } = await begin({ mode: 'report' })
    const { box } = await w.orphan()
    for (let i = 0; i < 3; i++) await w.round()
    w.settings.mode = 'delete'
    show(w, leases, 3)
    for (let i = 0; i < 2; i++) expect((await w.round())?.plan).toBeNull()
    expect(w.provider.boxes.has(box.resource.nativeId)).toBe(true)
    w.provider.onList = undefined
    expect((await w.round())?.plan).toMatchObject({ kind: 'begin' })
    expect(w.provider.boxes.has(box.resource.nativeId)).toBe(false)
  })

  it('is accepted without review if exact reads prove the omitted boxes absent', async () => {
    const { w, leases } = await begin()
    for (const lease of leases.slice(3)) w.provider.boxes.delete(lease.cloudID ?? '')
    expect(await w.round()).toMatchObject({ guard: 'passed' })
    expect(await codes(w)).toEqual(Array(7).fill('not-seen'))
    expect(new Set(await states(w, leases))).toEqual(new Set(['active']))
    await w.round()
    expect(await states(w, leases)).toEqual([...Array(3).fill('active'), ...Array(7).fill('failed')])
  })

  it('is not explained by an exact read that failed', async () => {
    const { w, leases } = await begin()
    for (const lease of leases.slice(3)) w.provider.boxes.delete(lease.cloudID ?? '')
    w.provider.onRead = () => ({ kind: 'unknown', error: '503' })
    for (let i = 0; i < 3; i++) expect((await w.round())?.guard).toMatch(/^tripped/)
    expect(new Set(await states(w, leases))).toEqual(new Set(['active']))
  })

  it('an operator can override exactly these counts for one sweep, and name and reason are recorded permanently', async () => {
    const { w, leases } = await begin()
    show(w, leases, 2)
    await w.round()
    const reason = 'a region was emptied on purpose'
    await expect(overrideInventoryCheck(w.engine.context, ann, { backend: 'local', reason })).rejects.toMatchObject({ code: 'forbidden' })
    await overrideInventoryCheck(w.engine.context, root, { backend: 'local', reason })
    expect(await w.round()).toMatchObject({ guard: expect.stringMatching(/^overridden by root: only 2 of the 10 refs/) })
    expect(await codes(w)).toEqual(Array(8).fill('not-seen'))
    // The override applies once: the next sweep stops again.
    expect((await w.round())?.guard).toMatch(/^tripped/)
    expect(new Set(await states(w, leases))).toEqual(new Set(['active']))
    const audit = await w.store.read(({ db }) => db.selectFrom('audit').selectAll().where('kind', '=', 'operator').execute())
    expect(audit.map((row) => [row.actor, JSON.parse(row.body) as unknown])).toEqual([
      [
        'root',
        expect.objectContaining({
          action: 'let-counts-pass',
          backend: 'local',
          reason,
          counts: expect.objectContaining({ expected: 10, seen: 2 }),
        }),
      ],
    ])
    const told = (await readEvents(w.store, { project: null, after: 0, limit: 500, target: 'default/local' })).map(
      ({ event }) => event.code,
    )
    expect(told).toContain('sweep.let-pass')
  })

  it('an override does not cover other counts than those shown, and is used up', async () => {
    const { w, leases } = await begin()
    show(w, leases, 2)
    await w.round()
    await overrideInventoryCheck(w.engine.context, root, { backend: 'local', reason: 'as shown' })
    show(w, leases, 1)
    expect((await w.round())?.guard).toMatch(/^tripped/)
    show(w, leases, 2)
    expect((await w.round())?.guard).toMatch(/^tripped/)
    expect((await w.cleanup()).let_pass).toBeNull()
  })

  it('a failed listing does not use up an override, and plausible counts cannot be overridden', async () => {
    const { w, leases } = await begin()
    await w.round()
    await expect(overrideInventoryCheck(w.engine.context, root, { backend: 'local', reason: 'just in case' })).rejects.toMatchObject({
      code: 'not_found',
    })
    // Activity, so the next sweep lists.
    await w.orphan()
    show(w, leases, 2)
    await w.round()
    await overrideInventoryCheck(w.engine.context, root, { backend: 'local', reason: 'as shown' })
    w.provider.onList = () => {
      throw new Error('503')
    }
    expect((await w.round())?.outcome).toBe('failed')
    show(w, leases, 2)
    expect((await w.round())?.guard).toMatch(/^overridden by root/)
  })

  it('tags that became unreadable do not count as absent: the sweep stops until they are readable again', async () => {
    // Five of fifteen exceeds the limits, so none is deleted. An open orphan finding makes every sweep list.
    const { w } = await begin({ mode: 'delete' })
    w.engine.context.orphanShareExempt = 1
    // Orphans beside the live boxes: only the listing can show whether they have tags.
    const leftovers: ListedResource[] = []
    for (let i = 0; i < 5; i++) leftovers.push((await w.orphan()).box)
    await w.round()
    await w.round()
    const before = (await w.open()).filter((row) => row.code === 'orphan').map((row) => row.complete_sightings)
    expect(before).toEqual([2, 2, 2, 2, 2])
    for (const box of leftovers.slice(0, 4)) w.provider.boxes.set(box.resource.nativeId, { ...box, labels: null })
    expect((await w.round())?.guard).toMatch(/^tripped: the tags of 4 of 15 resources/)
    // The readable orphan's quarantine does not advance, and no other finding is resolved.
    expect((await w.open()).filter((row) => row.code === 'orphan').map((row) => row.complete_sightings)).toEqual(before)
    for (const box of leftovers) w.provider.boxes.set(box.resource.nativeId, box)
    expect((await w.round())?.guard).toBe('passed')
    expect((await w.open()).filter((row) => row.code === 'orphan').map((row) => row.complete_sightings)).toEqual([3, 3, 3, 3, 3])
  })

  it('resources that never had readable tags do not stop sweeps forever', async () => {
    const { w } = await begin()
    const { box } = await w.orphan()
    await w.round()
    for (let i = 0; i < 3; i++)
      w.provider.boxes.set(`strange-${i}`, {
        ...box,
        labels: null,
        tags: { ref: null, installation: null, attempt: null, mac: null },
        fixedAttemptToken: null,
        resource: { ...box.resource, nativeId: `strange-${i}`, immutableId: `strange#${i}` },
      })
    await letSee(w)
    w.provider.boxes.set('strange-3', {
      ...(w.provider.boxes.get('strange-2') as ListedResource),
      resource: { ...box.resource, nativeId: 'strange-3', immutableId: 'strange#3' },
    })
    expect((await w.round())?.guard).toBe('passed')
  })
  /** Three of eleven are new and unreadable. That is over a fifth, so an operator overrides the check once. */
  const letSee = async (w: Rounds): Promise<void> => {
    expect((await w.round())?.guard).toMatch(/^tripped/)
    await overrideInventoryCheck(w.engine.context, root, { backend: 'local', reason: 'they belong to another tool' })
    expect((await w.round())?.guard).toMatch(/^overridden/)
  }
})
