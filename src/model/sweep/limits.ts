/**
 * A sweep's plan, and its limits on count and share (I8). A plan within the limits starts, with a single canary for each new kind of
 * deletion. A plan beyond them does not start at all until an operator approves it by its hash.
 */
import { counted } from '../../lib/counted.ts'
import { compare } from './group.ts'

export interface PlanEntry {
  /** `provider/location/native-id` of the group's leader. */
  target: string
  provider: string
  /** The kind of the group's leader. */
  kind: string
  /** The orphan's reason code. */
  rule: string
  fingerprint: string
  /** Each member's provider state, such as `running`. Missing in plans of older versions, and then not compared. */
  states?: string
  /** Its earlier removal was dropped and it has not changed since, so it queues behind the others of its kind and rule. */
  dropped?: true
  /** Its machine was started after it was seen stopped, so it is deleted only with approval. */
  restarted?: true
  /** It was in a plan that exceeded the limit per sweep or the share, so any plan with it needs approval. */
  awaitsApproval?: boolean
  /** It is deleted only with approval, because of the mode or of a plan that was saved outside `delete` mode. */
  isBound?: boolean
}

export interface LimitPolicy {
  perSweep: number
  sharePercent: number
  perDay: number
  /** This many deletions in a sweep pass whatever their share. Default: 1. */
  shareExempt?: number
}
export const defaultLimits: LimitPolicy = { perSweep: 10, sharePercent: 5, perDay: 100 }

/** Unless the user has set a share, a sweep may delete this many orphans whatever their share. Prune has no such exemption. */
export const defaultShareExempt = 10

/** The canary state of one (provider, kind, rule). */
export interface Canary {
  stage: 0 | 1 | 2
  /** Started removals that are neither verified nor failed yet. */
  inFlight: number
}
export const freshCanary: Canary = { stage: 0, inFlight: 0 }
const allowances = { 0: 1, 1: 3, 2: Number.POSITIVE_INFINITY } as const

export const canaryKey = (entry: Pick<PlanEntry, 'provider' | 'kind' | 'rule'>): string => `${entry.provider}/${entry.kind}/${entry.rule}`

/** A verified batch advances one stage, and a failure resets to the first. An unfinished batch changes nothing. */
export const canaryAfter = (before: Canary, batch: { gone: number; failed: number; inFlight: number }): Canary => {
  const inFlight = batch.inFlight
  if (batch.failed > 0) return { stage: 0, inFlight }
  const grown = batch.gone > 0 && inFlight === 0 && before.stage < 2
  return { stage: grown ? ((before.stage + 1) as 1 | 2) : before.stage, inFlight }
}

/** A removal that a sweep started. */
export interface Begun extends Pick<PlanEntry, 'provider' | 'kind' | 'rule'> {
  /** In ms. The removals of one plan have the same value. */
  openedAt: number
  gone: boolean
  /** It waits for an operator or was dropped, so it neither advances the canary nor blocks it. */
  stopped: boolean
  /** Whether any try failed, even if a later one succeeded. */
  failed: boolean
}

/**
 * Derives the canary state of each (provider, kind, rule) from the removals so far. A failed removal resets the stage, but no longer counts
 * as in flight, so it blocks no other.
 */
export const canariesOf = (begun: readonly Begun[]): Map<string, Canary> => {
  const canaries = new Map<string, Canary>()
  const batches = Map.groupBy(
    begun.toSorted((a, b) => a.openedAt - b.openedAt),
    (one) => `${one.openedAt} ${canaryKey(one)}`,
  )
  for (const batch of batches.values()) {
    const key = canaryKey(batch[0] as Begun)
    const before = canaries.get(key) ?? freshCanary
    const failed = batch.filter((one) => one.failed).length
    const inFlight = batch.filter((one) => !one.failed && !one.gone && !one.stopped).length
    const after = canaryAfter(before, { gone: batch.filter((one) => one.gone).length, failed, inFlight })
    canaries.set(key, { stage: after.stage, inFlight: before.inFlight + inFlight })
  }
  return canaries
}

