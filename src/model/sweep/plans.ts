/**
 * Approved plans start exactly the entries that were shown, regardless of the limits. Changed entries are dropped, and none is ever added
 * (I8). An entry that no complete inventory has covered yet waits for the next one.
 */
import { isAsShown, planRemovals, type LimitPolicy, type PlanContext, type PlanDecision, type PlanEntry } from './limits.ts'

export const planStates = ['waiting', 'approved', 'begun', 'dropped'] as const
export type PlanState = (typeof planStates)[number]

/** An approval that could not be used within this time expires. */
export const approvalMs = 86_400_000
/** An unapproved plan is deleted after this time, when it is too stale to be useful. */
export const planMs = 7 * 86_400_000

/** The project of prune's plans. No project can have this name, so only tokens over every project see them. */
export const noProject = '-'
/** The plan's project in events and the audit log. */
export const projectOf = ({ project }: { project: string }): string | null => (project === noProject ? null : project)

export interface ApprovedPlan {
  id: string
  approvedAt: number
  /** The entries that are neither started nor dropped yet. */
  pending: readonly PlanEntry[]
}

export interface Granted<E extends PlanEntry = PlanEntry> {
  id: string
  /** The entries that start now. */
  begin: readonly E[]
  /** Entries that changed, disappeared or got a hold since. This approval does not delete them. */
  dropped: readonly PlanEntry[]
  /** Entries that no complete inventory has covered. */
  pending: readonly PlanEntry[]
}

const granted = <E extends PlanEntry>(
  plan: ApprovedPlan,
  eligible: ReadonlyMap<string, E>,
  counts: (entry: PlanEntry) => boolean,
  now: number,
): Granted<E> => {
  if (now - plan.approvedAt >= approvalMs) return { id: plan.id, begin: [], dropped: plan.pending, pending: [] }
  const begin: E[] = []
  const dropped: PlanEntry[] = []
  const pending: PlanEntry[] = []
  for (const entry of plan.pending) {
    const same = eligible.get(entry.target)
    if (same !== undefined && isAsShown(entry, same)) begin.push(same)
    else if (same !== undefined || counts(entry)) dropped.push(entry)
    else pending.push(entry)
  }
  return { id: plan.id, begin, dropped, pending }
}

/**
 * Selects what starts now: the unchanged entries of approved plans, and the rest as far as the limits allow.
 * @param counts whether this inventory completely covered the entry's location
 */
export const planWith = <E extends PlanEntry>(
  eligible: readonly E[],
  approved: readonly ApprovedPlan[],
  counts: (entry: PlanEntry) => boolean,
  now: number,
  context: PlanContext,
  policy?: LimitPolicy,
): { granted: Granted<E>[]; decision: PlanDecision<E> } => {
  const remaining = new Map(eligible.map((entry) => [entry.target, entry]))
  const all = approved.map((plan) => {
    const one = granted(plan, remaining, counts, now)
    // An entry that changed after its review must not start through the limits in the same sweep.
    for (const entry of [...one.begin, ...one.dropped]) remaining.delete(entry.target)
    return one
  })
  const begun = all.reduce((sum, one) => sum + one.begin.length, 0)
  const rest = planRemovals([...remaining.values()], { ...context, begunInLastDay: context.begunInLastDay + begun }, policy)
  return { granted: all, decision: rest }
}
