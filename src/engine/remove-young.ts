/**
 * A not-found soon after the making is no absence: it is waited for, and nothing has failed (decisions, Defaults; I5). What a call of this removal is on record to
 * have ended, or to be ending, is gone by that however young it is.
 */
import { absenceCountsFrom, tooYoung } from '../model/absence.ts'
import { wholeKey } from '../model/member-key.ts'
import type { Provider, ResourceIdentity } from '../providers/contract.ts'
import { answeredMembers } from '../store/audit.ts'
import { stillHeld, unlocked } from '../store/due.ts'
import type { Tx } from '../store/store.ts'
import type { Held } from './pipeline.ts'
import type { Judged } from './remove-judge.ts'
import type { RemovalWork } from './remove-load.ts'
import type { RemovalTools } from './remove-tools.ts'

/** Looked at again so soon, in case that it shows before. */
const againMs = 15_000

/** ms: from when a not-found of it counts. */
export const countsFrom = ({ attempt, removal }: RemovalWork, provider: Pick<Provider, 'visibilitySeconds'>): number =>
  absenceCountsFrom(
    { deadlineAt: attempt.deadline_at, knownAt: attempt.native_id === null ? null : removal.opened_at },
    provider.visibilitySeconds,
  )

/** The same judgement, but for a not-found that does not count yet, or that is another account's: it is asked for now, and not remembered (orphans U16). */
export const believed = async (
  tools: Pick<RemovalTools, 'context' | 'reach'>,
  work: RemovalWork,
  provider: Provider,
  identity: ResourceIdentity,
  judged: Judged,
  signal: AbortSignal,
): Promise<Judged> => {
  if (judged.kind !== 'absent') return judged
  const { store } = tools.context
  const elsewhere = await tools.reach(work, provider, signal, 'now')
  if (elsewhere !== null) return { kind: 'failed', error: elsewhere.why, contradiction: false }
  const from = countsFrom(work, provider)
  if (from === 0 || (await store.now()) >= from) return judged
  const answered = await store.read((session) => answeredMembers(session, work.removal.id))
  return answered.has(wholeKey(identity)) ? judged : { kind: 'unseen', until: from }
}

export const applyUnseen = async (tx: Tx, held: Held, { removal }: RemovalWork, until: number): Promise<void> => {
  if ((await stillHeld(tx, 'removals', [held])).size === 0) return
  await tx.db
    .updateTable('removals')
    .set({ ...unlocked(Math.max(tx.now, Math.min(until, tx.now + againMs))), error: tooYoung(until), held_by: null })
    .where('id', '=', removal.id)
    .execute()
}
