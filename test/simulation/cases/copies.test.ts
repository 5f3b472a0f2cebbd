/** Copied, restored or rewound databases beside a cloud that has moved on, and signed tags that are copied, forged or missing. */
import { afterEach, expect, it } from 'vitest'
import { adoptInstallation, forkInstallation, readInstallationView, rotateKey } from '../../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { makeMac } from '../../../src/engine/identity/keyring.ts'
import { currentKey, listKeys } from '../../../src/store/keys.ts'
import type { LeaseView } from '../../../src/model/wire/index.ts'
import type { Store } from '../../../src/store/store.ts'
import { drain, eventually } from '../../support/drain.ts'
import { copyDatabase } from '../../support/copies.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, requestKey, type Case } from './support.ts'

type Box = LeaseView & { cloudID: string }

/** Deletes the lease from every table, as if an older backup had been restored. */
const forget = (store: Store, { ref, id, instanceID }: LeaseView): Promise<void> =>
  store.write(async ({ db }) => {
    await db
      .deleteFrom('removals')
      .where('ref', '=', ref as never)
      .execute()
    await db
      .deleteFrom('attempts')
      .where('ref', '=', ref as never)
      .execute()
    await db
      .deleteFrom('ledger')
      .where('ref', '=', ref as never)
      .execute()
    await db
      .deleteFrom('instances')
      .where('id', '=', instanceID as never)
      .execute()
    await db
      .deleteFrom('leases')
      .where('id', '=', id as never)
      .execute()
  })

const tagsOf = (one: Case, id: string): Record<string, string> => one.cloud.get(id)?.tags ?? {}
const sweepOut = async (one: Case): Promise<void> => {
  await one.sweep()
  await one.sweep(graceSeconds + 60)
  await one.sweep()
}
const reasons = async (one: Case): Promise<string[]> =>
  (await one.open()).map((row) => (JSON.parse(row.evidence) as { verdict?: { reason: string } }).verdict?.reason ?? row.code).toSorted()
const stopsOf = async (one: Case) => (await readInstallationView(one.engine.context, root)).stops
/** Restores the default flag, which reconfiguring the backend cleared. */
const makeDefault = (one: Case) =>
  one.store.write((tx) => tx.db.updateTable('backends').set({ is_default: 1 }).where('name', '=', 'local').execute())
const adopt = (one: Case) => adoptInstallation(one.engine.context, root, { reason: 'the other database is gone', original: 'stopped' })
const heldBy = async (one: Case, box: LeaseView) =>
  (
    await eventually(one.engine, 'the removal is held', async () => {
      const { cleanup } = await one.leaseView(box.id)
      return cleanup.state === 'held' ? cleanup : undefined
    })
  ).heldBy