export interface PlanContext {
  /** The managed groups in the scope, including those in the plan. */
  oursInScope: number
  /** Removals that sweeps began in the scope in the last 24 h. */
  begunInLastDay: number
  canaries: ReadonlyMap<string, Canary>
  /** SHA-256 in hex. */
  hash: (text: string) => string
}

export interface WaitingPlan<E extends PlanEntry = PlanEntry> {
  kind: 'wait'
  id: string
  entries: readonly E[]
  /** `day`: it fits the daily limit once older removals no longer count. `day-size`: it never does. `person`: no limit is involved. */
  limit: 'sweep' | 'share' | 'earlier' | 'day' | 'day-size' | 'person'
  allowed: number
  why: string
  whatToDo: string
}

export type PlanDecision<E extends PlanEntry = PlanEntry> =
  | { kind: 'empty' }
  | { kind: 'begin'; id: string; entries: readonly E[]; later: readonly E[]; why: string | null; waiting?: WaitingPlan<E> }
  | WaitingPlan<E>

/** The plan that a sweep saves for approval. Other entries may begin beside it. */
export const waitingPlanOf = <E extends PlanEntry>(decision: PlanDecision<E> | undefined): WaitingPlan<E> | null => {
  if (decision?.kind === 'begin') return decision.waiting ?? null
  return decision?.kind === 'wait' ? decision : null
}

export const needsPerson = ({ restarted, isBound }: PlanEntry): boolean => restarted === true || isBound === true

/** The entries of a waiting plan that no sweep deletes without approval. */
export const entriesToApprove = <E extends PlanEntry>(plan: WaitingPlan<E> | null): readonly E[] =>
  plan?.limit === 'day' ? plan.entries.filter(needsPerson) : (plan?.entries ?? [])

const inOrder = <E extends PlanEntry>(entries: readonly E[]): E[] =>
  entries.toSorted((a, b) => compare(a.target, b.target) || compare(a.fingerprint, b.fingerprint))

/** Whether the entry is still what was reviewed. A machine that was stopped or started since is not, although its quarantine continues. */
export const isAsShown = (shown: PlanEntry, now: PlanEntry): boolean =>
  shown.fingerprint === now.fingerprint && shown.rule === now.rule && (shown.states === undefined || shown.states === now.states)

const shownOf = ({ target, provider, kind, rule, fingerprint, states }: PlanEntry): string[] => [
  target,
  provider,
  kind,
  rule,
  fingerprint,
  ...(states === undefined ? [] : [states]),
]

/** The id identifies exactly these targets as they were shown, in any order. */
export const planId = (entries: readonly PlanEntry[], hash: (text: string) => string): string =>
  `pl_${hash(JSON.stringify(inOrder(entries).map(shownOf)))}`

/** A prefix that is short enough to type and long enough to be unique. */
export const shortPlanId = (id: string): string => id.slice(0, 15)

/** A larger plan cannot be reviewed, so it cannot be approved and is not stored. */
export const mostApprovable = 2000

/** Never less than 1, or a small scope could never be cleaned at all. */
export const allowedPerSweep = (oursInScope: number, policy: LimitPolicy): number =>
  Math.max(1, Math.min(policy.perSweep, Math.max(policy.shareExempt ?? 1, Math.floor((oursInScope * policy.sharePercent) / 100))))

/** The most deletions that one plan can start without approval. */
export const allowedPerPlan = (oursInScope: number, policy: LimitPolicy): number =>
  Math.min(allowedPerSweep(oursInScope, policy), policy.perDay)

