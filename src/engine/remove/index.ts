/**
 * Taking one group back: fence, fresh read, written intent, call, outcome, proof. The steps of many removals share their transactions; their calls to
 * providers do not wait for each other.
 */
import { coalesce } from '../../lib/coalesce.ts'
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { heldBy, isFound, isOverRemoval, resourceKey } from '../../model/removal/index.ts'
import { classifyLookUp } from '../../model/provision.ts'
import { isItself } from '../../model/removal/member-key.ts'
import { whyUnreadable } from '../../model/removal/record.ts'
import { keyMismatch, type RemovalKey } from '../../model/removal/key.ts'
import type { Seen } from '../../model/removal/stopped.ts'
import { companionsOf, identityColumns, identityOf, updateAttempt } from '../../store/attempts.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'
import { admit, forRemoval } from '../budget/admit.ts'
import { rethrowIfDeferred } from '../budget/deferral.ts'
import { missingProvider, type EngineContext } from '../context.ts'
import { batch, type RowLock, type PipelineSpec } from '../pipeline.ts'
import { outOfReachMs, type Unreached } from '../reachability.ts'
import { rearm } from '../rearm.ts'
import { causeOf, withCause } from './absence.ts'
import { applyHeld, applyPoll, applyPutOff } from './apply.ts'
import { bindGroup, isGroup, nothingLeftOf } from './bind.ts'
import { applyDropped, applyLook, kindOf } from './giveup.ts'
import { allAbsent, readAll, stepGroup } from './group.ts'
import { currentMember } from './members.ts'
import { loadRemovals, type RemovalWork } from './load.ts'
import { needsPerson } from './stop.ts'
import { createTools, stoppedByMode } from './tools.ts'
import { seeLeft } from './left.ts'
import { applyUnseen, readJudged, tooYoungUntil } from './young.ts'
import { applyReached, applyUnreached } from './unreached.ts'
import { identitiesOf, machineVanished, plannedOf, stoppedOf } from './row.ts'

/** Another replica, or this one after an upgrade, may be able to read it by then. */
const unreadableAgainMs = 60_000

const keyOf = (row: { scope: string; ref: string; instance_id: string }, attemptId: string): RemovalKey => ({
  scope: row.scope,
  ref: row.ref,
  instanceId: row.instance_id,
  attemptId,
})

