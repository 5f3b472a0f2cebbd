/** An approver decides about orphans, so that role may hold one orphan, and lift its own hold again. */
import type { HoldRow } from '../../../store/holds.ts'
import type { Session } from '../../../store/store.ts'
import { forbid, isOperator, ownerOf, seesProject, type Actor } from '../../actor.ts'
import { withMember } from '../../explain/resolve.ts'
import type { ResourceName } from './hold-target.ts'

export const requireHolder = (actor: Actor): void => {
  if (isOperator(actor) || (actor.role === 'approver' && actor.onlyLease === null)) return
  forbid(
    `this request needs the role operator or admin, or approver for an orphan; this token is ${actor.onlyLease ? 'a lease token' : actor.role}`,
  )
}

/** @param name null unless the target is a resource */
export const requireMayHold = async (session: Session, actor: Actor, target: string, name: ResourceName | null): Promise<void> => {
  if (isOperator(actor)) return
  const findings = name === null ? [] : await withMember(session, name.nativeId)
  const isOrphan = findings.some(
    ({ key, row }) =>
      key === target &&
      row.state === 'open' &&
      (row.code === 'orphan' || row.code === 'protected') &&
      seesProject(actor, row.project ?? ''),
  )
  if (!isOrphan)
    forbid(
      `an approver can hold only an orphan, and "${target}" is not one; name a target from "leasehold findings --code orphan", or ask an operator`,
    )
}

export const requireMayLift = (actor: Actor, hold: HoldRow): void => {
  if (isOperator(actor) || (hold.target_type === 'resource' && hold.owner === ownerOf(actor))) return
  forbid(`an approver can lift only their own hold on an orphan, and ${hold.id} was added by ${hold.created_by}; ask an operator`)
}
