/** Explains a removal by asking its state machine what it would do now. What only a read can show comes from the last pass. */
import { iso } from '../../lib/iso-time.ts'
import { closeCommand } from '../../model/account.ts'
import { withBlocks, type Blocker, type Cause, type Outlook } from '../../model/explain/forecast.ts'
import { advice, enableDeletion, step, stopStep, type Step } from '../../model/explain/next-step.ts'
import { lostAccountStep } from '../../model/explain/outside-changes.ts'
import { afterQuarantine, modeBlocks, reportOnlySteps } from '../../model/explain/sweep-outlook.ts'
import { acceptedForMs } from '../../model/removal/after-call.ts'
import { remedyText } from '../../model/keeping/report.ts'
import { isUnderReview, remainingMachine } from '../../model/removal/backstop.ts'
import { lacksApproval, nextStep } from '../../model/removal/decide.ts'
import { isSameMember, memberText } from '../../model/removal/identity.ts'
import type { Removal } from '../../model/removal/parse.ts'
import { fingerprintOf, remainingOf, remainingTexts, stoppedOf } from '../../model/removal/record.ts'
import { blockedRecheckMs, nextTryMs, retryBudgetMs } from '../../model/removal/retry.ts'
import { canWithdraw } from '../../model/removal/state.ts'
import type { Facts } from '../../model/removal/steps.ts'
import { awaitsAcknowledgement, isMissing } from '../../model/removal/stopped.ts'
import { readEvidence } from '../../model/findings/evidence.ts'
import { waitsUntil } from '../../store/due.ts'
import type { RemovalRow } from '../../store/removals.ts'
import { missingProvider } from '../context.ts'
import { factsOf, type RemovalWork } from '../remove/load.ts'
import { manualSteps } from '../remove/remaining.ts'
import { checkAccount, withBackstopOf, type Scene } from './scene.ts'
import type { Conclusion } from './types.ts'
import { deletesOrphans } from '../../model/settings/sweep.ts'

/** @param key names the receipt */
export const deleted = (key: string, at: number | null): Outlook => ({
  standing: 'deleted',
  goneAt: at,
  next: [step(`receipt ${key}`, 'show the audit trail; no action is needed')],
})

/** The call is waiting for its account's rate limit. */
export const waiting = (until: number): Blocker => ({ what: "waiting for the account's rate limit", until })

type Answer = Pick<Conclusion, 'text' | 'heldBack'> & Partial<Pick<Conclusion, 'verdict' | 'reason'>> & { outlook: Outlook }

const inspect = (row: RemovalRow): Step => step(`admin removals show ${row.id}`, 'show the remaining resources and the next step')
const retryNow = ({ owner: { lease, instance } }: Scene, row: RemovalRow, { kind }: Removal): Step[] =>
  lease && kind !== 'orphan' && (row.lease_id !== null || instance?.state === 'terminating')
    ? [stopStep(lease.id, 'then retry at once')]
    : []
const orClose = ({ id, cause, state, started_at: startedAt, held_by: heldBy }: RemovalRow): Step[] =>
  canWithdraw({ cause, state, startedAt, heldBy })
    ? [{ ...step(`admin removals close ${id} --reason TEXT`, 'or abandon the deletion'), abandons: true }]
    : []
const errorOf = (row: RemovalRow): string => row.error ?? 'no reason recorded'
export const lastFailure = (row: RemovalRow): Blocker[] => {
  const what = `failed deletion (consecutive failures: ${row.failures}): ${errorOf(row)}`
  return row.failures === 0 ? [] : [{ what: row.retry_at === null ? what : `${what}; backing off`, until: row.retry_at }]
}
/** The count includes members that Leasehold did not delete. */
const blockedText = (row: RemovalRow, { progress, members }: Removal): string => {
  const partway = ` partway: ${progress.length} of ${members.length} resources are gone; remaining: ${remainingTexts(row, null).join(', ')}`
  return `Deletion was requested, but is blocked${progress.length === 0 ? '' : partway}.`
}

/** Once retries are exhausted, the records alone make the resource an orphan, whether or not a sweep has seen it. */
const exhausted = (scene: Scene, row: RemovalRow, removal: Removal, blocks: readonly Blocker[]): Answer => {
  const { mode } = scene
  const next =
    removal.kind === 'orphan'
      ? [inspect(row)]
      : [advice('First fix the cause of the deletion error above.'), ...retryNow(scene, row, removal), inspect(row)]
  return {
    verdict: 'orphan',
    reason: 'orphan.gave-up',
    text:
      removal.kind === 'orphan' ? 'The removal was dropped, and sweeps evaluate the resource again.' : 'Deletion retries are exhausted.',
    heldBack: [...blocks, ...modeBlocks(mode), { what: `last deletion error: ${errorOf(row)}`, until: null }],
    outlook: { causes: [afterQuarantine(scene, 'quarantine-ends')], blocks, next: deletesOrphans(mode) ? next : [...next, enableDeletion] },
  }
}