eachStore('a ledger that is older than the cloud', (open, database) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('an unknown ref with a valid signed tag pauses all removals in that account, for leases and orphans alike', async () => {
    const one = await cases.open(await open())
    const [lost, ended, orphan] = [await one.lease(), await one.lease(), await one.orphan()] as [Box, Box, Box]
    await forget(one.store, lost)
    await sweepOut(one)
    expect(await stopsOf(one)).toMatchObject([{ code: 'rewound', scope: expect.stringContaining('simulated:') as string }])
    expect(await reasons(one)).toEqual(['contradiction.unknown-ref-of-ours', 'orphan.owner-ended', 'rewound'])
    await releaseLease(one.engine.context, ann, ended.id, {})
    expect(await heldBy(one, ended)).toMatch(/pause on deletions in simulated:/)
    expect((await one.events('installation.stopped')).map(({ event }) => event.level)).toEqual(['error'])
    expect(one.count('remove')).toBe(0)
    // All other work continues.
    const fresh = await one.lease()

    // After adoption, the resources that the database lost are recorded and kept, and no longer pause removals.
    await adopt(one)
    await one.gone(ended.cloudID)
    await sweepOut(one)
    await one.gone(orphan.cloudID)
    expect(one.running().toSorted()).toEqual([lost.cloudID, fresh.cloudID].toSorted())
    expect([await stopsOf(one), await reasons(one)]).toEqual([[], ['protected.newer-than-backup']])
  })

  it("control: an unknown ref without a signed tag is ignored, even with this installation's id", async () => {
    const one = await cases.open(await open())
    const orphan = await one.orphan()
    const installation = one.engine.context.installation.installation_id
    for (const tags of [
      { leasehold_ref: 'r00000000001' },
      { leasehold_ref: 'r00000000002', leasehold_installation: installation, leasehold_attempt: 'e'.repeat(32) },
    ])
      await one.launch(orphan, 'machine', { tags, token: null })
    await sweepOut(one)
    await one.gone(orphan.cloudID)
    expect([await stopsOf(one), await one.told()]).toEqual([[], []])
  })

  it('a forged signed tag, or a missing one where all should be signed, pauses nothing and is only reported', async () => {
    const one = await cases.open(await open())
    const orphan = await one.orphan()
    await one.advance(600)
    const key = await one.store.read(currentKey)
    const tags = {
      leasehold_ref: 'r00000000001',
      leasehold_installation: one.engine.context.installation.installation_id,
      leasehold_attempt: 'e'.repeat(32),
    }
    await one.launch(orphan, 'machine', {
      tags: { ...tags, leasehold_mac: `1-${key?.id ?? ''}-1-${'0'.repeat(40)}` },
      token: 'e'.repeat(32),
    })
    await one.launch(orphan, 'machine', {
      tags: { ...tags, leasehold_ref: 'r00000000002', leasehold_attempt: 'd'.repeat(32) },
      token: 'd'.repeat(32),
    })
    await sweepOut(one)
    await one.gone(orphan.cloudID)
    expect(await reasons(one)).toEqual(['contradiction.no-mac', 'contradiction.wrong-mac'])
    expect([await stopsOf(one), one.count('remove'), one.running().length]).toEqual([[], 1, 2])
  })

  it('if the backup lacks a newer key, the immutable attribute proves ownership', async () => {
    const one = await cases.open(await open())
    await one.lease()
    const view = await rotateKey(one.engine.context, root, { reason: 'a test' })
    const lost = await one.lease()
    // Both keys may have the same timestamp.
    const newest = view.keys.find((key) => key.retiredAt === null)
    expect(tagsOf(one, lost.cloudID)['leasehold_mac']).toContain(`1-${newest?.id}-`)
    await forget(one.store, lost)
    await one.store.write(async ({ db }) => {
      await db
        .deleteFrom('keys')
        .where('id', '=', newest?.id ?? '')
        .execute()
      await db.updateTable('keys').set({ retired_at: null }).execute()
    })
    await one.sweep()
    expect(await stopsOf(one)).toMatchObject([{ code: 'rewound' }])
  })

  it('a machine created after the newest recorded start pauses removals until a newer epoch begins', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    const { epoch } = await readInstallationView(one.engine.context, root)
    await one.store.write((tx) =>
      tx.db
        .updateTable('installation')
        .set({ epoch: epoch - 1 })
        .execute(),
    )
    await one.sweep()
    expect(await reasons(one)).toEqual(['contradiction.newer-epoch', 'rewound'])
    await releaseLease(one.engine.context, ann, lease.id, {})
    expect(await heldBy(one, lease)).toMatch(/pause on deletions/)
    expect(await adopt(one)).toMatchObject({ epoch: epoch + 1 })
    await one.gone(lease.cloudID)
    await one.sweep()
    expect([await stopsOf(one), await one.told()]).toEqual([[], []])
  })

  it("with two copies running, the old one pauses at the new one's first machine, and touches none", async () => {
    const db = await database()
    const before = await cases.open(await db.open())
    const shared = await before.lease()
    await before.stop()
    // PostgreSQL can copy only a database without connections.
    await before.store.close()
    const copy = await copyDatabase(db.target)
    const path = before.cloud.path
    const old = await cases.open(await db.open(), { path })
    const store = await copy.open()
    const moved = await cases.open(store, { path })
    for (const each of [old, moved]) await makeDefault(each)
    await adopt(moved)
    const theirs = await moved.lease()
    await old.advance(3_600)
    await sweepOut(old)
    await releaseLease(old.engine.context, ann, shared.id, {})
    expect(await heldBy(old, shared)).toMatch(/pause on deletions/)
    expect(old.count('remove')).toBe(0)
    expect(old.running().toSorted()).toEqual([shared.cloudID, theirs.cloudID].toSorted())
    // The new one also pauses if the old one creates something.
    const late = await old.lease()
    await moved.advance(7_200)
    await moved.sweep()
    expect(await stopsOf(moved)).toMatchObject([{ code: 'rewound' }])
    // A machine from after the adoption is not recorded, however many sweeps see it.
    await sweepOut(moved)
    expect(await reasons(moved)).toEqual(['contradiction.unknown-ref-of-ours', 'rewound'])
    await expect(moved.attemptOf(late)).rejects.toThrow('no result')
    // After one of them forks, both continue.
    await forkInstallation(old.engine.context, root, { reason: 'it was moved', when: 'stopped' })
    await old.restart()
    await sweepOut(old)
    expect([await stopsOf(old), await old.told(), old.count('remove')]).toEqual([[], [], 0])
    expect(old.isRunning(late.cloudID)).toBe(true)
    await moved.stop()
    await store.close()
    await copy.drop()
  })
})

