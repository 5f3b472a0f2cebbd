/** Records what a sweep leaves waiting for approval, and reports it. */
import { sha256 } from '../../lib/sha256.ts'
import { bindRefs, joinWait, keepsWaiting, type ApprovalWait } from '../../model/sweep/approval-wait.ts'
import { entriesToApprove, waitingPlanOf } from '../../model/sweep/limits.ts'
import { readEvidenceOf } from '../../model/findings/evidence.ts'
import type { Tx } from '../../store/store.ts'
import { listFindings, openAbout } from '../../store/findings.ts'
import { reportFinding, resolveAbout, systemActor } from '../record.ts'
import { dropOutdatedPlans, planPlace, saveWait, waitingPlans } from './approval-wait.ts'
import { entriesOf } from './approved.ts'
import { openFindingsOf } from './findings.ts'
import type { Inspected } from './inspected.ts'
import type { SweepWork } from './load.ts'
import { countsIn, refOf, type Planned } from './plan.ts'

/**
 * Returns a test of whether this sweep evaluated all of a plan's targets. Each must be in a location that was listed, and either have a
 * verdict or no longer have an open `orphan` finding. Call it after the sweep's findings are written.
 */
const evaluatedAll = async (tx: Tx, work: SweepWork, inspected: Inspected): Promise<(targets: readonly string[]) => boolean> => {
  const { scope, inventory, classified, rechecks } = inspected
  const withVerdict = new Set(classified.flatMap(({ verdict, target }) => (verdict.kind === 'unseen' ? [] : [target])))
  // An orphan whose tags were changed has no verdict, but a lookup by id has shown that no plan can include it.
  const unread = (await openFindingsOf(tx, work, scope)).filter(
    (row) => row.code === 'orphan' && !withVerdict.has(row.target_id) && rechecks.get(row.id)?.hidden !== false,
  )
  const unreadTargets = new Set(unread.map((row) => row.target_id))
  return (targets) => targets.every((target) => countsIn(work, inventory)({ target }) && !unreadTargets.has(target))
}

/** @param plan null if this sweep may delete nothing */
export const recordWaiting = async (
  tx: Tx,
  work: SweepWork,
  inspected: Inspected,
  plan: Planned | null,
  before: ApprovalWait,
): Promise<void> => {
  const { scope, classified } = inspected
  const { project, name } = work.backend
  const place = planPlace(work.backend, scope)
  const waiting = waitingPlanOf(plan?.decision)
  const orphans = new Set(classified.flatMap(({ verdict, target }) => (verdict.kind === 'orphan' ? [target] : [])))
  const wasEvaluated = await evaluatedAll(tx, work, inspected)
  await dropOutdatedPlans(tx, place, (row) => {
    const entries = entriesOf(row)
    if (row.id === waiting?.id || !wasEvaluated(entries.map(({ target }) => target))) return false
    // A plan that an operator saved has no successor, so it lasts while it can delete anything.
    return (plan !== null && (row.made_by === systemActor || row.why !== null)) || !entries.some(({ target }) => orphans.has(target))
  })
  const binding = work.settings.mode.value === 'delete' ? [] : await waitingPlans(tx, place)
  const planned = binding.flatMap(entriesOf).map(({ ref }) => ref)
  // In approve mode, `explain` promises an approval before the quarantine has ended.
  const found = work.settings.mode.value === 'approve' ? classified.filter(({ target }) => orphans.has(target)) : []
  const wait = bindRefs(before, [...planned, ...found.flatMap(({ group }) => group.ref ?? [])])
  const target = { type: 'backend', id: `${project}/${name}`, name }
  if (waiting === null) {
    await saveWait(tx, place, wait)
    const open = await openAbout(tx, 'plan-waiting', 'backend', target.id)
    if (open && wasEvaluated(readEvidenceOf('plan-waiting', open).targets ?? []))
      await resolveAbout(tx, 'backend', [target.id], 'plan-waiting')
    return
  }
  const targets = waiting.entries.map((entry) => entry.target)
  const notified = sha256(JSON.stringify(targets))
  await saveWait(tx, place, { ...(keepsWaiting(waiting) ? joinWait(wait, waiting.entries.map(refOf), work.limits) : wait), notified })
  // The backends of one account make the same plan, which needs one review.
  const reports = await listFindings(tx, { project, state: 'open', codes: ['plan-waiting'], limit: 1_000 })
  const isReported = reports.some((row) => row.target_id !== target.id && readEvidenceOf('plan-waiting', row).plan === waiting.id)
  if (isReported) return resolveAbout(tx, 'backend', [target.id], 'plan-waiting')
  const freesItself = entriesToApprove(waiting).length === 0
  await reportFinding(tx, {
    code: 'plan-waiting',
    project,
    scope,
    target,
    message: `${waiting.why}, so ${waiting.limit === 'person' ? 'the deletion needs approval' : 'nothing was deleted'}; ${waiting.whatToDo}`,
    evidence: { plan: waiting.id, targets, ...(freesItself && { freesItself }) },
    wasReported: notified === wait.notified,
  })
}
