/**
 * A not-found soon after the making is no absence: it is waited for, and nothing has failed (decisions, Defaults; I5). What a call of this removal is on record to
 * have ended, or to be ending, is gone by that however young it is.
 */
import { absenceCountsFrom, notVisibleYetText } from '../../model/absence.ts'
import type { BoundMember } from '../../model/removal/group.ts'
import { wholeKey } from '../../model/removal/member-key.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'
import { identityOf } from '../../store/attempts.ts'
import { answeredMembers } from '../../store/audit.ts'
import { stillLocked, unlocked } from '../../store/due.ts'
import type { Store, Tx } from '../../store/store.ts'
import type { RowLock } from '../pipeline.ts'
import { readMember } from './calls.ts'
import { judge, type Judged } from './judge.ts'
import type { RemovalWork } from './load.ts'
import { boundMembers, isRecordedCascade, isRecordedMachine, machineVanished, orderOf } from './row.ts'
import type { RemovalTools } from './tools.ts'
import { consistencyWindowEnd } from '../consistency-window.ts'

/** Looked at again so soon, in case that it shows before. */
const againMs = 15_000

/** Until when a not-found proves nothing for this removal; null once it counts. */
export const tooYoungUntil = (
  store: Store,
  { attempt, removal }: RemovalWork,
  provider: Pick<Provider, 'visibilitySeconds'>,
): Promise<number | null> => {
  const made = { deadlineAt: attempt.deadline_at, knownAt: attempt.native_id === null ? null : removal.opened_at }
  const countsFrom = absenceCountsFrom(made, provider.visibilitySeconds)
  // A direct cleanup orders the removal after one not-found. The second must come a visibility window later.
  const confirms = removal.identity === null && orderOf(removal)?.direct !== undefined
  const confirmedFrom = confirms ? removal.opened_at + provider.visibilitySeconds * 1000 : 0
  return consistencyWindowEnd(store, Math.max(countsFrom, confirmedFrom), removal.opened_at)
}

/** The native ids of the members that the answered calls delete by cascade, directly or through another member. */
const takenAlong = (members: readonly BoundMember[], answered: ReadonlySet<string>): Set<string> => {
  const ids = new Set(members.filter((one) => answered.has(wholeKey(one))).flatMap((one) => one.takesAlong ?? []))
  for (const id of ids) for (const next of members.find((one) => one.nativeId === id)?.takesAlong ?? []) ids.add(next)
  return ids
}

/** Reads a member afresh. A not-found counts as absence only in the verified account, and once the resource is old enough to be visible. */
export const readJudged = async (
  tools: Pick<RemovalTools, 'context' | 'reach' | 'installation'>,
  work: RemovalWork,
  provider: Provider,
  identity: ResourceIdentity,
  signal: AbortSignal,
): Promise<Judged> => {
  const { store, keyring } = tools.context
  const until = await tooYoungUntil(store, work, provider)
  const judged = judge(work, identity, await readMember(keyring, work, provider, identity, signal), tools.installation)
  if (judged.kind !== 'absent') return judged
  const elsewhere = await tools.reach(work, provider, signal, 'now')
  if (elsewhere !== null) return { kind: 'failed', error: elsewhere.why, contradiction: false }
  const endsWithMachine = isRecordedMachine(work.attempt, identity) || isRecordedCascade(work.attempt, identity)
  const isConfirmed = judged.terminated !== undefined || (endsWithMachine && machineVanished(work.removal))
  if (until === null || isConfirmed) return judged
  const answered = await store.read((session) => answeredMembers(session, work.removal.id))
  if (answered.has(wholeKey(identity)) || takenAlong(boundMembers(work.removal), answered).has(identity.nativeId)) return judged
  // A member that is deleted with its machine is gone if someone else has terminated that.
  const machine = isRecordedCascade(work.attempt, identity) ? identityOf(work.attempt) : null
  const read = machine && (await readMember(keyring, work, provider, machine, signal))
  return read?.kind === 'absent' && read.terminated !== undefined ? judged : { kind: 'unseen', until }
}

export const applyUnseen = async (tx: Tx, lock: RowLock, { removal }: RemovalWork, until: number): Promise<void> => {
  if ((await stillLocked(tx, 'removals', [lock])).size === 0) return
  await tx.db
    .updateTable('removals')
    .set({ ...unlocked(Math.max(tx.now, Math.min(until, tx.now + againMs))), error: notVisibleYetText(until), held_by: null })
    .where('id', '=', removal.id)
    .execute()
}
