/** Records operator actions on safety controls in the audit log, next to the deletions (I7). */
import { uuidv7Hex } from '../lib/ids.ts'
import { LeaseholdError } from '../model/errors.ts'
import type { Ref, RemovalId, ScopeId } from '../model/ids.ts'
import { appendAudit } from '../store/audit.ts'
import type { Tx } from '../store/store.ts'
import type { Actor } from './actor.ts'

/** Returns the reason without surrounding space. @throws LeaseholdError bad_request if it is empty */
export const requireReason = (text: string): string => {
  const reason = text.trim()
  if (reason === '') throw new LeaseholdError('bad_request', 'reason: must not be empty; it is recorded in the audit log')
  return reason
}

/** @param body without secrets: it is never deleted */
export const auditOperator = (
  tx: Tx,
  actor: Pick<Actor, 'name'>,
  about: { project: string | null; scope: string | null; ref?: Ref; removalId?: RemovalId },
  body: { action: string } & Record<string, unknown>,
): Promise<void> =>
  appendAudit(tx, [
    {
      id: `au_${uuidv7Hex(tx.now)}`,
      kind: 'operator',
      intent_id: null,
      removal_id: about.removalId ?? null,
      project: about.project,
      scope: about.scope as ScopeId | null,
      ref: about.ref ?? null,
      actor: actor.name,
      body,
    },
  ])
