/** Freeze requests. No removal starts in a frozen scope; `*` freezes all scopes. */
import { iso } from '../../../lib/iso-time.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import type { FreezeView } from '../../../model/wire/status.ts'
import { appendEvents } from '../../../store/events.ts'
import { everyScope, freeze, listFreezes as list, unfreeze, type FreezeRow } from '../../../store/holds.ts'
import { wakeBlockedRemovals } from '../../../store/removal-writes.ts'
import type { Session } from '../../../store/store.ts'
import { requireFull, requireOperator, type Actor } from '../../actor.ts'
import { postponeForFreeze, restoreAfterFreeze, shortfallFields } from '../../backstop/warnings.ts'
import type { EngineContext } from '../../context.ts'
import { event } from '../../record.ts'
import { auditOperator } from '../../operator-audit.ts'
import { requireScope, scopesOfProject } from '../access/scopes.ts'
import { refuseEndless } from './hold-endless.ts'

const freezeView = (row: FreezeRow): FreezeView => ({
  scope: row.scope,
  reason: row.reason,
  createdBy: row.created_by,
  createdAt: iso(row.created_at),
})

const target = (scope: string) => ({ type: 'scope', id: scope, name: scope })

/** Freezing and unfreezing need the same permission. */
const requireFreezable = async (session: Session, actor: Actor, scope: string): Promise<void> => {
  if (scope !== everyScope) return requireScope(session, actor, scope)
  if (actor.project !== null)
    throw new LeaseholdError(
      'forbidden',
      "freezing or unfreezing all scopes needs an operator token for all projects; specify one of your project's scopes",
    )
}

/**
 * Freezing a frozen scope replaces the reason. The answer warns of a backstop that cannot be postponed.
 * @throws LeaseholdError forbidden, not_found, bad_request
 */
export const addFreeze = async (context: EngineContext, actor: Actor, input: { scope?: string; reason: string }): Promise<FreezeView> => {
  requireOperator(actor)
  const reason = input.reason.trim()
  if (reason === '') throw new LeaseholdError('bad_request', 'reason: must not be empty; it is shown wherever the freeze blocks a removal')
  const scope = input.scope ?? everyScope
  const row = await context.store.write(async (tx) => {
    await requireFreezable(tx, actor, scope)
    if (context.isCi) await refuseEndless(tx, 'freeze', 'scope', scope)
    const frozen = await freeze(tx, { scope, reason, created_by: actor.name })
    await appendEvents(tx, [
      event(tx, 'freeze.added', { scope, reason }, { project: actor.project, actor: actor.name, targets: [target(scope)] }),
    ])
    await auditOperator(tx, actor, { project: actor.project, scope }, { action: 'freeze', scope, reason })
    return frozen
  })
  return { ...freezeView(row), ...shortfallFields(await postponeForFreeze(context, scope), Infinity) }
}

/** A token for one project sees `*` and the scopes of that project's backends. */
export const visibleFreezes = async (session: Session, actor: Actor): Promise<FreezeView[]> => {
  const rows = await list(session)
  if (actor.project === null) return rows.map(freezeView)
  const own = await scopesOfProject(session, actor.project)
  return rows.filter((row) => row.scope === everyScope || own.has(row.scope)).map(freezeView)
}

export const listFreezes = async (context: EngineContext, actor: Actor): Promise<FreezeView[]> => {
  requireFull(actor)
  return context.store.read((session) => visibleFreezes(session, actor))
}

/**
 * Blocked removals are retried at once.
 * @param reason recorded in the audit log
 * @throws LeaseholdError forbidden, not_found when the scope is not frozen
 */
export const removeFreeze = async (context: EngineContext, actor: Actor, scope: string, reason?: string): Promise<FreezeView> => {
  requireOperator(actor)
  const row = await context.store.write(async (tx) => {
    const frozen = (await list(tx)).find((one) => one.scope === scope)
    await requireFreezable(tx, actor, scope)
    if (!frozen)
      throw new LeaseholdError(
        'not_found',
        scope === everyScope ? 'there is no global freeze' : `scope "${scope}" is not frozen; see "leasehold freeze --list"`,
      )
    await unfreeze(tx, scope)
    await appendEvents(tx, [
      event(tx, 'freeze.removed', { scope }, { project: actor.project, actor: actor.name, targets: [target(scope)] }),
    ])
    await auditOperator(tx, actor, { project: actor.project, scope }, { action: 'unfreeze', scope, reason: reason ?? null })
    await wakeBlockedRemovals(tx)
    return frozen
  })
  context.signals.wake('remove')
  const warning = await restoreAfterFreeze(context, scope)
  return { ...freezeView(row), ...(warning !== null && { warning }) }
}
