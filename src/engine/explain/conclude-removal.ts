/** Explains a removal by asking its state machine what it would do now. What only a read can show comes from the last pass. */
import { restoreCredentialsText } from '../../model/account.ts'
import { waitText } from '../../model/budget.ts'
import { enableDeleteMode, reportOnly, stamp, step, whileBlocked, type Blocker, type Outlook } from '../../model/explain/outlook.ts'
import { acceptedForMs } from '../../model/removal/after-call.ts'
import { remedyText } from '../../model/keeping/report.ts'
import type { SignCode } from '../../model/keeping/signs.ts'
import { isUnderReview, remainingMachine } from '../../model/removal/backstop.ts'
import { nextStep } from '../../model/removal/decide.ts'
import type { Removal } from '../../model/removal/parse.ts'
import { fingerprintOf, remainingOf, remainingTexts, stoppedOf } from '../../model/removal/record.ts'
import { nextTryMs, retryBudgetMs } from '../../model/removal/retry.ts'
import { canWithdraw } from '../../model/removal/state.ts'
import type { Facts } from '../../model/removal/steps.ts'
import { awaitsAcknowledgement } from '../../model/removal/stopped.ts'
import { waitsUntil } from '../../store/due.ts'
import type { RemovalRow } from '../../store/removals.ts'
import { missingProvider } from '../context.ts'
import { factsOf, type RemovalWork } from '../remove/load.ts'
import { manualSteps } from '../remove/remaining.ts'
import { checkAccount, withBackstopOf, type Scene } from './scene.ts'
import type { Conclusion } from './types.ts'

/** @param key names the receipt */
export const deleted = (key: string, at: number | null): Outlook => ({
  result: `Already deleted. Deletion was verified${at === null ? '' : ` at ${stamp(at)}`}.`,
  next: [step(`receipt ${key}`, 'show the audit trail; no action is needed')],
})

export const final = 'nothing: this state is final. If a resource with this ref appears later, a sweep will evaluate it'

/** The call is waiting for its account's rate limit. */
export const waiting = (until: number): Blocker => ({ what: waitText(until), until })

type Answer = Pick<Conclusion, 'text' | 'heldBack' | 'change'> & Partial<Pick<Conclusion, 'verdict' | 'reason'>> & { outlook: Outlook }

const inspect = (row: RemovalRow): string => step(`admin removals show ${row.id}`, 'show the remaining resources and the next step')
const retryNow = ({ owner: { lease, instance } }: Scene, row: RemovalRow, { kind }: Removal): string[] =>
  lease && kind !== 'orphan' && (row.lease_id !== null || instance?.state === 'terminating')
    ? [step(`stop ${lease.id}`, 'then retry at once')]
    : []
const orClose = ({ id, cause, state, started_at: startedAt, held_by: heldBy }: RemovalRow): string =>
  canWithdraw({ cause, state, startedAt, heldBy }) ? `; or leasehold admin removals close ${id}` : ''
const errorOf = (row: RemovalRow): string => row.error ?? 'no reason recorded'
const lastFailure = (row: RemovalRow): Blocker[] => {
  const what = `failed deletion (consecutive failures: ${row.failures}): ${errorOf(row)}`
  return row.failures === 0 ? [] : [{ what: row.retry_at === null ? what : `${what}; backing off`, until: row.retry_at }]
}
/** The count includes members that Leasehold did not delete. */
const blockedText = (row: RemovalRow, { progress, members }: Removal): string => {
  const partway = ` partway: ${progress.length} of ${members.length} resources are gone; remaining: ${remainingTexts(row, null).join(', ')}`
  return `Deletion was requested, but is blocked${progress.length === 0 ? '' : partway}.`
}
const modeBlock = ({ mode }: Scene): Blocker => ({ what: `sweep mode "${mode}", which deletes nothing`, until: null })

