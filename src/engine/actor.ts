/** The caller of a request, and the permissions of each role. */
import { LeaseholdError } from '../model/errors.ts'
import type { LeaseId } from '../model/ids.ts'
import { jobMayManage, type Job } from '../model/oidc/job.ts'
import type { Role } from '../model/wire/index.ts'

export interface Actor {
  /** Shown in events and the audit log. */
  name: string
  /** Set for an OIDC identity, whose name can change from one token to the next. */
  owner?: string
  /** Set for the OIDC identity of a CI job. */
  job?: Job
  role: Role
  /** null: every project. */
  project: string | null
  /** Set for a lease token, which can only read, renew and release that lease. */
  onlyLease: LeaseId | null
}

/** The identity that owns leases, counts towards per-owner caps and is compared for fourEyes. */
export const ownerOf = (actor: Actor): string => actor.owner ?? actor.name

export const seesProject = (actor: Actor, project: string): boolean => actor.project === null || actor.project === project
/** The approver role does not include the operator's permissions: sweeps, plans, and holds other than on one orphan. */
export const isOperator = (actor: Actor): boolean => actor.onlyLease === null && (actor.role === 'operator' || actor.role === 'admin')
export const isAdmin = (actor: Actor): boolean => actor.onlyLease === null && actor.role === 'admin'
/** Administers every project, not just one. */
const isGlobalAdmin = (actor: Actor): boolean => isAdmin(actor) && actor.project === null

export const forbid = (message: string): never => {
  throw new LeaseholdError('forbidden', message)
}
export const requireOperator = (actor: Actor): void => {
  if (!isOperator(actor))
    forbid(`this request needs the role operator or admin; this token is ${actor.onlyLease ? 'a lease token' : `${actor.role}`}`)
}
export const requireApprover = (actor: Actor): void => {
  if (actor.onlyLease !== null || (actor.role !== 'approver' && actor.role !== 'admin'))
    forbid(`this request needs the role approver or admin; this token is ${actor.onlyLease ? 'a lease token' : actor.role}`)
}
export const requireAdmin = (actor: Actor): void => {
  if (!isAdmin(actor)) forbid(`this request needs the role admin; this token is ${actor.onlyLease ? 'a lease token' : actor.role}`)
}
export const requireGlobalAdmin = (actor: Actor): void => {
  if (!isGlobalAdmin(actor)) forbid('this request needs the role admin for all projects')
}
/** Rejects lease tokens. */
export const requireFull = (actor: Actor): void => {
  if (actor.onlyLease !== null) forbid('a lease token can only read, renew and release its own lease')
}

/** The project of a request: the named one, else the token's, else `default`. */
export const projectFor = (actor: Actor, named: string | undefined): string => {
  if (named !== undefined && !seesProject(actor, named))
    throw new LeaseholdError('not_found', `project "${named}" does not exist or is not visible to this token`)
  return named ?? actor.project ?? 'default'
}

/** The project that a list is limited to; null: all projects. */
export const listedProject = (actor: Actor, named: string | undefined): string | null =>
  named === undefined ? actor.project : projectFor(actor, named)

export const mayManageLease = (actor: Actor, lease: { id: string; owner: string; project: string; job: string | null }): boolean =>
  actor.onlyLease === null
    ? seesProject(actor, lease.project) &&
      ((lease.owner === ownerOf(actor) && actor.role !== 'reader' && jobMayManage(actor.job, lease.job)) || isOperator(actor))
    : actor.onlyLease === lease.id

/** Why `mayManageLease` is false. */
export const notManageable = (
  actor: Actor,
  lease: { id: string; owner: string; owner_name: string | null },
  verb: string,
): LeaseholdError => {
  const isOtherRun = actor.job !== undefined && actor.role !== 'reader' && lease.owner === ownerOf(actor)
  const owner = isOtherRun ? `another run of ${lease.owner}, under a rule with "isolate: run"` : (lease.owner_name ?? lease.owner)
  return new LeaseholdError('forbidden', `${lease.id} belongs to ${owner}: only its owner, an operator or an admin can ${verb} it`)
}

export const maySeeLease = (actor: Actor, lease: { id: string; project: string }): boolean =>
  actor.onlyLease === null ? seesProject(actor, lease.project) : actor.onlyLease === lease.id