/** The removal continues as soon as the block is lifted. */
const waitingFor = ({ now }: Scene, block: Blocker, next: Step[]): Outlook => ({
  causes: [{ condition: 'ordered', dueAt: now }],
  blocks: [block],
  next,
})

const inReview = (scene: Scene, row: RemovalRow, removal: Removal, why: string): Answer => {
  const hasMissing = awaitsAcknowledgement(stoppedOf(row))
  const acknowledge = `admin removals acknowledge ${row.id} --fingerprint ${fingerprintOf(row).slice(0, 12)} --reason TEXT`
  const next = hasMissing
    ? [advice('Find out why the resource is missing.'), step(acknowledge, 'then delete the rest')]
    : [advice('Fix the cause above at the provider.'), ...retryNow(scene, row, removal)]
  return {
    text: 'The removal needs manual review.',
    heldBack: [{ what: why, until: null }],
    outlook: waitingFor(scene, { kind: 'review', what: why, until: null }, [...next, inspect(row)]),
  }
}

const unreachable = (scene: Scene, why: string, next: Step): Answer => ({
  text: 'The account of the resource cannot be reached.',
  heldBack: [{ what: `account problem: ${why}`, until: null }],
  outlook: waitingFor(scene, { kind: 'account', what: why, until: null }, [next, checkAccount]),
})

const failing = (scene: Scene, row: RemovalRow, removal: Removal, at: number): Answer => {
  const { refusal, budgetSince } = removal
  const fixes = { blocked: 'First lift the block above at the provider, or undo the change.', denied: 'First grant the permission above.' }
  const fix =
    refusal === 'blocked' || refusal === 'denied' ? fixes[refusal] : 'If the error persists, fix the cause; retries need no action.'
  const notes = [
    ...(refusal === 'denied' ? ['The retry will fail unless the permission below is granted first.'] : []),
    ...(budgetSince === null ? [] : [`Retries end at ${iso(budgetSince + retryBudgetMs)}, and sweeps take over.`]),
  ]
  const next = [advice(fix), ...retryNow(scene, row, removal), inspect(row)]
  return {
    text: 'Deletion failed and will be retried.',
    heldBack: [...lastFailure(row), ...(refusal === 'blocked' ? [] : scene.problems)],
    outlook: { causes: [{ condition: refusal === 'blocked' ? 'refusal-ends' : 'retry-succeeds', dueAt: at }], notes, next },
  }
}

/** The removal's finding knows which signs keep it. */
const keptRemedy = ({ owner }: Scene, row: RemovalRow): string => {
  const finding = owner.findings.find(({ code }) => code === 'kept' || code === 'kept-overdue')
  const { signs = [], foreignIds } = finding ? readEvidence(finding) : {}
  return signs.length === 0 ? 'To allow deletion, remove the cause above.' : remedyText(signs, row.lease_id ?? row.instance_id, foreignIds)
}