/** Once retries are exhausted, the records alone make the resource an orphan, whether or not a sweep has seen it. */
const exhausted = (scene: Scene, row: RemovalRow, removal: Removal, blocks: readonly Blocker[]): Answer => {
  const { mode } = scene
  const next =
    removal.kind === 'orphan'
      ? [inspect(row)]
      : ['First fix the cause of the deletion error above.', ...retryNow(scene, row, removal), inspect(row)]
  const bySweeps: Outlook =
    mode === 'delete'
      ? {
          result: 'Will be deleted once sweeps have found it as an orphan and its waiting period (quarantine) has ended.',
          next,
          isScheduled: true,
        }
      : { ...reportOnly(mode), next: [...next, enableDeleteMode] }
  return {
    verdict: 'orphan',
    reason: 'orphan.gave-up',
    text:
      removal.kind === 'orphan'
        ? 'The removal was dropped because the resource changed after the sweep.'
        : 'Deletion retries are exhausted.',
    heldBack: [...blocks, ...(mode === 'delete' ? [] : [modeBlock(scene)]), { what: `last deletion error: ${errorOf(row)}`, until: null }],
    change:
      mode === 'delete'
        ? 'deletion by a sweep, or manual deletion, which is detected automatically'
        : `manual deletion, which is detected automatically${row.lease_id === null ? '' : `; or a retry with leasehold stop ${row.lease_id}`}`,
    outlook: blocks.length > 0 ? whileBlocked(blocks, bySweeps, scene.now) : bySweeps,
  }
}

const inReview = (scene: Scene, row: RemovalRow, removal: Removal, why: string): Answer => {
  const isMissing = awaitsAcknowledgement(stoppedOf(row))
  const acknowledge = `admin removals acknowledge ${row.id} --fingerprint ${fingerprintOf(row).slice(0, 12)} --reason TEXT`
  const next = isMissing
    ? ['Find out why the resource is missing.', step(acknowledge, 'then delete the rest')]
    : ['Fix the cause above at the provider.', ...retryNow(scene, row, removal)]
  return {
    text: 'The removal needs manual review.',
    heldBack: [{ what: why, until: null }],
    change: isMissing
      ? `acknowledging the missing resources: leasehold admin removals show ${row.id}`
      : 'manual review: the removal-needs-person finding gives the cause',
    outlook: { result: 'Will not be deleted until the removal has had a manual review.', next: [...next, inspect(row)] },
  }
}

const unreachable = (why: string, next: string): Answer => ({
  text: 'The account of the resource cannot be reached.',
  heldBack: [{ what: `account problem: ${why}`, until: null }],
  change: 'a coordinator that reaches the account',
  outlook: { result: 'Will be deleted only when the account is reachable again, within a minute of that.', next: [next, checkAccount] },
})

const failing = (scene: Scene, row: RemovalRow, removal: Removal, at: number): Answer => {
  const { refusal, budgetSince } = removal
  const fixes = { blocked: 'First lift the block above at the provider, or undo the change.', denied: 'First grant the permission above.' }
  const fix =
    refusal === 'blocked' || refusal === 'denied' ? fixes[refusal] : 'If the error persists, fix the cause; retries need no action.'
  const ends = budgetSince === null ? '' : ` Retries end at ${stamp(budgetSince + retryBudgetMs)}, and sweeps take over.`
  const needs = refusal === 'denied' ? ' That retry will fail unless the permission below is granted first.' : ''
  const next = [fix, ...retryNow(scene, row, removal), inspect(row)]
  return {
    text: 'Deletion failed and will be retried.',
    heldBack: [...lastFailure(row), ...(refusal === 'blocked' ? [] : scene.problems)],
    change: `the retry at ${stamp(at)}`,
    outlook:
      refusal === 'blocked'
        ? { result: `Will not be deleted until the cause below is fixed. The next retry is at ${stamp(at)}.${ends}`, next }
        : {
            result: `Will be deleted if the retry at ${stamp(at)} succeeds${removal.kind === 'orphan' ? ' and finds it unchanged' : ''}.${needs}${ends}`,
            next,
            at,
            mayFail: true,
          },
  }
}

/** The removal's finding knows which signs keep it. */
const keptRemedy = ({ owner }: Scene, row: RemovalRow): string => {
  const finding = owner.findings.find(({ code }) => code === 'kept' || code === 'kept-overdue')
  const { signs = [], foreignIds } = JSON.parse(finding?.evidence ?? '{}') as { signs?: SignCode[]; foreignIds?: string[] }
  return signs.length === 0 ? 'To allow deletion, remove the cause above.' : remedyText(signs, row.lease_id ?? row.instance_id, foreignIds)
}

