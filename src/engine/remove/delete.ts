/** Performs a delete step: intent, call, outcome. Removals share these transactions, but their calls do not wait for each other. */
import { coalesce, type CoalesceOptions } from '../../lib/coalesce.ts'
import { afterRefusal, finishAfterGone } from '../../model/removal/after-call.ts'
import { pollDelayMs } from '../../model/removal/retry.ts'
import type { DeleteStep, Facts, FinishStep, Step } from '../../model/removal/steps.ts'
import { lockedNow } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { markVerifying } from '../../store/removal-writes.ts'
import type { Store, Tx } from '../../store/store.ts'
import { admitDelete } from '../budget/admit.ts'
import { isLockValid, type RowLock } from '../pipeline/index.ts'
import { event } from '../record.ts'
import { recordOutcomes, writeIntents, type Outcome } from './audit.ts'
import { callRemove, readMember } from './calls.ts'
import { recordMachineState } from './charge.ts'
import { writeFinished } from './finish.ts'
import { about, expireLive, lockAll, notifyLease, type Pass } from './pass.ts'

/** `finish` is set if the read after a "gone" response has already verified the deletion. */
type Accepted = Outcome & { finish: FinishStep | null }

/** A deletion that is verified by now shares the commit of its outcome, which saves a transaction. No outcome waits for that read. */
const writeAccepted = async (tx: Tx, items: readonly Accepted[]): Promise<() => void> => {
  await recordOutcomes(tx, items)
  const locked = await lockAll(
    tx,
    items.map(({ pass }) => pass),
  )
  const open = items.filter(({ pass, finish }) => finish === null && locked.has(pass))
  const pending = open.filter(({ answer }) => answer.kind === 'accepted' && answer.request !== 'none')
  await markVerifying(
    tx,
    open.map(({ pass, answer }) => [pass.removal, answer.kind === 'accepted' ? answer : null]),
  )
  const expired = await expireLive(
    tx,
    open.map(({ pass }) => [pass, locked.get(pass)]),
  )
  const accepted = pending.map(({ pass }) =>
    event(tx, 'removal.accepted', { cloudId: pass.attempt.native_id ?? pass.removal.ref }, about(pass, locked.get(pass))),
  )
  await appendEvents(tx, [...expired, ...accepted])
  return writeFinished(
    tx,
    items.flatMap(({ pass, finish }) => (finish ? [{ pass, step: finish, acceptedNow: true }] : [])),
    locked,
  )
}

/** @param refresh updates the time and settings of a pass */
export const createDeleter = (
  store: Store,
  batching: CoalesceOptions,
  refresh: (pass: Pass) => Promise<Facts>,
): ((pass: Pass, step: DeleteStep) => Promise<Step | null>) => {
  const intend = coalesce((items: { pass: Pass; step: DeleteStep }[]) => store.write((tx) => writeIntents(tx, items)), batching)
  const isLocked = coalesce(async (locks: RowLock[]) => {
    const locked = await store.read((session) => lockedNow(session, 'removals', locks))
    return locks.map(({ id }) => locked.has(id))
  }, batching)
  /** @returns whether the removal was finished with the outcome */
  const accept = coalesce(async (items: Accepted[]) => {
    // Copied, so that a retried transaction writes the same.
    const known = items.map((item) => ({ ...item }))
    const report = await store.write((tx) => writeAccepted(tx, known))
    report()
    return known.map(({ finish }) => finish !== null)
  }, batching)

  return async (pass, step) => {
    const { member, read, along } = step
    if (pass.provider?.countsRequests) await admitDelete(pass.context, pass.provider, pass.removal)
    const intent = await intend({ pass, step })
    if (intent.kind === 'blocked') return { kind: 'wait', reason: 'blocked', why: intent.by }
    // The commit of the intent may have outlasted the row lock (I3).
    if (intent.kind === 'lost' || !(await isLocked(pass.lock)) || !isLockValid(pass.lock)) return null
    const { version, unchecked } = read.found
    if (unchecked !== undefined) pass.context.log.warn({ removal: pass.removal.id, unchecked: true }, unchecked)
    const answer = await callRemove(pass, member, {
      ...(version === undefined ? {} : { version }),
      ...(along.length === 0 ? {} : { along }),
    })
    const outcome: Accepted = { pass, intentId: intent.id, answer, finish: null }
    if (answer.kind !== 'accepted' && answer.kind !== 'gone') {
      await store.write((tx) => recordOutcomes(tx, [outcome]))
      return afterRefusal(await refresh(pass), member, answer)
    }
    const hasDeletedMachine = answer.kind === 'accepted' && answer.request !== 'none' && member.kind === pass.provider?.ownerKind
    if (hasDeletedMachine) pass.context.onDeleteAccepted?.(pass.attempt)
    const verify = async (): Promise<FinishStep | null> => {
      const after = await readMember(pass, member)
      if (after.kind === 'absent') await recordMachineState(pass, member, after, step.isAlone)
      return (outcome.finish = finishAfterGone(step, after))
    }
    const verified = answer.kind === 'gone' && step.isAlone ? verify() : null
    // It is awaited below, unless writing the outcome throws.
    verified?.catch(() => {})
    const isFinished = await accept(outcome)
    notifyLease(pass)
    if (isFinished || answer.kind === 'accepted') return null
    // After "gone" the row is still locked. A group is verified by its next pass, at once.
    return (await verified) ?? { kind: 'wait', reason: 'verifying', afterMs: step.isAlone ? pollDelayMs(pass.removal.polls) : 0 }
  }
}