eachStore('signed tags', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('a new resource is signed with the current key, and is deleted as an orphan even after key rotation', async () => {
    const one = await cases.open(await open())
    const orphan = await one.orphan()
    const attempt = await one.attemptOf(orphan)
    const key = await one.store.read(currentKey)
    const { epoch, installation } = await readInstallationView(one.engine.context, root)
    const claim = { installation, scope: attempt.scope, ref: orphan.ref, attempt: attempt.token, epoch }
    expect(tagsOf(one, orphan.cloudID)['leasehold_mac']).toBe(makeMac(key as NonNullable<typeof key>, claim))
    expect(attempt.mac_key).toBe(key?.id)
    await rotateKey(one.engine.context, root, { reason: 'somebody left' })
    expect((await one.store.read(listKeys)).filter((row) => row.retired_at === null)).toHaveLength(1)
    expect((await one.store.read(currentKey))?.id).not.toBe(key?.id)
    await sweepOut(one)
    await one.gone(orphan.cloudID)
  })

  it.each([
    ['altered', 'contradiction.wrong-mac', (mac: string) => mac.replace(/.$/, (last) => (last === '0' ? '1' : '0'))],
    ['from an unknown key', 'contradiction.wrong-mac', (mac: string) => mac.replace(/^1-[a-z0-9]{6}/, '1-zzzzzz')],
    ['of another epoch', 'contradiction.wrong-mac', (mac: string) => mac.replace(/^(1-[a-z0-9]{6})-\d+/, '$1-9')],
    ['malformed', 'contradiction.wrong-mac', () => 'x'],
    ['gone', 'contradiction.no-mac', () => null],
  ])('an orphan whose signed tag is %s is reported, and is deleted only once its own tag is restored', async (_, reason, change) => {
    const one = await cases.open(await open())
    const orphan = await one.orphan()
    const tags = tagsOf(one, orphan.cloudID)
    const { leasehold_mac: mac = '', ...others } = tags
    const changed = change(mac)
    one.cloud.setTags(orphan.cloudID, changed === null ? others : { ...others, leasehold_mac: changed })
    await sweepOut(one)
    await sweepOut(one)
    expect([one.isRunning(orphan.cloudID), await reasons(one)]).toEqual([true, [reason]])
    one.cloud.setTags(orphan.cloudID, tags)
    await sweepOut(one)
    await one.gone(orphan.cloudID)
  })

  it('a signed tag copied with all other tags does not prove ownership', async () => {
    const one = await cases.open(await open())
    const live = await one.lease()
    const orphan = await one.orphan()
    const copy = await one.launch(live, 'machine', { tags: tagsOf(one, live.cloudID), token: null })
    const swapped = await one.launch(live, 'machine', {
      tags: { ...tagsOf(one, live.cloudID), leasehold_mac: tagsOf(one, orphan.cloudID)['leasehold_mac'] ?? '' },
      token: null,
    })
    await sweepOut(one)
    await one.gone(orphan.cloudID)
    expect(one.running().toSorted()).toEqual([live.cloudID, copy.id, swapped.id].toSorted())
    expect(await reasons(one)).toEqual(['contradiction.tags-only', 'contradiction.wrong-mac'])
  })

  it('a released machine is read again, and is not deleted if its signed tag is not its own (I6)', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    const tags = tagsOf(one, lease.cloudID)
    one.cloud.setTags(lease.cloudID, { ...tags, leasehold_mac: 'x' })
    await releaseLease(one.engine.context, ann, lease.id, {})
    await drain(one.engine)
    expect((await one.leaseView(lease.id)).cleanup.state, 'the removal has failed').toBe('failed')
    expect((await one.leaseView(lease.id)).cleanup.error).toContain('leasehold_mac')
    expect([one.count('remove'), await one.told()]).toEqual([0, [`contradiction ${lease.cloudID}`]])
    one.cloud.setTags(lease.cloudID, tags)
    await one.advance(301)
    await one.gone(lease.cloudID)
  })

  it('a machine found after a crash is not adopted if its signed tag is forged', async () => {
    const one = await cases.open(await open())
    one.hooks.create = async (request, real) => {
      await real()
      const [id] = one.running()
      one.cloud.setTags(id ?? '', { ...tagsOf(one, id ?? ''), leasehold_mac: `1-zzzzzz-1-${'0'.repeat(40)}` })
      return { kind: 'uncertain', message: `the answer for ${request.name} was lost`, resource: null }
    }
    const { lease } = await createLease(one.engine.context, ann, { createAttemptID: requestKey() })
    await one.advanceUntil(async () => (await one.open()).some((row) => row.code === 'contradiction'), 'a person is told', 1)
    expect(await one.leaseView(lease.id)).toMatchObject({ state: 'provisioning', cloudID: null })
    expect([one.count('create'), one.count('remove')]).toEqual([1, 0])
  })

  it('a resource created before keys existed is classified as before', async () => {
    const one = await cases.open(await open())
    const orphan = await one.orphan()
    await one.store.write((tx) => tx.db.updateTable('attempts').set({ mac_key: null }).execute())
    const { leasehold_mac: _mac, ...others } = tagsOf(one, orphan.cloudID)
    one.cloud.setTags(orphan.cloudID, others)
    await sweepOut(one)
    await one.gone(orphan.cloudID)
  })
})