/** The state machine would read next, so the removal continues when its row is due. */
const continuing = (scene: Scene, row: RemovalRow, removal: Removal): Answer => {
  const { now } = scene
  const at = row.lock_owner === null ? Math.max(now, row.due_at ?? now) : now
  const answer = (text: string, result: string, change: string, heldBack: readonly Blocker[] = []): Answer => ({
    text,
    heldBack,
    change,
    outlook: { result, next: [inspect(row)], at, mayFail: row.failures > 0 },
  })
  if (removal.refusal === 'protected')
    return {
      verdict: 'held',
      text: blockedText(row, removal),
      heldBack: [{ what: row.held_by ?? '', until: null }],
      change: `removing the cause, which is checked again at ${stamp(at)}${orClose(row)}`,
      outlook: {
        result: `Will not be deleted until the cause below is removed. Deletion then resumes by itself; the next check is at ${stamp(at)}.`,
        next: [keptRemedy(scene, row), inspect(row)],
      },
    }
  const waits = waitsUntil(row)
  if (waits !== null) {
    const result = `Will be deleted at ${stamp(waits)}, when the provider's rate limit allows it.`
    const change = `the rate limit allowing the call at ${stamp(waits)}`
    return answer("Deletion is waiting for the provider's rate limit.", result, change, [waiting(waits), ...lastFailure(row)])
  }
  const disksUntil = removal.baseline?.vanished?.disksUntil ?? 0
  if (disksUntil > now && row.failures === 0)
    return {
      text: 'The machine vanished for an unknown cause, so its disks are kept for a while.',
      heldBack: [{ what: 'the waiting time of the disks', until: disksUntil }],
      change: 'the end of that time, or a hold',
      outlook: {
        result: `The remaining resources will be deleted at ${stamp(disksUntil)}: ${remainingTexts(row, null).join(', ')}.`,
        next: [step(`hold add ${row.lease_id ?? row.instance_id} --reason TEXT`, 'keep them')],
        at: disksUntil,
      },
    }
  if (removal.phase === 'verifying') {
    const [accepted, deadline] = [stamp(removal.acceptedAt), removal.acceptedAt + acceptedForMs]
    const retry = stamp(deadline + nextTryMs(removal.kind, row.failures + 1))
    const otherwise = `If the provider has not begun by ${stamp(deadline)}, the call counts as failed and is repeated at about ${retry}.`
    const result = `Is being deleted: the provider accepted the call at ${accepted}. ${now > deadline ? 'It has an hour to finish.' : otherwise}`
    const heldBack = [{ what: 'verification of the deletion', until: null }, ...lastFailure(row)]
    return answer(
      'The provider accepted the deletion, which is not verified yet.',
      result,
      `verification of the deletion; next check at ${stamp(at)}`,
      heldBack,
    )
  }
  if (row.failures > 0) return failing(scene, row, removal, at)
  if (row.held_by !== null) {
    const lifted = answer(`Deletion was blocked by ${row.held_by}, which has ended.`, `Will be deleted at ${stamp(at)}.`, 'a new hold')
    return {
      ...lifted,
      outlook: {
        ...lifted.outlook,
        next: [step(`hold add ${row.lease_id ?? row.instance_id} --reason TEXT`, 'keep it; otherwise no action is needed')],
      },
    }
  }
  if (row.error !== null) {
    const result = `Will be deleted ${row.retry_at === null ? 'when the wait ends' : `at ${stamp(at)}`}.`
    return answer('Deletion is waiting, and resumes automatically.', result, 'the end of the wait', [{ what: row.error, until: null }])
  }
  return answer('Deletion is in progress.', 'Is being deleted now.', 'verification of the deletion, or failure of this attempt')
}

/** A block cannot undo a call that was made before it. */
const hasPendingCall = ({ owner }: Scene, row: RemovalRow): boolean =>
  row.state === 'verifying' || (row.lock_owner !== null && owner.audit.findLast((one) => one.removal_id === row.id)?.kind === 'intent')