export const removePipeline = (context: EngineContext): PipelineSpec => {
  const { store, log } = context
  const tools = createTools(context)
  const { installation } = tools
  const load = coalesce((ids: string[]) => loadRemovals(store, ids), { largest: batch })

  /** The recorded identity, or else the result of a lookup by ref. A final error needs manual review. */
  const identityFor = async (
    work: RemovalWork,
    provider: Provider,
    signal: AbortSignal,
  ): Promise<ResourceIdentity | { error: string; final: boolean } | { unseen: number }> => {
    const member = currentMember(work.removal)
    if (member) return member
    const recorded = identityOf(work.attempt) ?? (work.removal.cause === 'leftover' ? plannedOf(work.removal)[0] : undefined)
    if (recorded) return recorded
    const unseen = await tooYoungUntil(store, work, provider)
    const { location, token } = work.attempt
    try {
      const found = await withDeadline('looking up the create attempt', provider.callDeadlineSeconds * 1000, signal, (inner) =>
        provider.find(work.removal.ref, work.config, forRemoval(inner), { location, attemptToken: token, known: [] }),
      )
      if (found.kind === 'incomplete') return { error: found.why, final: false }
      // Not found in another account is not found nowhere.
      const elsewhere = await tools.reach(work, provider, signal, 'now')
      if (elsewhere !== null) return { error: elsewhere.why, final: false }
      const verdict = classifyLookUp(
        found.found.filter((one) => one.resource.kind === provider.ownerKind),
        token,
        work.removal.ref,
        installation,
      )
      if (verdict.kind === 'none' && unseen !== null) return { unseen }
      if (verdict.kind !== 'one')
        return { error: verdict.kind === 'none' ? 'no resource id was recorded, and a lookup found nothing' : verdict.why, final: true }
      await store.write((tx) => updateAttempt(tx, work.attempt.id, identityColumns(verdict.candidate.resource)))
      return verdict.candidate.resource
    } catch (error) {
      rethrowIfDeferred(error)
      return { error: errorText(error), final: false }
    }
  }

  const putOff = async (lock: RowLock, work: RemovalWork, why: string): Promise<void> => {
    log.debug({ removal: work.removal.id, why }, 'the account of a removal is unreachable')
    await store.write(async (tx) => applyPutOff(tx, lock, tx.now + outOfReachMs, why))
  }

  /** Whether its account is reached; if so, what was told of another one is over. */
  const reach = async (lock: RowLock, work: RemovalWork, provider: Provider): Promise<Unreached | null> => {
    const { removal } = work
    const unreached = await tools.reach(work, provider, lock.signal)
    if (unreached === null && stoppedOf(removal)?.unreached !== undefined)
      work.removal = await store.write((tx) => applyReached(tx, lock, removal))
    return unreached
  }

  const leaveUnreached = async (lock: RowLock, work: RemovalWork, reached: string, why: string): Promise<void> => {
    log.debug({ removal: work.removal.id, why }, 'the account of a removal is unreachable')
    await store.write((tx) => applyUnreached(tx, lock, work, { reached, why }))
    tools.settle(work)
  }

  /** Has it gone by other hands? Read, and nothing else: taking it back is the sweeps' matter now, or a person's. Of a group all must be gone. */
  const lookAtGivenUp = async (lock: RowLock, work: RemovalWork): Promise<void> => {
    const { removal } = work
    const provider = context.providers.get(removal.provider)
    const later = (seen: Seen | null = null): Promise<void> => store.write((tx) => applyLook(tx, lock, work, seen, provider))
    const recorded = identityOf(work.attempt)
    const bound = [...identitiesOf(removal), ...(removal.identity === null ? plannedOf(removal) : [])]
    // Also what its attempt recorded beside what is bound: only with that is it over.
    const members = recorded === null || bound.some((one) => isItself(one, recorded)) ? bound : [...bound, recorded]
    if (!provider || members.length === 0 || work.backendMissing) return later()
    const unreached = await reach(lock, work, provider)
    if (unreached !== null && unreached.reached !== null) return leaveUnreached(lock, work, unreached.reached, unreached.why)
    if (unreached !== null) return later()
    await admit(context, provider, removal, 'read')
    const reads = await readAll(tools, work, provider, members, lock.signal)
    const one = allAbsent(lock, work, reads)
    // Where nothing is bound, its recorded machine is not all there may be.
    if (one === undefined || (removal.identity === null && !(await nothingLeftOf(work, provider, members, lock.signal))))
      return later(isGroup(work, provider) ? await seeLeft(context, work, lock.signal) : null)
    await tools.finish(one)
    tools.settle(work)
  }

  /** Removes a group of one resource. Its exact not-found is sufficient proof under either policy. */
  const stepOne = async (lock: RowLock, work: RemovalWork, provider: Provider, identity: ResourceIdentity): Promise<void> => {
    const judged = await readJudged(tools, work, provider, identity, lock.signal)
    if (judged.kind === 'unseen') return store.write((tx) => applyUnseen(tx, lock, work, judged.until))
    if (judged.kind === 'failed')
      return tools.failed({
        lock,
        work,
        error: judged.error,
        contradiction: judged.contradiction ? resourceKey(work.removal.provider, identity.location, identity.nativeId) : null,
      })
    if (judged.kind === 'absent') {
      const cause = work.removal.accepted_at === null ? await causeOf(store, work, provider, identity, judged) : null
      await tools.finish({ lock, work, identity, proof: withCause(judged.proof, cause), contradictions: judged.contradictions })
      return tools.settle(work)
    }
    // The group has no other member, so a cascade would delete an unrelated resource.
    const [along] = judged.found.takesAlong ?? []
    if (along !== undefined && judged.existence === 'exists') {
      const why = `deleting ${identity.kind} ${identity.nativeId} would also delete ${along}, which is not part of this removal`
      if (isFound(work.removal.cause)) return store.write((tx) => applyDropped(tx, lock, work, why))
      return tools.failed({
        lock,
        work,
        error: why,
        contradiction: resourceKey(work.removal.provider, identity.location, identity.nativeId),
      })
    }
    const proof = tools.proofOf(lock, work, provider, identity, judged.contradictions)
    const answer = await tools.take(lock, work, provider, identity, judged, proof)
    if (answer?.kind !== 'gone') return
    const gone = await proof.wait()
    if (gone) await tools.finish(gone)
    else await store.write((tx) => applyPoll(tx, lock, work))
    tools.settle(work)
  }

  const process = async (lock: RowLock): Promise<void> => {
    const work = await load(lock.id)
    if (!work || isOverRemoval(work.removal.state)) return store.write((tx) => applyPutOff(tx, lock, null))
    const unreadable = whyUnreadable(work.removal)
    if (unreadable !== null) return store.write((tx) => needsPerson(tx, lock, work, unreadable, null, tx.now + unreadableAgainMs))
    if (work.removal.state === 'gave-up') return lookAtGivenUp(lock, work)
    if (work.backendMissing && kindOf(work) === 'unheld')
      return tools.giveUp(lock, work, `backend ${work.removal.backend} no longer exists`)
    const holder = heldBy(work.target, work.holds, work.frozenScopes) ?? stoppedByMode(context, work)
    const provider = context.providers.get(work.removal.provider)
    if (!provider) return putOff(lock, work, missingProvider(work.removal.provider))
    const unreached = await reach(lock, work, provider)
    // Another's row waits for those who reach it; where nobody can say which account this is, the try has failed (leases R40).
    // What is held is tried by nobody, so nothing of it fails, and no budget runs.
    if (unreached !== null && unreached.reached !== null) return leaveUnreached(lock, work, unreached.reached, unreached.why)
    if (unreached !== null && holder === null) return tools.failed({ lock, work, error: unreached.why, contradiction: null })
    if (unreached !== null) return putOff(lock, work, unreached.why)
    if (holder !== null) {
      // A hold also extends the box's own TTL.
      const recorded = identityOf(work.attempt)
      const { config, attempt } = work
      const instanceId = attempt.instance_id
      const madeAt = attempt.opened_at
      if (recorded && recorded.kind !== provider.hosts?.kind && !machineVanished(work.removal))
        await rearm(context, { provider, identity: recorded, config, instanceId, madeAt, lock, table: 'removals' })
      return store.write((tx) => applyHeld(tx, lock, work, holder))
    }
    const mismatch = keyMismatch(keyOf(work.removal, work.removal.attempt_id), {
      attempt: keyOf(work.attempt, work.attempt.id),
      members: [...identitiesOf(work.removal), ...plannedOf(work.removal)],
    })
    if (mismatch !== null) return store.write((tx) => needsPerson(tx, lock, work, `nothing was deleted: ${mismatch}`))
    // A provider that counts its requests is admitted just before its delete, because most passes over a group send none.
    await admit(context, provider, work.removal, work.removal.state === 'verifying' || provider.countsRequests ? 'removalRead' : 'delete')
    const members = identitiesOf(work.removal)
    // All of it is gone by its progress: what else its attempt recorded is no member, and is not taken for one.
    if (members.length > 1 || (members.length === 1 && currentMember(work.removal) === undefined))
      return stepGroup(tools, lock, work, provider)
    const identity = await identityFor(work, provider, lock.signal)
    if ('unseen' in identity) return store.write((tx) => applyUnseen(tx, lock, work, identity.unseen))
    if ('error' in identity) {
      if (identity.final) return store.write((tx) => needsPerson(tx, lock, work, identity.error))
      return tools.failed({ lock, work, error: identity.error, contradiction: null })
    }
    if (members.length === 1 || !isGroup(work, provider)) return stepOne(lock, work, provider, identity)
    const planned = plannedOf(work.removal)
    const bound = await bindGroup(tools, lock, work, provider, planned.length > 0 ? planned : [identity, ...companionsOf(work.attempt)])
    if (bound === undefined) return
    const [only, ...others] = identitiesOf(bound.removal)
    if (only && others.length === 0) return stepOne(lock, bound, provider, only)
    return stepGroup(tools, lock, bound, provider)
  }

  return { name: 'remove', table: 'removals', capacity: 500, process }
}