const beyond = (
  entries: readonly PlanEntry[],
  context: PlanContext,
  policy: LimitPolicy,
): Pick<WaitingPlan, 'limit' | 'allowed' | 'why'> | null => {
  const count = entries.length
  const allowed = allowedPerSweep(context.oursInScope, policy)
  if (count > allowed) {
    if (count > Math.max(1, policy.perSweep))
      return { limit: 'sweep', allowed, why: `the plan deletes ${count} groups, and the limit per sweep is ${allowed}` }
    return {
      limit: 'share',
      allowed,
      why: `the plan deletes ${count} of ${context.oursInScope} groups, and the limit per sweep is ${allowed} (based on ${policy.sharePercent}% of all groups)`,
    }
  }
  if (count > policy.perDay)
    return {
      limit: 'day-size',
      allowed: policy.perDay,
      why: `the plan deletes ${counted(count, 'group')}, and the limit per day is ${policy.perDay}`,
    }
  if (entries.some((entry) => entry.awaitsApproval))
    return { limit: 'earlier', allowed: 0, why: 'the plan includes resources of an earlier plan that exceeded the limits' }
  const remaining = Math.max(0, policy.perDay - context.begunInLastDay)
  if (count > remaining)
    return {
      limit: 'day',
      allowed: remaining,
      why: `the plan deletes ${counted(count, 'group')}, and ${context.begunInLastDay} of the ${policy.perDay} removals allowed per day were started in the last 24 h`,
    }
  return null
}

/**
 * Selects the entries that start now: per (provider, kind, rule) first 1, then 3, then the rest. Previously dropped entries come last, so
 * that they take no slot from an untried one.
 */
const staged = <E extends PlanEntry>(entries: readonly E[], canaries: ReadonlyMap<string, Canary>): { now: E[]; later: E[] } => {
  const remaining = new Map<string, number>()
  const now: E[] = []
  const later: E[] = []
  for (const entry of entries.toSorted((a, b) => Number(a.dropped ?? false) - Number(b.dropped ?? false))) {
    const key = canaryKey(entry)
    const canary = canaries.get(key) ?? freshCanary
    const room = remaining.get(key) ?? allowances[canary.stage] - canary.inFlight
    if (room >= 1) now.push(entry)
    else later.push(entry)
    remaining.set(key, room >= 1 ? room - 1 : room)
  }
  return { now, later }
}

const tooMany = 'that is too many to review: find out why so much is orphaned, and put a hold on what must stay'
const reviewAndApprove = (id: string): string =>
  `review it with "leasehold plans ${shortPlanId(id)}", then run "leasehold plans approve ${shortPlanId(id)} --reason TEXT"`

const personText = (entries: readonly PlanEntry[]): string => {
  const restarted = entries.flatMap((entry) => (entry.restarted ? [entry.target] : []))
  const bound = entries.length - restarted.length
  return [
    ...(restarted.length > 0 ? [`someone started ${restarted.join(', ')} after a sweep had seen it stopped`] : []),
    ...(bound > 0
      ? [`${counted(bound, 'orphan was', 'orphans were')} found in approve mode, planned in report mode or left out of an approval`]
      : []),
  ].join('; ')
}

/** @param eligible orphans whose quarantine has ended */
export const planRemovals = <E extends PlanEntry>(
  eligible: readonly E[],
  context: PlanContext,
  policy: LimitPolicy = defaultLimits,
): PlanDecision<E> => {
  if (eligible.length === 0) return { kind: 'empty' }
  const waitFor = (entries: readonly E[], cause: Pick<WaitingPlan, 'limit' | 'allowed' | 'why'>): WaitingPlan<E> => {
    const id = planId(entries, context.hash)
    const approval = entries.length > mostApprovable ? tooMany : reviewAndApprove(id)
    const whatToDo = cause.limit === 'day' ? `${approval}, or wait until the daily limit has room` : approval
    return { kind: 'wait', id, entries, ...cause, whatToDo }
  }
  const entries = inOrder(eligible)
  // An orphan that needs a person delays no other.
  const asked = entries.filter(needsPerson)
  const automatic = entries.filter((entry) => !needsPerson(entry))
  const byPerson = (): WaitingPlan<E> => waitFor(asked, { limit: 'person', allowed: 0, why: personText(asked) })
  if (automatic.length === 0) return byPerson()
  const limit = beyond(automatic, context, policy)
  if (limit) return waitFor(entries, limit)
  const { now, later } = staged(automatic, context.canaries)
  const why = later.length === 0 ? null : `${later.length} wait until the first deletions of their kind and rule are verified`
  return { kind: 'begin', id: planId(automatic, context.hash), entries: now, later, why, ...(asked.length > 0 && { waiting: byPerson() }) }
}
