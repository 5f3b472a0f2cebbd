import { expect, it } from 'vitest'
import { addFreeze, addHold, listFindings, listSweeps } from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { releaseLease, createLease } from '../../../src/engine/leases/index.ts'
import type { ListedResource } from '../../../src/providers/contract.ts'
import { insertProject } from '../../../src/store/projects.ts'
import { ann, leaseOn, leaseWhen, root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { gate } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'
import { long, t0, type SweepWorld } from '../../support/sweep-world.ts'
import { until } from '../../support/until.ts'
import { actor } from '../admin/support.ts'
import { explaining, facts } from './support.ts'

const never = new AbortController().signal

eachStore('explain', (open) => {
  const { world, ask, refused } = explaining(open)
  const attemptOf = (w: SweepWorld, ref: string) =>
    w.store.read(({ db }) =>
      db
        .selectFrom('attempts')
        .selectAll()
        .where('ref', '=', ref as never)
        .executeTakeFirstOrThrow(),
    )
  const removalOf = (w: SweepWorld, ref: string) =>
    w.store.read(({ db }) =>
      db
        .selectFrom('removals')
        .selectAll()
        .where('ref', '=', ref as never)
        .executeTakeFirstOrThrow(),
    )

  it('a live box is tracked under any of its names, until its expiry unless it is renewed', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, { slug: 'calm-otter', ttlSeconds: 3600, idleTimeoutSeconds: 600 })
    const attempt = await attemptOf(w, lease.ref)
    const keys = [
      lease.id,
      lease.slug,
      lease.ref,
      lease.instanceID,
      attempt.id,
      `process/${lease.location}/${lease.cloudID}`,
      lease.cloudID ?? '',
    ]
    for (const key of keys) {
      const view = await ask(w, key)
      expect(view, key).toMatchObject({ verdict: 'tracked', reason: 'tracked.bound', project: 'default' })
      expect(view.heldBack, key).toEqual([{ what: expect.stringContaining(`${lease.id} of ann`), until: lease.expiresAt }])
      expect(view.change).toBe(`renew the lease: leasehold heartbeat ${lease.id}; delete the box now: leasehold stop ${lease.id}`)
      expect(view.forecast.ends[0]).toMatchObject({ earliest: lease.expiresAt, renewableUntil: new Date(t0 + 3_600_000).toISOString() })
    }
    expect(facts(await ask(w, lease.id))).toContain('idle timeout is 10m')
  })

  it('a lease at its maximum lifetime says that no heartbeat can extend it', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, { ttlSeconds: 600, idleTimeoutSeconds: 600 })
    expect((await ask(w, lease.id)).forecast.summary[0]).toContain('cannot extend')
  })

  it('a box being created is in flight until its attempt is stuck', async () => {
    const w = await world({ live: true })
    const hung = gate()
    w.provider.onCreate = async () => {
      await hung.promise
      return undefined
    }
    const { lease } = await createLease(w.engine.context, ann, long)
    await until(() => w.provider.count('create') === 1, 'the create is called')
    const view = await ask(w, lease.id)
    expect(view).toMatchObject({
      verdict: 'inFlight',
      reason: 'inFlight.pending',
      heldBack: [{ what: expect.stringContaining('attempt 1'), until: new Date(t0 + 120_000).toISOString() }],
    })
    await w.advance(130)
    expect(await ask(w, lease.id)).toMatchObject({ reason: 'inFlight.stuck', heldBack: [{ until: null }] })
    expect(await ask(w, (await attemptOf(w, lease.ref)).id)).toMatchObject({ type: 'attempt', verdict: 'inFlight' })
    hung.open()
    await leaseWhen(w.engine, lease.id, (one) => one.state === 'active')
    expect(await ask(w, lease.id)).toMatchObject({ verdict: 'tracked' })
  })

  it('a box that is released during its create will be deleted even if the create succeeds', async () => {
    const w = await world({ live: true })
    const hung = gate()
    w.provider.onCreate = () => hung.promise
    const { lease } = await createLease(w.engine.context, ann, long)
    await until(() => w.provider.count('create') === 1, 'the create is called')
    const first = async () => (await ask(w, lease.id)).forecast.ends[0].condition
    expect(await first()).toBe('create-fails')
    await releaseLease(w.engine.context, ann, lease.id, {})
    expect(await first()).toBe('if-found')
    hung.open()
  })

  it('an ended lease is gone, by its id and by its slug', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, { ...long, slug: 'calm-otter' })
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    const view = await ask(w, lease.id)
    expect(view).toMatchObject({ verdict: 'gone', heldBack: [] })
    expect(facts(view)).toMatch(/intent to delete .*\n.*confirmed deletion/)
    expect(await ask(w, (await removalOf(w, lease.ref)).id)).toMatchObject({ type: 'removal', verdict: 'gone' })
    expect(await ask(w, lease.cloudID ?? '')).toMatchObject({ type: 'resource', verdict: 'gone' })
    expect(await ask(w, 'calm-otter')).toMatchObject({ type: 'lease', subject: expect.stringContaining(lease.id), verdict: 'gone' })
    await refused(w, 'calm-otters')
  })

  it("a slug resolves to the live lease, otherwise the newest, and never to another project's", async () => {
    const w = await world()
    const first = await leaseOn(w.engine, { ...long, slug: 'calm-otter' })
    await releaseLease(w.engine.context, ann, first.id, {})
    await w.advance(1)
    const second = await leaseOn(w.engine, { ...long, slug: 'calm-otter', keep: true })
    expect(await ask(w, 'calm-otter')).toMatchObject({ verdict: 'tracked', subject: expect.stringContaining(second.id) })
    await releaseLease(w.engine.context, ann, second.id, {})
    // A retained lease is not live, but is the one that users most want to inspect.
    expect(await ask(w, 'calm-otter')).toMatchObject({
      verdict: 'held',
      reason: 'held.retained',
      subject: expect.stringContaining(second.id),
    })
    await w.store.write((tx) => insertProject(tx, 'other'))
    await refused(w, 'calm-otter', actor('operator', 'other'))
    await w.store.write((tx) => insertProject(tx, 'calm-otter'))
    expect(await ask(w, 'calm-otter')).toMatchObject({ type: 'project' })
  })

  it('reports a deleted machine with its proof, then each remaining member with its own verdict', async () => {
    const w = await world()
    Object.assign(w.provider, { kinds: ['box', 'disk'] })
    const lease = await leaseOn(w.engine, { ...long, slug: 'calm-otter' })
    const box = w.provider.boxes.get(lease.cloudID ?? '') as ListedResource
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    const resource = { ...box.resource, kind: 'disk', nativeId: 'disk-1', immutableId: 'disk-1#1' }
    w.provider.boxes.set('disk-1', { ...box, resource, name: 'its disk' })
    w.provider.onList = () =>
      ['box', 'disk'].flatMap((kind) => [
        {
          type: 'page' as const,
          location: 'here',
          kind,
          resources: [...w.provider.boxes.values()].filter((one) => one.resource.kind === kind),
        },
        { type: 'coverage' as const, coverage: { location: 'here', kind, state: { kind: 'complete' as const }, pages: 1 } },
      ])
    await w.sweep()
    for (const key of [`process/here/${lease.cloudID}`, lease.id, 'calm-otter', lease.instanceID, lease.ref]) {
      const view = await ask(w, key)
      expect(view, key).toMatchObject({ verdict: 'gone', reason: null })
      expect(view.tree.fact, key).toContain(`box ${lease.cloudID}: not in the list.`)
      expect(view.tree.fact, key).toContain('remains: process/here/disk-1 (orphan)')
      expect(facts(view), key).toContain('orphan (orphan.owner-ended)')
      expect(facts(view), key).toContain(`Verified deletion of ${lease.cloudID}: not in the list`)
      expect(view.heldBack[0]?.what, key).toMatch(/^leftover.*"report"/)
      expect(view.change, key).toContain('explain process/here/disk-1')
    }
    expect(await ask(w, 'process/here/disk-1')).toMatchObject({ verdict: 'orphan', reason: 'orphan.owner-ended' })
    // Control: if the machine itself reappears, it is not reported as gone.
    w.provider.boxes.set(box.resource.nativeId, box)
    await w.sweep()
    expect(await ask(w, lease.id)).toMatchObject({ verdict: 'orphan' })
  })

  it('a retained box is reported as held by its release', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, { ...long, keep: true })
    await releaseLease(w.engine.context, ann, lease.id, {})
    const view = await ask(w, lease.id)
    expect(view).toMatchObject({ verdict: 'held', reason: 'held.retained' })
    expect(view.change).toContain(`leasehold stop ${lease.id}`)
  })

  it('a failing removal shows its error and its next retry', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, long)
    w.provider.onRemove = () => ({ kind: 'denied', permission: 'boxes.delete' })
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'failed')
    const retryAt = new Date(t0 + 300_000).toISOString()
    for (const key of [lease.id, (await removalOf(w, lease.ref)).id]) {
      const view = await ask(w, key)
      expect(view).toMatchObject({
        verdict: 'inFlight',
        reason: 'inFlight.removal-open',
        forecast: { ends: [{ earliest: retryAt }, { by: 'backstop' }] },
      })
      expect(view.heldBack).toEqual([{ what: expect.stringContaining('boxes.delete'), until: retryAt }])
    }
  })

  it('holds and freezes are shown with author, reason and end time', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, long)
    const context = w.engine.context
    const hold = await addHold(context, root, { targetType: 'lease', targetID: lease.id, reason: 'looking into it', durationSeconds: 3600 })
    await addFreeze(context, root, { reason: 'an outage' })
    await releaseLease(context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'held')
    const view = await ask(w, lease.id)
    expect(view.verdict).toBe('held')
    expect(view.heldBack).toEqual([
      { what: mentions('freeze', 'all scopes', 'an outage'), until: null, kind: 'freeze' },
      { what: mentions(hold.id, lease.id, 'looking into it'), until: hold.until, kind: 'hold', holdID: hold.id },
    ])
    expect(await ask(w, hold.id)).toMatchObject({
      type: 'hold',
      verdict: 'held',
      forecast: { summary: [expect.stringContaining(hold.until)] },
      change: `allow deletion: leasehold hold remove ${hold.id}`,
    })
    await w.advance(4000)
    expect(await ask(w, hold.id)).toMatchObject({ verdict: 'ended' })
  })

  it('a backend leads with a location that cannot be listed, until it can', async () => {
    const w = await world()
    await leaseOn(w.engine, long)
    const list = w.provider.list.bind(w.provider)
    w.provider.list = async function* () {
      yield { type: 'coverage', coverage: { location: 'here', kind: 'box', pages: 0, state: { kind: 'partial', why: 'HTTP 503' } } }
    }
    await w.sweep()
    expect(await ask(w, 'default/local')).toMatchObject({
      why: expect.stringMatching(/^The latest listing was incomplete/),
      heldBack: [{ what: 'here could not be listed: HTTP 503' }],
      change: expect.stringContaining('leasehold doctor'),
    })
    w.provider.list = list
    await w.sweep()
    expect(await ask(w, 'default/local')).toMatchObject({ why: expect.stringMatching(/^A backend of/), heldBack: [] })
  })

  it('sweeps, events and backends have explanations of their own', async () => {
    const w = await world()
    await leaseOn(w.engine, long)
    const { id } = await w.sweep()
    const sweep = await ask(w, id ?? '')
    expect(sweep).toMatchObject({ type: 'sweep', verdict: 'clean' })
    expect(facts(sweep)).toContain('here, box: complete, 1 resource, 1 page')
    for (const key of ['default/local', 'local']) {
      const backend = await ask(w, key)
      expect(backend).toMatchObject({ type: 'backend', change: expect.stringMatching(/next sweep.* at \d/) })
      expect(facts(backend)).toContain('mode is report (test)')
    }
    const event = await w.store.read(({ db }) =>
      db.selectFrom('events').selectAll().where('code', '=', 'lease.created').executeTakeFirstOrThrow(),
    )
    expect(await ask(w, event.id)).toMatchObject({ type: 'event', subject: `event ${event.id}` })
  })

  it("another project's objects and nonexistent ones are not found", async () => {
    const w = await world()
    await w.store.write((tx) => insertProject(tx, 'other'))
    const { lease, key } = await w.orphan()
    const { id } = await w.sweep()
    const hold = await addHold(w.engine.context, root, { targetType: 'lease', targetID: lease.id, reason: 'r' })
    const stranger = actor('admin', 'other')
    const mine = actor('user', 'default')
    const [finding] = await listFindings(w.engine.context, root, { limit: 1 })
    const [sweep] = await listSweeps(w.engine.context, root, { limit: 1 })
    expect(sweep?.id).toBe(id)
    for (const name of [
      lease.id,
      lease.ref,
      lease.instanceID,
      lease.cloudID ?? '',
      key,
      id ?? '',
      hold.id,
      finding?.id ?? '',
      'default/local',
    ]) {
      await refused(w, name, stranger)
      expect(await ask(w, name, mine), name).toMatchObject({ project: 'default' })
    }
    for (const name of [
      'lh_000000000000',
      'in_0190f3c2a1b47d4c8e5f60718293a4b5',
      'fd_0190f3c2a1b47d4c8e5f60718293a4b5',
      'nothing',
      'a/b',
      'a/b/c',
      'pl_00',
      '%',
      "'",
    ])
      await refused(w, name)
  })

  it('a native id shared by two resources is ambiguous', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, long)
    const other = await leaseOn(w.engine, long)
    const attempt = await attemptOf(w, other.ref)
    await w.store.write((tx) =>
      tx.db.updateTable('attempts').set({ native_id: lease.cloudID, location: 'there' }).where('id', '=', attempt.id).execute(),
    )
    await expect(explainKey(w.engine.context, root, lease.cloudID ?? '', never)).rejects.toMatchObject({
      code: 'not_found',
      message: expect.stringMatching(/process\/here\/\S+ and process\/there\//),
    })
    expect(await ask(w, `process/here/${lease.cloudID}`)).toMatchObject({
      subject: `resource process/here/${lease.cloudID}`,
      verdict: 'tracked',
    })
  })

  it('a resource whose record was deleted manually is unknown until a sweep classifies it', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, long)
    await w.store.write(async (tx) => {
      await tx.db.deleteFrom('leases').execute()
      await tx.db.deleteFrom('instances').execute()
    })
    for (const key of [lease.ref, lease.instanceID, lease.cloudID ?? ''])
      expect(await ask(w, key), key).toMatchObject({ verdict: 'unknown', change: expect.stringContaining('leasehold sweep') })
    await w.sweep()
    for (const key of [lease.ref, lease.instanceID, lease.cloudID ?? ''])
      expect(await ask(w, key), key).toMatchObject({ verdict: 'orphan', reason: 'orphan.owner-gone' })
  })
})
