/** What the steps of a removal have in common: the batched transactions, failing, giving up, and the one call. */
import { coalesce } from '../../lib/coalesce.ts'
import { redact } from '../../lib/redact.ts'
import { hostReleaseBlockedBy } from '../../model/host.ts'
import { isFound, resourceKey } from '../../model/removal/index.ts'
import type { Precondition, Provider, RemoveOutcome, ResourceIdentity } from '../../providers/contract.ts'
import { lockedNow } from '../../store/due.ts'
import { admitDelete, forRemoval } from '../budget/admit.ts'
import type { EngineContext } from '../context.ts'
import { hostPolicy } from '../host-policy.ts'
import { batch, isLockValid, type RowLock } from '../pipeline.ts'
import { createReach, type Reach, type Unreached } from '../reachability.ts'
import { applyAnswers, proofBy, type Answered, type Proof } from './answers.ts'
import { applyFailed, applyHeld, applyPoll, recordOutcome, writeIntents, type Failed, type IntentOf } from './apply.ts'
import { callRemove, operationFailure, readMember } from './calls.ts'
import { applyDropped, applyGiveUp, applyThrottled, budgetIsOver, notProvedYet } from './giveup.ts'
import { applyGone, type Gone } from './gone.ts'
import { failureOf, judge, type Judged } from './judge.ts'
import type { RemovalWork } from './load.ts'
import { applyQuickTry } from './members.ts'
import { seeLeft } from './left.ts'
import { progressOf } from './row.ts'
import { applyWait } from './wait.ts'

/** An accepted removal whose resource still stands after so long has failed. */
const acceptedButThereMs = 300_000
/** And one that has been on its way out for so long is stuck: it is told, and asked for once more (case E4). */
const goingMs = 3_600_000
/** leases R87 */
const quickTries = 13
const quickTryMs = 15_000

export interface RemovalTools {
  context: EngineContext
  installation: string
  /** Is the account of this removal reached? Null: it is. */
  reach(work: RemovalWork, provider: Provider, signal: AbortSignal, as?: Parameters<Reach>[3]): Promise<Unreached | null>
  /** Every member is proved gone. */
  finish(one: Gone): Promise<void>
  failed(failure: Failed): Promise<void>
  giveUp(lock: RowLock, work: RemovalWork, error: string, contradiction?: boolean): Promise<void>
  /** Whoever waits for its lease looks again. */
  settle(work: RemovalWork): void
  /**
   * Intent, call and outcome for one member that was read just now and is what was bound.
   * @param proof begun at an answer "gone"; what it shows by the time that the answer is written is written with it
   * @param along what goes with it, as it was read just now (leases R91)
   * @returns what was answered and taken on; undefined: nothing was called, or it failed, and the row is given back; or it is proved gone
   */
  take(
    lock: RowLock,
    work: RemovalWork,
    provider: Provider,
    identity: ResourceIdentity,
    judged: Judged & { kind: 'present' },
    proof?: Proof,
    along?: Precondition['along'],
  ): Promise<RemoveOutcome | undefined>
  /** What is there after an answer "gone" for all that there is of it. */
  proofOf(lock: RowLock, work: RemovalWork, provider: Provider, identity: ResourceIdentity, before: Gone['contradictions']): Proof
}

/** Only what may still be seen as in use by a member that went a moment ago. */
const mayBeStale = (work: RemovalWork, answer: RemoveOutcome): boolean =>
  progressOf(work.removal).length > 0 && work.removal.tries < quickTries && (answer.kind === 'blocked' || answer.kind === 'retryLater')

/** The mode governs what was found, also in the middle of a plan; what was ended by its holder or clock goes in every mode. */
export const stoppedByMode = (context: EngineContext, { removal }: RemovalWork): string | null => {
  if (!isFound(removal.cause)) return null
  const { value } = context.sweepSettings(removal.provider).mode
  return value === 'delete' ? null : `mode ${value}`
}

