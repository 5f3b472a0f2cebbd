/** A group is bound as a whole and deleted member by member. Any difference from the binding stops the removal. */
import { afterEach, expect, it } from 'vitest'
import { acknowledgeAbsence, getRemoval, readAudit } from '../../../src/engine/admin/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import type { Actor } from '../../../src/engine/actor.ts'
import type { ReadOutcome, RemoveOutcome } from '../../../src/providers/contract.ts'
import { ann, root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { gate } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'
import { until } from '../../support/until.ts'
import { graceSeconds, openCases, type Case } from '../cases/support.ts'
import {
  acknowledge,
  afterMachine,
  approver,
  chain,
  findings,
  groupOn,
  isStopped,
  order,
  progress,
  release,
  removalOf,
  removals,
  removalWhen,
  vanish,
} from './support.ts'

const reason = 'replaced by hand on Monday'

eachStore('a removal of a group', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const world = async (config: Record<string, unknown> = {}, options = {}): Promise<Case> =>
    cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop', ...config }, ...options })
  const gone = (one: Case): Promise<unknown> => removalWhen(one, 'the group is proved gone', (row) => row.state === 'gone')

  it('binds all members before the first call, and deletes in dependency order, each time after a fresh read of every survivor', async () => {
    const one = await world({}, { live: true })
    const { lease, ids } = await groupOn(one)
    const reading = gate()
    one.hooks.read = async (_, real) => {
      await reading.promise
      return real()
    }
    await release(one, lease)
    await until(() => one.count('read') > 0, 'it is read')
    // Only reserved: no identity, no progress and no call.
    expect(await removalOf(one)).toMatchObject({ version: 2, state: 'preparing', identity: null, baseline: null, progress: '[]' })
    const atCalls: { identity: unknown[]; progress: string[]; left: string[] }[] = []
    one.hooks.remove = async (_, real) => {
      const row = await removalOf(one)
      const reads = one.calls.slice(one.calls.findLastIndex((call) => call.op === 'remove' && call !== one.calls.at(-1)) + 1)
      atCalls.push({
        identity: (JSON.parse(row.identity ?? '[]') as { nativeId: string }[]).map((member) => member.nativeId),
        progress: progress(row),
        left: [...new Set(reads.filter((call) => call.op === 'read').map((call) => call.id))].toSorted(),
      })
      return real()
    }
    reading.open()
    await gone(one)
    const all = order.map((kind) => ids[kind])
    expect(one.calls.filter((call) => call.op === 'remove').map((call) => call.id)).toEqual(all)
    expect(atCalls.map((at) => at.identity)).toEqual([all, all, all, all])
    expect(atCalls.map((at) => at.progress)).toEqual([[], all.slice(0, 1), all.slice(0, 2), all.slice(0, 3)])
    for (const [i, at] of atCalls.entries()) expect(at.left).toEqual(expect.arrayContaining(all.slice(i)))
    expect(await chain(one)).toEqual(all.flatMap((id) => [`intent ${id}`, 'outcome gone', `proof ${id}`]))
    expect(one.running()).toEqual([])
    const receipt = await readReceipt(one.engine.context, root, lease.id)
    expect(receipt.removals).toMatchObject([{ verdict: 'deleted', state: 'gone' }])
    expect(receipt.removals[0]?.open.filter((point) => !point.endsWith('hash chain'))).toEqual([])
    expect(receipt.removals[0]?.resources.map((resource) => resource.nativeID)).toEqual(all)
  })

  it('takes precedence over later orders while it is open', async () => {
    const one = await world()
    const { lease } = await groupOn(one)
    one.hooks.remove = async () => ({ kind: 'denied', permission: 'all' })
    await release(one, lease)
    const first = await removalWhen(one, 'it failed', (row) => row.failures === 1)
    await one.deregister(lease)
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    expect((await removals(one)).map((row) => row.id)).toEqual([first.id])
  })

  it('under stop, a NIC deleted manually after the machine raises one finding that names it, and an acknowledgement finishes the removal', async () => {
    const one = await world()
    const ids = await afterMachine(one, ({ nic }) => vanish(one, nic))
    const stopped = await removalWhen(one, 'it stops', isStopped)
    expect(stopped).toMatchObject({ state: 'removing', due_at: null, retry_at: null })
    expect(progress(stopped)).toEqual([ids.machine])
    expect(stopped.error).toContain(`nic ${ids.nic} of the group is gone`)
    await one.advanceInSteps(4, 86_400)
    expect(one.running().toSorted()).toEqual([ids.disk, ids.ip].toSorted())
    expect(await findings(one)).toEqual(['unexplained-absence'])
    expect(one.count('remove')).toBe(1)

    const { id } = stopped
    const { context } = one.engine
    const shown = await getRemoval(context, root, id)
    expect(shown).toMatchObject({ stuck: true, missing: [`nic ${ids.nic}`] })
    expect(shown.members.map((member) => member.state)).toEqual(['gone', 'missing', 'left', 'left'])
    expect(shown.nextStep).toContain(`leasehold admin removals acknowledge ${id}`)
    const say = (actor: Actor, fingerprint: string, said = reason) => acknowledgeAbsence(context, actor, id, { fingerprint, reason: said })
    await expect(say(ann, shown.fingerprint)).rejects.toMatchObject({ code: 'forbidden' })
    await expect(say({ ...ann, role: 'operator' }, shown.fingerprint)).rejects.toMatchObject({ code: 'forbidden' })
    await expect(say(approver, '0'.repeat(64))).rejects.toMatchObject({ code: 'removal_changed', status: 409 })
    await expect(say(approver, 'abc')).rejects.toMatchObject({ code: 'bad_request' })
    await expect(say(approver, shown.fingerprint, '  ')).rejects.toMatchObject({ code: 'bad_request' })
    await say(approver, shown.fingerprint.slice(0, 12))
    await gone(one)
    await expect(say(approver, shown.fingerprint)).rejects.toMatchObject({ code: 'removal_not_stopped' })
    expect(await findings(one)).toEqual([])
    expect(one.running()).toEqual([])
    expect(progress(await removalOf(one))).toEqual(order.map((kind) => ids[kind]))
    expect(one.count('remove', ids.nic)).toBe(0)
    const records = await readAudit(context, root, { limit: 50 })
    expect(records.find((record) => record.kind === 'operator')).toMatchObject({
      actor: 'pat',
      removalID: id,
      body: { action: 'acknowledge-absence', fingerprint: shown.fingerprint, reason, missing: [{ kind: 'nic', immutableId: ids.nic }] },
    })
    const proof = records.find((record) => record.kind === 'proof' && JSON.stringify(record.body).includes(ids.nic))
    expect(JSON.stringify(proof?.body)).toContain(`acknowledged by pat: ${reason}`)
  })

  it('an acknowledgement covers only what was shown: a member that goes missing later stops it again', async () => {
    const one = await world()
    const ids = await afterMachine(one, ({ nic }) => vanish(one, nic))
    await removalWhen(one, 'it stops', isStopped)
    const { fingerprint } = await getRemoval(one.engine.context, root, (await removalOf(one)).id)
    vanish(one, ids.disk)
    await acknowledgeAbsence(one.engine.context, approver, (await removalOf(one)).id, { fingerprint, reason })
    const again = await removalWhen(one, 'it stops again', isStopped)
    expect(again.error).toContain(`disk ${ids.disk} of the group is gone`)
    expect(progress(again)).toEqual([ids.machine, ids.nic])
    expect(one.running()).toEqual([ids.ip])
    const now = await getRemoval(one.engine.context, root, again.id)
    expect(now.fingerprint).not.toBe(fingerprint)
    await expect(acknowledgeAbsence(one.engine.context, approver, again.id, { fingerprint, reason })).rejects.toMatchObject({
      code: 'removal_changed',
    })
    await acknowledge(one, reason)
    await gone(one)
  })

  it('a changed ownership tag on a later member stops it before the next call, and it resumes when that is restored', async () => {
    const one = await world()
    let tags: Record<string, string> = {}
    const ids = await afterMachine(one, ({ disk }) => {
      tags = one.cloud.get(disk)?.tags ?? {}
      one.cloud.setTags(disk, { ...tags, leasehold_attempt: 'other' })
    })
    const failed = await removalWhen(one, 'it fails', (row) => row.failures === 1)
    expect(failed.error).toContain('attempt tag no longer matches')
    expect(await one.told()).toEqual([`contradiction ${ids.disk}`])
    expect(one.count('remove')).toBe(1)
    one.cloud.setTags(ids.disk, tags)
    await one.advance(300)
    await gone(one)
    expect(await findings(one)).toEqual([])
  })

  it('an attachment added or removed between its members stops it, but a stale one to a deleted member does not', async () => {
    const one = await world()
    const theirs = one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'theirs', tags: {} }]).resources[0]?.id ?? ''
    const ids = await afterMachine(one, ({ nic }) => one.cloud.attach({ member: nic, target: theirs, onEnd: 'keep' }))
    const kept = await removalWhen(one, 'it is kept', (row) => row.held_by !== null)
    expect(kept.held_by).toContain(`nic ${ids.nic}: it is attached to ${theirs}`)
    expect(one.count('remove')).toBe(1)
    // Control: an attachment to the already deleted machine does not stop it.
    one.cloud.database.run('delete from attachments where target = ?', Number.parseInt(theirs.slice(2), 16))
    one.hooks.read = async (resource, real) => {
      const read = await real()
      if (read.kind !== 'present' || resource.kind !== 'nic') return read
      return { ...read, found: { ...read.found, attachedTo: [ids.machine] } }
    }
    await one.advance(300)
    await gone(one)
  })

  it('a missing member is explained by a recorded response, even an acceptance, but never by an intent alone', async () => {
    const one = await world({ deleteSeconds: 600 })
    const { lease, ids } = await groupOn(one)
    await release(one, lease)
    await removalWhen(one, 'it is accepted', (row) => row.state === 'verifying' && row.lock_owner === null)
    await one.restart()
    await one.advance(300)
    expect(one.count('remove')).toBe(1)
    await one.advanceUntil(async () => (await removalOf(one)).state === 'gone', 'the group is gone')
    expect(one.calls.filter((call) => call.op === 'remove').map((call) => call.id)).toEqual(order.map((kind) => ids[kind]))
    expect(await findings(one)).toEqual([])
  })

  it('a lost response explains nothing, so the rest is not touched', async () => {
    const one = await world()
    const { lease, ids } = await groupOn(one)
    one.hooks.remove = async (_, real) => {
      await real()
      return { kind: 'unknown', error: 'socket closed' }
    }
    await release(one, lease)
    await removalWhen(one, 'the call fails', (row) => row.failures === 1)
    await one.advance(300)
    const stopped = await removalWhen(one, 'it stops', isStopped)
    expect(progress(stopped)).toEqual([])
    expect(await findings(one)).toEqual(['unexplained-absence'])
    expect(one.running().toSorted()).toEqual([ids.disk, ids.ip, ids.nic].toSorted())
    one.hooks.remove = undefined
    await acknowledge(one, reason)
    await gone(one)
  })

  it('an incomplete group is refused before binding, until an operator acknowledges the missing members', async () => {
    const one = await world()
    const { lease, ids } = await groupOn(one)
    vanish(one, ids.ip)
    await release(one, lease)
    const refused = await removalWhen(one, 'it is refused', isStopped)
    expect(refused).toMatchObject({ identity: null, started_at: null, error: mentions('incomplete', 'no ip') })
    expect(await findings(one)).toEqual(['removal-needs-person'])
    expect(one.count('remove')).toBe(0)
    await acknowledge(one, reason)
    await gone(one)
    expect(one.running()).toEqual([])
    expect(await findings(one)).toEqual([])
  })

  it('companions that are not visible yet after creation cause a retry, not a review', async () => {
    const one = await world({ visibilitySeconds: 60 })
    const { lease, ids } = await groupOn(one)
    one.cloud.database.run('update resources set created_at = created_at + 30000 where seq = ?', Number.parseInt(ids.disk.slice(2), 16))
    await release(one, lease)
    const failed = await removalWhen(one, 'it failed', (row) => row.failures === 1)
    expect(failed).toMatchObject({ stopped: null, error: expect.stringContaining('no disk') })
    expect(await findings(one)).toEqual([])
    await one.advance(300)
    await gone(one)
  })

  it('a new group with no visible member yet is neither bound, gone nor failed (I5)', async () => {
    const one = await world({ visibilitySeconds: 60 })
    const { lease, ids } = await groupOn(one)
    one.hooks.read = async () => ({ kind: 'absent', proof: 'HTTP 404', contradictions: [] })
    await release(one, lease)
    const waits = await removalWhen(one, 'it waits', (row) => row.error !== null && row.lock_owner === null)
    expect(waits).toMatchObject({ state: 'preparing', identity: null, failures: 0, stopped: null })
    expect(waits.error).toMatch(/^not found, .* until /)
    expect(one.running()).toEqual(expect.arrayContaining(Object.values(ids)))
    // Control: if it appears in time, it is deleted.
    one.hooks.read = undefined
    await one.advance(15)
    await gone(one)
    expect(one.running()).toEqual([])
  })

  it('a data disk on a released machine, or a cascade out of the group, is refused', async () => {
    const one = await world()
    const { lease, ids } = await groupOn(one)
    const theirs = one.cloud.launch([{ kind: 'disk', location: 'sim-a', name: 'data', tags: { team: 'x' } }]).resources[0]?.id ?? ''
    one.cloud.attach({ member: theirs, target: ids.machine, onEnd: 'delete' })
    await release(one, lease)
    await removalWhen(one, 'it is refused', (row) => row.held_by !== null)
    expect((await removalOf(one)).held_by).toContain(`${ids.machine}: deleting it would also delete ${theirs}`)
    expect(one.count('remove')).toBe(0)
    // Control: a disk that survives the machine's deletion is not at risk.
    one.cloud.attach({ member: theirs, target: ids.machine, onEnd: 'keep' })
    await release(one, lease)
    await gone(one)
    expect(one.running()).toEqual([theirs])
  })

  it('a cascade that the provider reported inside a released group explains the members deleted with the machine', async () => {
    const one = await world({ cascade: 'delete' })
    const { lease, ids } = await groupOn(one)
    await release(one, lease)
    await gone(one)
    expect(one.running()).toEqual([])
    expect(one.count('remove', ids.nic) + one.count('remove', ids.disk)).toBe(0)
    expect(await findings(one)).toEqual([])
  })

  it('finishes only when a fresh read of every member shows nothing left', async () => {
    const one = await world()
    const { lease, ids } = await groupOn(one)
    let lies = true
    let machine: ReadOutcome | undefined
    one.hooks.read = async (resource, real) => {
      const full = progress(await removalOf(one)).length === 4
      const read = await real()
      if (resource.nativeId !== ids.machine) return read
      machine ??= read
      return lies && full ? machine : read
    }
    await release(one, lease)
    const refused = await removalWhen(one, 'all are in the progress', (row) => progress(row).length === 4 && row.failures > 0)
    expect(refused.state).not.toBe('gone')
    await one.advanceInSteps(3, 60)
    expect((await removalOf(one)).state).not.toBe('gone')
    expect((await one.leaseView(lease.id)).cleanup.state).not.toBe('gone')
    lies = false
    await one.advance(300)
    await gone(one)
    expect(one.count('remove')).toBe(4)
  })

  it('a member that still seems in use by a deleted one is retried every 15 s, 13 times, each after a fresh read', async () => {
    const one = await world()
    const { lease, ids } = await groupOn(one)
    const blocked: RemoveOutcome = { kind: 'blocked', by: 'the machine that was deleted' }
    one.hooks.remove = async (resource, real) => (resource.nativeId === ids.nic ? blocked : real())
    await release(one, lease)
    await removalWhen(one, 'it is tried once', (row) => row.tries === 1)
    for (let i = 2; i <= 13; i++) {
      await one.advance(15)
      await removalWhen(one, `it is tried ${i} times`, (row) => row.tries === i)
    }
    expect(await removalOf(one)).toMatchObject({ failures: 0 })
    const reads = one.count('read', ids.disk)
    await one.advance(15)
    await removalWhen(one, 'it has failed', (row) => row.failures === 1)
    expect(one.count('remove', ids.nic)).toBe(14)
    expect(one.count('read', ids.disk)).toBeGreaterThan(reads)
    one.hooks.remove = undefined
    await one.advance(300)
    await gone(one)
  })

  it('a version 1 removal deletes a complete group, refuses three of four members, and finishes without a call if none exists', async () => {
    const first = { version: 1, identity: null, baseline: null, progress: '[]' } as const
    for (const left of ['all', 'three', 'none'] as const) {
      const one = await world()
      const { lease, ids } = await groupOn(one)
      one.hooks.read = async () => ({ kind: 'unknown', error: 'not yet' })
      await release(one, lease)
      await removalWhen(one, 'it failed', (row) => row.failures === 1)
      one.hooks.read = undefined
      await one.store.write((tx) =>
        tx.db
          .updateTable('removals')
          .set({ ...first, started_at: tx.now })
          .execute(),
      )
      // Three of four members are refused for any reason, even if the missing one is the machine.
      if (left === 'three') vanish(one, ids.machine)
      if (left === 'none') for (const kind of order) vanish(one, ids[kind])
      await one.advance(300)
      if (left === 'three') {
        const stopped = await removalWhen(one, 'it stops', isStopped)
        expect(stopped).toMatchObject({ version: 1, identity: null, progress: '[]' })
        expect(await findings(one)).toEqual(['unexplained-absence'])
        expect(one.count('remove')).toBe(0)
        await acknowledge(one, reason)
      }
      await gone(one)
      expect(one.running()).toEqual([])
      expect(one.count('remove')).toBe({ all: 4, three: 3, none: 0 }[left])
    }
  })
})