/** The state machine would read next, so the removal continues when its row is due. */
const continuing = (scene: Scene, row: RemovalRow, removal: Removal): Answer => {
  const { now } = scene
  const at = row.lock_owner === null ? Math.max(now, row.due_at ?? now) : now
  const due: Cause = { condition: 'ordered', dueAt: now, latest: at }
  const answer = (text: string, cause: Cause, heldBack: readonly Blocker[] = [], notes: string[] = []): Answer => ({
    text,
    heldBack,
    outlook: { causes: [cause], notes, next: [inspect(row)] },
  })
  if (removal.refusal === 'protected') {
    const sign: Blocker = { kind: 'sign', what: row.held_by ?? '', until: null }
    const next = [advice(keptRemedy(scene, row)), inspect(row), ...orClose(row)]
    return {
      verdict: 'held',
      text: blockedText(row, removal),
      heldBack: [sign],
      outlook: removal.awaitsProvider
        ? { causes: [{ condition: 'refusal-ends', dueAt: at }], next }
        : { ...waitingFor(scene, sign, next), readAt: Math.min(now, at - blockedRecheckMs) },
    }
  }
  const waits = waitsUntil(row)
  if (waits !== null) {
    const cause: Cause = { condition: 'ordered', dueAt: waits }
    return answer("Deletion is waiting for the provider's rate limit.", cause, [waiting(waits), ...lastFailure(row)])
  }
  const disksUntil = removal.baseline?.vanished?.disksUntil ?? 0
  if (disksUntil > now && row.failures === 0)
    return {
      text: 'The machine vanished for an unknown cause, so its disks are kept for a while.',
      heldBack: [{ what: 'the waiting time of the disks', until: disksUntil }],
      outlook: {
        causes: [{ condition: 'disks-wait-ends', dueAt: disksUntil, latest: disksUntil }],
        remaining: remainingTexts(row, null),
        next: [step(`hold add ${row.lease_id ?? row.instance_id} --reason TEXT`, 'keep them')],
      },
    }
  if (removal.phase === 'verifying') {
    const [accepted, deadline] = [iso(removal.acceptedAt), removal.acceptedAt + acceptedForMs]
    const retry = iso(deadline + nextTryMs(removal.kind, row.failures + 1))
    const otherwise = `If the provider has not begun by ${iso(deadline)}, the call counts as failed and is repeated at about ${retry}.`
    const notes = [`The provider accepted the call at ${accepted}.`, now > deadline ? 'It has an hour to finish.' : otherwise]
    const heldBack = [{ what: 'verification of the deletion', until: null }, ...lastFailure(row)]
    return answer('The provider accepted the deletion, which is not verified yet.', { condition: 'under-way', dueAt: now }, heldBack, notes)
  }
  if (row.failures > 0) return failing(scene, row, removal, at)
  if (row.held_by !== null) {
    const lifted = answer(`Deletion was blocked by ${row.held_by}, which has ended.`, due)
    return {
      ...lifted,
      outlook: {
        ...lifted.outlook,
        next: [step(`hold add ${row.lease_id ?? row.instance_id} --reason TEXT`, 'keep it; otherwise no action is needed')],
      },
    }
  }
  if (row.error !== null) {
    const cause: Cause = row.retry_at === null ? { condition: 'wait-ends', dueAt: now } : { condition: 'ordered', dueAt: at }
    return answer('Deletion is waiting, and resumes automatically.', cause, [{ what: row.error, until: null }])
  }
  return answer('Deletion is in progress.', { condition: 'under-way', dueAt: now })
}

/** A block cannot undo a call that was made before it. */
const hasPendingCall = ({ owner }: Scene, row: RemovalRow): boolean =>
  row.state === 'verifying' || (row.lock_owner !== null && owner.audit.findLast((one) => one.removal_id === row.id)?.kind === 'intent')

const blocked = (scene: Scene, row: RemovalRow, { removal, block }: Facts, blocks: readonly Blocker[]): Answer => {
  const { now } = scene
  const byMode = removal.kind === 'orphan' ? modeBlocks(scene.mode) : []
  const then = continuing(scene, row, removal)
  const known = [...blocks, ...byMode]
  const all = known.length > 0 ? known : [{ what: block ?? '', until: null, lift: inspect(row) }]
  // A blocked removal checks again every minute, and at once when a block is lifted.
  const isPolling = row.failures === 0 && then.heldBack.length === 0
  const causes: readonly Cause[] = isPolling ? [{ condition: 'ordered', dueAt: now, latest: now }] : (then.outlook.causes ?? [])
  const sent: Cause[] = hasPendingCall(scene, row) ? [{ condition: 'call-sent', dueAt: now }] : []
  const next = byMode.length > 0 ? reportOnlySteps : then.outlook.next
  return {
    verdict: 'held',
    text: blockedText(row, removal),
    heldBack: [...all, ...(removal.refusal === 'protected' ? then.heldBack : lastFailure(row))],
    outlook: withBlocks({ ...then.outlook, causes: [...sent, ...causes], next: [...next, ...orClose(row)] }, all),
  }
}

