/**
 * Once a plan has exceeded the limit per sweep or the share, its resources need approval however few of them remain (I8). Otherwise a hold
 * on one resource would release all the others. So do the orphans of a plan that was saved outside `delete` mode, whatever the limits.
 */
import type { SweepMode } from '../settings/sweep.ts'
import type { LimitPolicy, PlanDecision } from './limits.ts'

export interface ApprovalWait {
  /** The refs of orphans, or the keys of prune's units. */
  keys: readonly string[]
  /** The highest limits under which the plan has waited. Restoring a lowered limit therefore releases nothing. */
  limits: LimitPolicy
  /** The refs of the orphans that were found in `approve` mode, planned in `report` mode, or left out of an approval. */
  bound?: readonly string[]
  /** A digest of the targets that the last notification was about. */
  notified?: string
}

export interface WaitFacts {
  /** The keys whose resources may still exist, and are neither in use nor declared again. */
  unresolved: ReadonlySet<string>
  /** One key for each deletion that is wanted, now or after its quarantine. */
  wanted: readonly string[]
  limits: LimitPolicy
  allowedUnder(limits: LimitPolicy): number
}

/** Only a change of the limits ends the whole wait. A smaller plan or a larger account does not. */
export const remainingWait = (wait: ApprovalWait, facts: WaitFacts): ApprovalWait => {
  const keys = new Set(wait.keys.filter((key) => facts.unresolved.has(key)))
  const allowed = facts.allowedUnder(facts.limits)
  const isLifted = allowed > facts.allowedUnder(wait.limits) && facts.wanted.filter((key) => keys.has(key)).length <= allowed
  return keys.size === 0 || isLifted ? { keys: [], limits: facts.limits } : { ...wait, keys: [...keys] }
}

const highest = (a: LimitPolicy, b: LimitPolicy): LimitPolicy => ({
  ...b,
  perSweep: Math.max(a.perSweep, b.perSweep),
  sharePercent: Math.max(a.sharePercent, b.sharePercent),
  perDay: Math.max(a.perDay, b.perDay),
  shareExempt: Math.max(a.shareExempt ?? 1, b.shareExempt ?? 1),
})

export const joinWait = (wait: ApprovalWait, keys: readonly string[], limits: LimitPolicy): ApprovalWait => ({
  ...wait,
  keys: [...new Set([...wait.keys, ...keys])],
  limits: wait.keys.length === 0 ? limits : highest(wait.limits, limits),
})

/** Returns what the wait and the mode mean for the orphans of a ref. */
export const approvalMarks = (wait: ApprovalWait, mode: SweepMode): ((ref: string) => { awaitsApproval: boolean; isBound: boolean }) => {
  const [keys, bound] = [new Set(wait.keys), new Set(wait.bound)]
  return (ref) => ({ awaitsApproval: keys.has(ref), isBound: mode === 'approve' || bound.has(ref) })
}

export const bindRefs = (wait: ApprovalWait, refs: readonly string[]): ApprovalWait =>
  refs.length === 0 ? wait : { ...wait, bound: [...new Set([...(wait.bound ?? []), ...refs])] }

/** The daily limit frees itself, and an orphan that needs a person waits on its own account. */
export const keepsWaiting = (decision: PlanDecision): boolean =>
  decision.kind === 'wait' && decision.limit !== 'day' && decision.limit !== 'person'

/** A release and the objects that it dropped have the same uid, but wait separately. */
export const unitKey = (kind: string, uid: string): string => `${kind}/${uid}`