/** Only the delete call is blocked, so a host that was already released is still verified as gone. */
const stoppedByHostPolicy = (context: EngineContext, { removal }: RemovalWork, isHost: boolean): string | null =>
  isHost && (removal.cause === 'host-idle' || isFound(removal.cause)) ? hostReleaseBlockedBy(hostPolicy(context, removal.provider)) : null

export const createTools = (context: EngineContext): RemovalTools => {
  const { store, log, signals } = context
  const askReach = createReach(context, forRemoval)
  const installation = context.installation.installation_id
  // While the server writes one batch, this process can make the next.
  const many = { largest: batch, concurrent: store.dialect === 'postgresql' ? 2 : 1 }
  const intend = coalesce((intents: IntentOf[]) => store.write((tx) => writeIntents(tx, intents)), many)
  const isOurs = coalesce(async (lock: RowLock[]) => {
    const ours = await store.read((session) => lockedNow(session, 'removals', lock))
    return lock.map((one) => ours.has(one.id))
  }, many)
  const meter = (work: RemovalWork, tookMs: number | null): void => {
    if (tookMs !== null) context.meter.reclaimed(work.removal.provider, work.removal.cause, tookMs / 1000)
  }
  const outcome = coalesce(async (answered: (Omit<Answered, 'gone'> & { proof: Proof | undefined })[]) => {
    // The same however often the transaction is tried.
    const known = answered.map(({ proof, ...one }) => ({ ...one, gone: proof?.come() }))
    const tookMs = await store.write((tx) => applyAnswers(tx, known))
    return known.map((one, index) => {
      if (one.gone === undefined) return false
      meter(one.gone.work, tookMs[index] ?? null)
      return true
    })
  }, many)
  const finish = coalesce(async (ended: Gone[]) => {
    const tookMs = await store.write((tx) => applyGone(tx, ended))
    for (const [index, { work }] of ended.entries()) meter(work, tookMs[index] ?? null)
    return ended.map(() => undefined)
  }, many)

  const settle = (work: RemovalWork): void => {
    if (work.removal.lease_id) signals.changed(work.removal.lease_id)
  }
  const giveUp: RemovalTools['giveUp'] = async (lock, work, error, contradiction = false) => {
    const mode = context.sweepSettings(work.removal.provider).mode.value
    const provider = context.providers.get(work.removal.provider)
    // Of a group that was never bound only its owner is on record, and a person has to end all of it.
    const isUnbound = provider?.inspect !== undefined && work.removal.identity === null
    const seen = isUnbound ? await seeLeft(context, work, lock.signal) : null
    await store.write((tx) => applyGiveUp(tx, { lock, work, error, mode, provider, contradiction, seen }))
    settle(work)
  }
  const failed: RemovalTools['failed'] = async (failure) => {
    const error = redact(failure.error)
    const { lock, work, contradiction } = failure
    if (budgetIsOver(work, await store.now())) return giveUp(lock, work, error, contradiction !== null)
    await store.write((tx) => applyFailed(tx, { ...failure, error }))
  }

  const take: RemovalTools['take'] = async (lock, work, provider, identity, judged, proof, along = []) => {
    const { removal } = work
    const giveBack = async (given: Promise<void>): Promise<undefined> => {
      await given
      return undefined
    }
    if (removal.state === 'verifying' && removal.accepted_at !== null) {
      const why = await operationFailure(lock, work, provider, identity)
      if (why !== null)
        return giveBack(failed({ lock, work, error: `the provider accepted the removal, but it failed: ${why}`, contradiction: null }))
      const now = await store.now()
      if (budgetIsOver(work, now)) return giveBack(giveUp(lock, work, notProvedYet))
      log.debug({ removal: lock.id, state: judged.existence }, 'deletion accepted, not verified yet')
      const stands = judged.existence === 'exists'
      if (now - removal.accepted_at <= (stands ? acceptedButThereMs : goingMs))
        return giveBack(store.write((tx) => applyPoll(tx, lock, work)))
      const error = stands
        ? 'the provider accepted the removal, but the resource still exists'
        : 'the provider has reported the resource as deleting for an hour, and it still exists'
      return giveBack(failed({ lock, work, error, contradiction: null }))
    }
    // It waits for a person, or for the label to go; what is not as it was found is judged afresh.
    const { changed } = judged
    const protectedBy =
      judged.protectedBy ?? stoppedByMode(context, work) ?? stoppedByHostPolicy(context, work, identity.kind === provider.hosts?.kind)
    if (protectedBy !== null) return giveBack(store.write((tx) => applyHeld(tx, lock, work, protectedBy)))
    if (changed !== null) return giveBack(store.write((tx) => applyDropped(tx, lock, work, changed)))
    if (provider.countsRequests) await admitDelete(context, provider, removal)
    const intent = await intend({ lock, work, identity, fingerprint: judged.fingerprint })
    if (intent.kind === 'held') return giveBack(store.write((tx) => applyHeld(tx, lock, work, intent.by)))
    // The fence was not ours any more: somebody else works on it, and nothing destructive is called (I3). Asked once more, because the commit of the intent may
    // have taken longer than the lock stands.
    if (intent.kind === 'lost' || !(await isOurs(lock)) || !isLockValid(lock)) return undefined
    const intentId = intent.id
    const { version } = judged.found
    const answer = await callRemove(lock, work, provider, identity, {
      ...(version === undefined ? {} : { version }),
      ...(along.length === 0 ? {} : { along }),
    })
    const failure = failureOf(answer)
    if (failure !== null) {
      await store.write((tx) => recordOutcome(tx, [{ work, intentId, answer }]))
      if (answer.kind === 'notBefore') {
        const until = (await store.now()) + Math.max(1, answer.afterSeconds) * 1000
        const why = redact(`${identity.kind} ${identity.nativeId} cannot be deleted before ${new Date(until).toISOString()}: ${answer.why}`)
        return giveBack(store.write((tx) => applyWait(tx, lock, work, until, why)))
      }
      // Read afresh at once: only what the next read shows says whether it still goes (leases R91).
      if (answer.kind === 'changed' && work.removal.tries < quickTries) {
        await store.write((tx) => applyQuickTry(tx, lock, work, redact(failure), 0))
        signals.wake('remove')
        return undefined
      }
      // Nothing was done, and nothing failed: once there is room the whole step is taken anew. What is given up after a time is so all the same.
      if (answer.rate?.throttled === true) {
        if (budgetIsOver(work, await store.now())) return giveBack(giveUp(lock, work, failure))
        return giveBack(store.write((tx) => applyThrottled(tx, lock, work)))
      }
      if (mayBeStale(work, answer)) return giveBack(store.write((tx) => applyQuickTry(tx, lock, work, redact(failure), quickTryMs)))
      return giveBack(failed({ lock, work, error: failure, contradiction: null }))
    }
    if (answer.kind === 'gone') proof?.begin()
    const proved = await outcome({ lock, work, intentId, answer, proof })
    settle(work)
    return proved ? undefined : answer
  }

  return {
    context,
    installation,
    reach: ({ removal: { project, backend, scope }, config, backendMissing }, provider, signal, as) =>
      askReach({ project, backend, provider, config, backendMissing }, scope, signal, as),
    settle,
    giveUp,
    failed,
    take,
    finish: async (one) => {
      await finish(one)
    },
    proofOf: (lock, work, provider, identity, before) =>
      proofBy(async () => {
        const after = judge(work, identity, await readMember(context.keyring, work, provider, identity, lock.signal), installation)
        if (after.kind !== 'absent') return undefined
        // What the read before the call showed beside the box stands when the box's own record of it is gone.
        return { lock, work, identity, proof: after.proof, contradictions: onceEach(provider.name, [...before, ...after.contradictions]) }
      }),
  }
}

/** The contradictions of several reads, each once. */
export const onceEach = (provider: string, contradictions: Gone['contradictions']): Gone['contradictions'] => [
  ...new Map(contradictions.map((one) => [resourceKey(provider, one.location, one.nativeId), one])).values(),
]