const blocked = (scene: Scene, row: RemovalRow, { removal, block }: Facts, blocks: readonly Blocker[]): Answer => {
  const byMode = removal.kind === 'orphan' && scene.mode !== 'delete'
  const then = continuing(scene, row, removal)
  const heldBack = [
    ...blocks,
    ...(byMode ? [modeBlock(scene)] : []),
    ...(removal.refusal === 'protected' ? then.heldBack : lastFailure(row)),
  ]
  // A blocked removal checks again every minute, and at once when a block is lifted.
  const isPolling = row.held_by !== null && then.outlook.at !== undefined && row.failures === 0 && then.heldBack.length === 0
  const after = byMode ? reportOnly(scene.mode) : { ...then.outlook, ...(isPolling ? { at: scene.now } : {}) }
  const unnamed = blocks.length === 0 && !byMode ? [{ what: block ?? '', until: null, lift: inspect(row) }] : []
  const outlook = byMode && blocks.length === 0 ? after : whileBlocked([...blocks, ...unnamed], after, scene.now)
  const [first, ...others] = remainingOf(row, removal.attempt.machine)
  const rest = others.length === 0 ? '' : ` Everything else: ${outlook.result}`
  const pending = `${first?.nativeId ?? 'A resource'} may be deleted anyway: its delete call was sent before the block.`
  return {
    verdict: 'held',
    text: blockedText(row, removal),
    heldBack: [...unnamed, ...heldBack],
    change: `lifting the block, which resumes deletion immediately${orClose(row)}`,
    outlook: hasPendingCall(scene, row) ? { ...outlook, result: pending + rest } : outlook,
  }
}

const answerOf = (scene: Scene, work: RemovalWork, facts: Facts): Answer => {
  const [row, { removal }, blocks] = [work.removal, facts, scene.blocksOn(work.target)]
  if (removal.phase === 'exhausted') return exhausted(scene, row, removal, blocks)
  if (work.backendMissing)
    return unreachable(`backend ${row.backend} no longer exists`, 'Add the backend again, or delete the resource manually.')
  const reached = stoppedOf(row)?.unreached
  const next = nextStep({ ...facts, reads: { account: reached === undefined ? null : { why: errorOf(row), reached } } })
  const withBlocks = (answer: Answer): Answer =>
    blocks.length === 0
      ? answer
      : { ...answer, heldBack: [...blocks, ...answer.heldBack], outlook: whileBlocked(blocks, answer.outlook, scene.now) }
  if (next.kind === 'none' || next.kind === 'review')
    return withBlocks(inReview(scene, row, removal, next.kind === 'review' ? next.why : errorOf(row)))
  if (next.kind === 'wait' && next.reason === 'blocked') return blocked(scene, row, facts, blocks)
  if (next.kind === 'wait' && next.reason === 'other-account')
    return withBlocks(unreachable(next.why, `To continue, ${restoreCredentialsText(row.scope)}.`))
  if (next.kind === 'wait' && next.reason === 'no-provider')
    return withBlocks(unreachable(missingProvider(row.provider), 'Run a coordinator that has the provider.'))
  return continuing(scene, row, removal)
}

const closed = ({ provider }: Scene, { removal: row, config }: RemovalWork, { removal }: Facts): Answer => {
  const how = manualSteps(remainingOf(row, removal.attempt.machine), provider, config)
  return {
    verdict: 'ended',
    reason: null,
    text: `${row.closed_by ?? 'An unknown user'} closed the removal without verifying deletion: ${row.closed_reason ?? 'no reason recorded'}.`,
    heldBack: [],
    change: 'manual deletion, or a sweep that finds the remaining resources as a complete group',
    outlook: {
      result:
        'Deletion will not be retried. A sweep may find a complete group as an orphan; delete any other remaining resources manually.',
      next: [...(how === '' ? [] : [`To delete them now: ${how}`]), inspect(row)],
    },
  }
}

export const concludeRemoval = (scene: Scene, row: RemovalRow): Conclusion => {
  if (row.state === 'gone') {
    const text = 'The resource was deleted, and the deletion was verified.'
    return { verdict: 'gone', reason: null, text, heldBack: [], change: final, outlook: deleted(row.id, row.gone_at) }
  }
  const work = scene.works.get(row.id)
  if (!work) throw new Error(`removal ${row.id} has no create attempt`)
  const facts = factsOf(scene.context, work)
  const answer = facts.removal.phase === 'finished' ? closed(scene, work, facts) : answerOf(scene, work, facts)
  const conclusion = { verdict: 'inFlight', reason: 'inFlight.removal-open', ...answer }
  if (remainingMachine(facts) === null) return conclusion
  const isPostponed = facts.block !== null || facts.removal.refusal === 'protected' || isUnderReview(facts.removal)
  return withBackstopOf(scene, conclusion, { attempt: work.attempt, isPostponed })
}