const answerOf = (scene: Scene, work: RemovalWork, facts: Facts): Answer => {
  const [row, { removal }, blocks] = [work.removal, facts, scene.blocksOn(work.target)]
  if (removal.phase === 'exhausted') return exhausted(scene, row, removal, blocks)
  if (lacksApproval(facts)) {
    const outlook = { causes: [afterQuarantine(scene, 'quarantine-ends')], blocks, next: [step('plans', 'find its plan, and approve it')] }
    return { text: 'The deletion began without an approval, so approve mode drops it.', heldBack: blocks, outlook }
  }
  if (work.backendMissing)
    return unreachable(scene, `backend ${row.backend} no longer exists`, advice('Add the backend again, or delete the resource manually.'))
  const reached = stoppedOf(row)?.unreached
  const next = nextStep({ ...facts, reads: { account: reached === undefined ? null : { why: errorOf(row), reached } } })
  const underBlocks = (answer: Answer): Answer => ({
    ...answer,
    heldBack: [...blocks, ...answer.heldBack],
    outlook: withBlocks(answer.outlook, blocks),
  })
  if (next.kind === 'none' || next.kind === 'review')
    return underBlocks(inReview(scene, row, removal, next.kind === 'review' ? next.why : errorOf(row)))
  if (next.kind === 'wait' && next.reason === 'blocked') return blocked(scene, row, facts, blocks)
  const restoreOrClose = lostAccountStep(closeCommand(row.id))
  if (reached !== undefined) return underBlocks(unreachable(scene, errorOf(row), restoreOrClose))
  if (next.kind === 'wait' && next.reason === 'no-provider')
    return underBlocks(unreachable(scene, missingProvider(row.provider), advice('Run a coordinator that has the provider.')))
  const answer = continuing(scene, row, removal)
  if (!removal.wasOutOfReach) return answer
  // A failed account read may be transient, so the next retry can still delete.
  return { ...answer, outlook: { ...answer.outlook, next: [...answer.outlook.next, restoreOrClose] } }
}

const closed = (scene: Scene, { removal: row, config, isAccountLeft }: RemovalWork, { removal }: Facts): Answer => {
  const how = manualSteps(remainingOf(row, removal.attempt.machine), isAccountLeft ? undefined : scene.provider, config)
  const settledAt = (scene.owner.instance?.changed_at ?? 0) + scene.marginMs
  const unswept: Outlook = {
    standing: 'unmanaged',
    notes: [`Backend ${row.backend} has left account ${row.scope}, and no longer sweeps it.`],
    next: [advice(`If that account still exists, delete ${how || `the resources with ref ${row.ref}`} manually.`)],
  }
  return {
    verdict: 'ended',
    reason: null,
    text: `${row.closed_by ?? 'An unknown user'} closed the removal without verifying deletion: ${row.closed_reason ?? 'no reason recorded'}.`,
    heldBack: [],
    outlook: isAccountLeft
      ? unswept
      : {
          causes: [afterQuarantine(scene, 'found-orphaned', settledAt)],
          notes: ['Deletion will not be retried. Sweeps delete only a complete group; delete any other remaining resources manually.'],
          next: [...(how === '' ? [] : [advice(`To delete them now: ${how}`)]), inspect(row)],
        },
  }
}

/** Names the resources that the outlook is about once the box's own machine is gone. */
const withRemaining = (outlook: Outlook, row: RemovalRow, { removal, provider }: Facts): Outlook => {
  const { machine } = removal.attempt
  if (removal.kind === 'orphan' || machine === null || machine.kind !== provider?.ownerKind) return outlook
  // A machine that is only missing may still exist.
  if (removal.missing.some((one) => isMissing(one, machine))) return outlook
  const others = remainingOf(row, null).filter((member) => !isSameMember(member, machine))
  return { remaining: others.map(memberText), machine: { state: 'gone', reason: null }, ...outlook }
}

export const concludeRemoval = (scene: Scene, row: RemovalRow): Conclusion => {
  if (row.state === 'gone') {
    const text = 'The resource was deleted, and the deletion was verified.'
    return { verdict: 'gone', reason: null, text, heldBack: [], outlook: deleted(row.id, row.gone_at) }
  }
  const work = scene.works.get(row.id)
  if (!work) throw new Error(`removal ${row.id} has no create attempt`)
  const facts = factsOf(scene.context, work)
  const answer = facts.removal.phase === 'finished' ? closed(scene, work, facts) : answerOf(scene, work, facts)
  const conclusion = { verdict: 'inFlight', reason: 'inFlight.removal-open', ...answer }
  if (row.state === 'closed' && work.isAccountLeft) return conclusion
  const hasEnded = facts.removal.kind !== 'orphan' && work.attempt.machine_ended_at !== null
  if (remainingMachine(facts) === null || hasEnded) return { ...conclusion, outlook: withRemaining(answer.outlook, row, facts) }
  const isKept = facts.removal.refusal === 'protected' && work.attempt.kept_since !== null
  return withBackstopOf(scene, conclusion, { attempt: work.attempt, isPostponed: isKept || isUnderReview(facts.removal) })
}
