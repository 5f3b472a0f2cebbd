/** Helpers for groups of four on the simulated cloud, and for the records of their removals. */
import { acknowledgeAbsence, getRemoval } from '../../../src/engine/admin/index.ts'
import type { Actor } from '../../../src/engine/actor.ts'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import type { LeaseView } from '../../../src/model/wire/index.ts'
import type { Kind } from '../../../src/providers/simulated/words.ts'
import type { RemovalRow } from '../../../src/store/removals.ts'
import { eventually } from '../../support/drain.ts'
import { ann, root } from '../../support/engine.ts'
import type { Case } from '../cases/support.ts'

export type Ids = Record<Kind, string>
export const approver: Actor = { name: 'pat', role: 'approver', project: null, onlyLease: null }
export const order = ['machine', 'nic', 'ip', 'disk'] as const

/** A lease with its whole group. */
export const groupOn = async (one: Case): Promise<{ lease: LeaseView & { cloudID: string }; ids: Ids }> => {
  const before = new Set(one.running())
  const lease = await one.lease()
  const made = one.cloud.all().filter((resource) => !before.has(resource.id))
  return { lease, ids: Object.fromEntries(made.map((resource) => [resource.kind, resource.id])) as Ids }
}

/** Creates many groups at once. */
export const groupsOn = async (one: Case, count: number): Promise<{ lease: LeaseView; ids: Ids }[]> => {
  const leases = await Promise.all(Array.from({ length: count }, () => one.lease()))
  const attempts = await one.store.read(({ db }) => db.selectFrom('attempts').select(['ref', 'token']).execute())
  const tokens = new Map(attempts.map((row): [string, string] => [row.ref, row.token]))
  const byToken = Map.groupBy(one.cloud.all(), (resource) => resource.clientToken)
  return leases.map((lease) => {
    const made = byToken.get(tokens.get(lease.ref ?? '') ?? '') ?? []
    return { lease, ids: Object.fromEntries(made.map((resource) => [resource.kind, resource.id])) as Ids }
  })
}

export const release = (one: Case, lease: LeaseView, remove = true): Promise<LeaseView> =>
  releaseLease(one.engine.context, ann, lease.id, { delete: remove })

/** Releases the lease as the leftover of an interrupted create. No coordinator runs until its removal has that cause. */
export const releaseAsInterrupted = async (one: Case, lease: LeaseView): Promise<void> => {
  await one.stop()
  await release(one, lease)
  await one.store.write((tx) => tx.db.updateTable('removals').set({ cause: 'create-interrupted' }).execute())
  await one.restart()
}

export const removals = (one: Pick<Case, 'store'>): Promise<RemovalRow[]> =>
  one.store.read(({ db }) => db.selectFrom('removals').selectAll().orderBy('opened_at').orderBy('id').execute())

export const removalOf = async (one: Pick<Case, 'store'>): Promise<RemovalRow> => {
  const rows = await removals(one)
  const [only] = rows
  if (!only || rows.length > 1) throw new Error(`there are ${rows.length} removals`)
  return only
}

export const progress = (row: RemovalRow): string[] => JSON.parse(row.progress) as string[]

/** Returns the first removal once it satisfies `holds`. The clock does not move. */
export const removalWhen = (one: Case, what: string, holds: (row: RemovalRow) => boolean): Promise<RemovalRow> =>
  eventually(one.engine, what, async () => {
    const row = (await removals(one))[0]
    return row && holds(row) ? row : undefined
  })

export const isStopped = (row: RemovalRow): boolean => row.stopped !== null && row.lock_owner === null

/** Every audit record of removals as `kind what`, oldest first. */
export const chain = async (one: Pick<Case, 'store'>): Promise<string[]> => {
  const rows = await one.store.read(({ db }) =>
    db.selectFrom('audit').selectAll().where('kind', '<>', 'operator').orderBy('at').orderBy('id').execute(),
  )
  return rows.map((row) => {
    const body = JSON.parse(row.body) as { identity?: { nativeId: string }; absent?: { nativeId: string }; kind?: string }
    return `${row.kind} ${(body.identity ?? body.absent)?.nativeId ?? body.kind ?? ''}`
  })
}

export const findings = async (one: Case): Promise<string[]> => (await one.open()).map((row) => row.code).toSorted()

/** Acknowledges the removal's missing members. */
export const acknowledge = async (one: Case, reason: string): Promise<void> => {
  const { id } = await removalOf(one)
  const { fingerprint } = await getRemoval(one.engine.context, root, id)
  await acknowledgeAbsence(one.engine.context, approver, id, { fingerprint, reason })
}

/** Deletes a member as a third party, bypassing the cloud's rules. @returns a function that restores it, without its attachments */
export const vanish = (one: Case, id: string): (() => void) => {
  const seq = Number.parseInt(id.split('-')[1] ?? '', 16)
  const { database } = one.cloud
  const [row = {}] = database.all<Record<string, string | number | null>>('select * from resources where seq = ?', seq)
  database.run('delete from attachments where member = ? or target = ?', seq, seq)
  database.run('delete from resources where seq = ?', seq)
  const columns = Object.keys(row)
  return () => {
    const marks = columns.map(() => '?').join(', ')
    database.run(`insert into resources (${columns.join(', ')}) values (${marks})`, ...columns.map((column) => row[column] ?? null))
  }
}

/** Releases a group and calls `then` right after its machine is deleted, before any other member is. */
export const afterMachine = async (one: Case, then: (ids: Ids) => void): Promise<Ids> => {
  const { lease, ids } = await groupOn(one)
  one.hooks.remove = async (resource, real) => {
    if (resource.kind !== 'machine') throw new Error('not before the test says so')
    const answer = await real()
    then(ids)
    one.hooks.remove = undefined
    return answer
  }
  await release(one, lease)
  await eventually(one.engine, 'the machine is deleted and `then` has returned', () => one.hooks.remove === undefined)
  return ids
}
