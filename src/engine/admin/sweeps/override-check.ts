/** Overrides a failed inventory sanity check: for one backend, its next sweep, and exactly the counts that were shown. */
import { countsText, type SanityOverride } from '../../../model/sweep/inventory.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { readEvidenceOf } from '../../../model/findings/evidence.ts'
import { appendEvents } from '../../../store/events.ts'
import { findBackend, listBackends } from '../../../store/backends.ts'
import { findingsAbout } from '../../../store/findings.ts'
import { projectFor, requireOperator, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { refuseBackend } from '../../reports/validate-filters.ts'
import { event } from '../../record.ts'
import { auditOperator } from '../../operator-audit.ts'

export interface OverrideInput {
  project?: string
  backend: string
  reason: string
}

/**
 * The next listing uses up the override, whatever its counts.
 * @throws LeaseholdError forbidden, bad_request, not_found if the backend has no failed check
 */
export const overrideInventoryCheck = async (context: EngineContext, actor: Actor, input: OverrideInput): Promise<void> => {
  requireOperator(actor)
  const reason = input.reason.trim()
  if (reason === '') throw new LeaseholdError('bad_request', 'letPass: give a reason; it is recorded in the audit log')
  const project = projectFor(actor, input.project)
  await context.store.write(async (tx) => {
    const backend = await findBackend(tx, project, input.backend)
    if (!backend) return refuseBackend(project, input.backend, await listBackends(tx, project))
    const id = `${project}/${backend.name}`
    const finding = (await findingsAbout(tx, 'backend', id)).findLast((row) => row.code === 'counts-implausible' && row.state === 'open')
    if (!finding)
      throw new LeaseholdError(
        'not_found',
        `backend "${backend.name}" has no failed inventory check to override; "leasehold sweep list" shows recent sweeps`,
      )
    const counts = readEvidenceOf('counts-implausible', finding)
    const override: SanityOverride = { by: actor.name, reason, numbers: countsText(counts) }
    await tx.db
      .updateTable('cleanups')
      .set({ let_pass: JSON.stringify(override) })
      .where('id', '=', id)
      .execute()
    const targets = [
      { type: 'backend', id, name: backend.name },
      { type: 'finding', id: finding.id, name: finding.code },
    ]
    await appendEvents(tx, [event(tx, 'sweep.let-pass', { why: finding.message, reason }, { project, actor: actor.name, targets })])
    await auditOperator(
      tx,
      actor,
      { project, scope: backend.scope },
      { action: 'let-counts-pass', backend: backend.name, finding: finding.id, counts, reason },
    )
  })
}
