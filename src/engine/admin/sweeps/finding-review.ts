/** An operator resolves or dismisses a finding. Neither deletes nor protects a resource. */
import { LeaseholdError } from '../../../model/errors.ts'
import type { FindingView } from '../../../model/wire/index.ts'
import { rowsIn } from '../../../store/bulk.ts'
import { appendEvents } from '../../../store/events.ts'
import { requireApprover, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { event, aboutFinding } from '../../record.ts'
import { findingView } from './findings.ts'
import { auditOperator } from '../../operator-audit.ts'

/**
 * A resolved finding opens again if its condition is seen again. A dismissed one stays hidden until its evidence changes.
 * Repeating the request changes nothing.
 * @throws LeaseholdError forbidden, bad_request, not_found
 */
export const reviewFinding = async (
  context: EngineContext,
  actor: Actor,
  id: string,
  input: { action: 'resolve' | 'dismiss'; reason: string },
): Promise<FindingView> => {
  requireApprover(actor)
  const { action } = input
  const reason = input.reason.trim()
  if (reason === '') throw new LeaseholdError('bad_request', `reason: must not be empty; say why you ${action} the finding`)
  const reviewed = await context.store.write(async (tx) => {
    const [row] = await rowsIn(tx, 'findings', 'id', [id], { lock: true })
    const isVisible = row !== undefined && (row.project === null ? actor.project === null : seesProject(actor, row.project))
    if (!isVisible)
      throw new LeaseholdError(
        'not_found',
        `no finding "${id}" exists, or this token cannot change it; "leasehold findings" lists the open ones`,
      )
    if (row.state === 'resolved' || (action === 'dismiss' && row.dismissed_at !== null)) return row
    const outcome =
      action === 'dismiss' ? { dismissed_at: tx.now } : { state: 'resolved' as const, resolved_at: tx.now, dismissed_at: null }
    const values = { ...outcome, reviewed_by: actor.name, review_reason: reason }
    await tx.db.updateTable('findings').set(values).where('id', '=', id).execute()
    const about = { ...aboutFinding(row), actor: actor.name }
    await appendEvents(tx, [event(tx, action === 'dismiss' ? 'finding.dismissed' : 'finding.resolved', { code: row.code, reason }, about)])
    await auditOperator(
      tx,
      actor,
      { project: row.project, scope: row.scope },
      { action: `finding-${action}`, finding: id, code: row.code, target: row.target_id, reason },
    )
    return { ...row, ...values }
  })
  return findingView(context, reviewed)
}
