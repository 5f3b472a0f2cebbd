/** Authorization for applications. They belong to no project, so project-scoped tokens are always refused. */
import { requireGlobalAdmin, requireOperator, forbid, type Actor } from '../engine/actor.ts'

const requireEveryProject = (actor: Actor): void => {
  if (actor.project !== null)
    forbid(`applications are not project-scoped and need a token for all projects; this token is limited to project ${actor.project}`)
}

/** Any global token may read. */
export const mayRead = requireEveryProject

/** Planning contacts repositories and Swarms. */
export const mayPlan = (actor: Actor): void => {
  requireEveryProject(actor)
  if (actor.role === 'user') forbid('this action needs the role operator, approver or admin; this token has the role user')
}

/** An approver may apply only an exact plan. */
export const mayApply = (actor: Actor, approve: string | undefined): void => {
  requireEveryProject(actor)
  if (actor.role === 'user')
    forbid('this action needs the role operator or admin, or approver for an approved plan; this token has the role user')
  if (actor.role === 'approver' && approve === undefined)
    forbid('an approver can only sync a specific plan: pass its hash in "approve", or use a token with the role operator or admin')
}

/** Only a role that may apply a plan sees the values of all its changed fields. */
export const seesValues = ({ role }: Actor): boolean => role === 'approver' || role === 'operator' || role === 'admin'

export const mayLetPass = (actor: Actor): void => {
  requireEveryProject(actor)
  requireOperator(actor)
}

export const mayChangeControllers = requireGlobalAdmin

/** After this, Leasehold no longer looks for that data. */
export const mayGiveUpVolumes = requireGlobalAdmin
