/** Lists audit records for administrators. */
import { iso } from '../../../lib/iso-time.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import type { RemovalId } from '../../../model/ids.ts'
import type { AuditRecordView } from '../../../model/wire/audit.ts'
import { bodyOf, listAudit, type AuditRecord } from '../../../store/audit.ts'
import type { Session } from '../../../store/store.ts'
import { requireAdmin, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { requireKnown } from '../../reports/validate-filters.ts'

const view = (record: AuditRecord): AuditRecordView => ({
  id: record.id,
  seq: record.seq,
  at: iso(record.at),
  kind: record.kind,
  intentID: record.intent_id,
  removalID: record.removal_id,
  project: record.project,
  scope: record.scope,
  ref: record.ref,
  actor: record.actor,
  body: bodyOf(record),
  hash: record.hash,
})

/** A removal that has not started has no audit records, so an empty result needs this check. */
const requireRemoval = async (session: Session, actor: Actor, id: string): Promise<void> => {
  const row = await session.db
    .selectFrom('removals')
    .select('project')
    .where('id', '=', id as RemovalId)
    .executeTakeFirst()
  if (!row || !seesProject(actor, row.project))
    throw new LeaseholdError('not_found', `removal ${JSON.stringify(id)} was not found, or this token cannot read it`)
}

/** Newest first. @throws LeaseholdError forbidden; bad_request for an unknown project, not_found for an unknown removal */
export const readAudit = async (
  context: Pick<EngineContext, 'store' | 'providers'>,
  actor: Actor,
  input: { project?: string; removal?: string; limit: number },
): Promise<AuditRecordView[]> => {
  requireAdmin(actor)
  const records = await context.store.read(async (session) => {
    const project = await requireKnown(context, session, actor, { project: input.project })
    const found = await listAudit(session, { project, removal: input.removal ?? null, limit: input.limit })
    if (found.length === 0 && input.removal !== undefined) await requireRemoval(session, actor, input.removal)
    return found
  })
  return records.map(view)
}
