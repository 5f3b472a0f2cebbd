/** A declared release that has no stamp, or another controller's. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { recordLabels } from '../../../src/model/swarm/record-names.ts'
import { listAudit } from '../../../src/store/audit.ts'
import { ann, root } from '../../support/engine.ts'
import { filesOf, pruneController, pruneScratch, stopClock, writesOn, type Scratch } from '../../support/prune-world.ts'
import { eachStore } from '../../support/stores.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

let scratch: Scratch
beforeEach(() => void (scratch = pruneScratch()))
afterEach(() => scratch.remove())

/** Removes the stamp externally, from the newest revision or from all. */
const takeStamps = (fake: FakeSwarm, which: 'newest' | 'all'): void => {
  const revisions = fake.objects('config').filter(({ labels }) => labels[recordLabels.record] === 'revision')
  for (const { name } of which === 'all' ? revisions : revisions.slice(-1))
    fake.change('config', name, (spec) => void delete spec.Labels?.[recordLabels.owner])
}

eachStore('a declared release without a stamp', (open) => {
  const world = async () => {
    const store = await open()
    await stopClock(store)
    const fake = new FakeSwarm()
    const repository = scratch.repository('repo')
    repository.commit(filesOf('a'))
    scratch.appSet({ name: 'a' })
    const one = await pruneController(scratch, store, { swarms: { '': fake.engine } })
    await one.round()
    repository.commit(filesOf('a', 'app:2'))
    await one.later(180_000)
    const unclaimed = async () => (await one.prune.service.status()).leftovers.flatMap((each) => each.unclaimed)
    const claim = (fingerprint: string, actor = root, more: { release?: string; reason?: string } = {}) =>
      one.prune.controllers.claim(actor, { application: 'a', release: 'a', reason: 'written over by hand', ...more, fingerprint })
    return { store, fake, repository, one, unclaimed, claim }
  }

  it(
    'is reported, never rewritten while its content matches, and stamped by a claim of exactly what was shown',
    {
      timeout: 60_000,
    },
    async () => {
      const { store, fake, one, unclaimed, claim } = await world()
      expect(await unclaimed()).toEqual([])
      takeStamps(fake, 'newest')
      const before = fake.objects('config')
      const services = fake.objects('service')
      const calls = fake.calls.length
      await one.later(180_000)
      await one.later(180_000)
      const [shown, ...more] = await unclaimed()
      expect(more).toEqual([])
      expect(shown).toMatchObject({ release: 'a', application: 'a', controller: 'default', unstamped: [2] })
      expect(await one.shown('a')).toMatchObject({
        sync: 'synced',
        error: null,
        releases: [{ notes: expect.arrayContaining([expect.objectContaining({ code: 'declared-but-unclaimed' })]) as unknown }],
      })
      expect(writesOn(fake, calls)).toEqual([])
      // The controller's own lease is renewed, and no other record is touched.
      const records = (all: typeof before) => all.filter(({ name }) => !name.startsWith('leasehold.ctl.'))
      expect(records(fake.objects('config'))).toEqual(records(before))
      const fingerprint = shown?.fingerprint ?? ''

      await expect(claim(fingerprint, ann)).rejects.toMatchObject({ code: 'forbidden' })
      await expect(claim('0'.repeat(64))).rejects.toMatchObject({ code: 'records_changed' })
      await expect(claim(fingerprint, root, { reason: ' ' })).rejects.toMatchObject({ code: 'bad_request' })
      await expect(claim(fingerprint, root, { release: 'b' })).rejects.toMatchObject({
        code: 'bad_request',
        message: expect.stringMatching(/a does not declare release b/) as string,
      })
      expect(records(fake.objects('config'))).toEqual(records(before))

      expect(await claim(fingerprint)).toMatchObject({ swarm: '', clusterId: fake.clusterId, revisions: [2] })
      const stamped = fake.objects('config').findLast(({ labels }) => labels[recordLabels.record] === 'revision')
      expect(stamped?.labels[recordLabels.owner]).toBe('cd/default/a:release/a')
      expect(fake.objects('service')).toEqual(services)
      await one.later(180_000)
      expect(await unclaimed()).toEqual([])
      expect((await one.shown('a')).releases).toMatchObject([{ notes: [] }])
      const audit = await store.read((session) => listAudit(session, { project: null, removal: null, limit: 20 }))
      const said = audit.map(({ body }) => JSON.parse(body) as { action?: string }).filter(({ action }) => action === 'release-claim')
      expect(said).toEqual([
        expect.objectContaining({ application: 'a', release: 'a', revisions: [2], fingerprint, reason: 'written over by hand' }),
      ])
    },
  )

  it('cannot be claimed with the old fingerprint after another record lost its stamp', async () => {
    const { fake, one, unclaimed, claim } = await world()
    takeStamps(fake, 'newest')
    await one.later(180_000)
    const fingerprint = (await unclaimed())[0]?.fingerprint ?? ''
    takeStamps(fake, 'all')
    await expect(claim(fingerprint)).rejects.toMatchObject({ code: 'records_changed' })
    await one.later(180_000)
    const [shown] = await unclaimed()
    expect(shown?.unstamped).toEqual([1, 2])
    expect(await claim(shown?.fingerprint ?? '')).toMatchObject({ revisions: [1, 2] })
  })

  it('is stamped by a deploy of changed content, which leaves earlier revisions unchanged (negative twin)', async () => {
    const { fake, repository, one, unclaimed } = await world()
    takeStamps(fake, 'newest')
    repository.commit(filesOf('a', 'app:3'))
    await one.later(180_000)
    await one.later(180_000)
    const { revisions } = await one.prune.service.history('a')
    expect(revisions).toMatchObject([{ number: 3, current: true }, { number: 2 }, { number: 1 }])
    expect(await unclaimed()).toMatchObject([{ release: 'a', unstamped: [2] }])
  })
})

eachStore('a declared release of another controller', (open, database) => {
  it('is shown as unclaimed and never restamped, even with equal content, until an admin adopts it', { timeout: 90_000 }, async () => {
    const fake = new FakeSwarm()
    const [first, second] = [await open(), await (await database()).open()]
    for (const store of [first, second]) await stopClock(store)
    scratch.repository('repo').commit(filesOf('a'))
    scratch.appSet({ name: 'a' })
    const old = await pruneController(scratch, first, { swarms: { '': fake.engine }, controllerId: 'old' })
    await old.round()
    expect((await old.shown('a')).sync).toBe('synced')
    await old.prune.stop()
    const before = fake.calls.length
    const one = await pruneController(scratch, second, { swarms: { '': fake.engine } })
    await one.round()
    await one.later(180_000)
    const { leftovers } = await one.prune.service.status()
    expect(leftovers).toMatchObject([
      { left: [], unclaimed: [{ release: 'a', application: 'a', controller: 'old', unstamped: [], fingerprint: null }] },
    ])
    expect((await one.shown('a')).error).toContain('belongs to controller old')
    // It writes only its own registration.
    expect(writesOn(fake, before)).toEqual(['POST /configs/create'])
    one.clock.ms += 2000
    const moved = await one.prune.controllers.adopt(root, { from: 'old', swarm: '', reason: 'the id was changed' })
    expect(moved).toMatchObject({ moved: ['a'], left: [] })
    await one.later(180_000)
    await one.later(180_000)
    expect((await one.prune.service.status()).leftovers).toMatchObject([{ left: [], unclaimed: [] }])
    expect(await one.shown('a')).toMatchObject({ sync: 'synced', error: null })
  })
})
