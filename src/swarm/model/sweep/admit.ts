/**
 * Decides which units start now and which need approval, using the quarantine, limits, canaries and approvals that all sweeps share (I8).
 */
import { joinWait, keepsWaiting, remainingWait, unitKey, type ApprovalWait } from '../../../model/sweep/approval-wait.ts'
import {
  allowedPerSweep,
  canariesOf,
  canaryKey,
  isAsShown,
  planId,
  planRemovals,
  type Begun,
  type LimitPolicy,
  type PlanContext,
  type PlanEntry,
} from '../../../model/sweep/limits.ts'
import { planWith, type ApprovedPlan, type Granted } from '../../../model/sweep/plans.ts'
import { isEligible, type Quarantine } from '../../../model/sweep/quarantine.ts'
import { isRoutine, swarmProvider, unitTarget, type PruneRemoval, type PruneRule, type Unit } from '../../../model/swarm/unit.ts'

export interface Watched extends PlanEntry {
  unit: Unit
  finding: string
  /** When its finding was opened, in ms. Unlike the quarantine, this does not restart when the unit changes. */
  foundAt: number
  quarantine: Quarantine
  /** The hold, freeze or stop that blocks it; null if there is none. */
  blockedBy: string | null
  /** When that ends by itself, in ms; null or missing if it does not. */
  blockedUntil?: number | null
  /** A hold excludes a unit from deletion. A freeze or a stop only postpones it. */
  isHeld: boolean
}

const kindOf = (rule: PruneRule) => ({ provider: swarmProvider, kind: rule === 'undeclared' ? 'objects' : 'release', rule })
/** The entry includes the finding, so that an earlier approval does not cover a unit that was declared again and then dropped again. */
export const entryOf = (unit: Unit, finding: string): PlanEntry => ({
  ...kindOf(unit.rule),
  target: unitTarget(unit),
  fingerprint: unit.fingerprint,
  states: `undeclared (${finding})`,
})

export interface AdmitInput extends Omit<PlanContext, 'canaries'> {
  /** In deletion order. */
  watched: readonly Watched[]
  approved: readonly ApprovedPlan[]
  /** Earlier removals on this Swarm. */
  past: readonly PruneRemoval[]
  /** Whether every kind could be listed. */
  complete: boolean
  wait: ApprovalWait
  /** The uids of releases that this sweep could not evaluate. */
  undecided: readonly string[]
  limits: LimitPolicy
  graceMs: number
  now: number
}

export interface Admitted {
  granted: Granted<Watched>[]
  wait: ApprovalWait
  begin: { one: Watched; plan: string; by: 'person' | 'limits' }[]
  /** The unfinished removals that the canary counts, including those that begin now. */
  canaries: { rule: PruneRule; release: string; waitsForTasks: string | null }[]
  /** The units that start only after approval. */
  waiting: { id: string; entries: readonly Watched[]; why: string; freesItself: boolean } | null
}

const begunOf = ({ state, openedAt, body }: PruneRemoval, { graceMs, now }: AdmitInput): Begun => ({
  ...kindOf(body.rule),
  openedAt,
  gone: state === 'gone' || body.retention !== undefined,
  // An overdue canary that waits for an operator or an apply, not for a timer, does not block other removals.
  stopped: state === 'withdrawn' || state === 'residual' || (body.until === null && now > openedAt + 2 * graceMs),
  failed: body.failures > 0,
})

const countedRemovals = ({ past }: AdmitInput): PruneRemoval[] => past.filter(({ body }) => !isRoutine(body.rule, body.members))

const canariesAfter = (input: AdmitInput): PlanContext['canaries'] => canariesOf(countedRemovals(input).map((one) => begunOf(one, input)))

const isCounted = ({ unit }: Watched): boolean => !isRoutine(unit.rule, unit.objects)
const isReady = (one: Watched): boolean => one.unit.waitsFor === null

const unfinishedCanaries = (begin: Admitted['begin'], input: AdmitInput): Admitted['canaries'] => {
  const open = countedRemovals(input).filter((one) => {
    const { gone, stopped, failed } = begunOf(one, input)
    return !gone && !stopped && !failed
  })
  const beginning = begin.map(({ one }) => one).filter(isCounted)
  return [
    ...open.map(({ release, state, body }) => ({ rule: body.rule, release, waitsForTasks: state === 'draining' ? body.why : null })),
    ...beginning.map(({ unit }) => ({ rule: unit.rule, release: unit.release, waitsForTasks: null })),
  ]
}

/**
 * A single departed application counts as one against the share limit, unless it has too many releases or loses a volume.
 * Several departures at once may be a bad merge, so each of their releases counts. Disposable releases do not count.
 */
const shareCount = (plan: readonly Watched[], { watched, limits }: AdmitInput): number => {
  const departed = plan.filter(({ unit }) => unit.rule === 'departed')
  const applications = new Set(departed.map(({ unit }) => unit.application))
  const releases = watched.filter(({ unit }) => applications.has(unit.application))
  const asOne = applications.size === 1 && releases.length <= limits.perSweep && releases.every(({ unit }) => unit.volumeNames.length === 0)
  const { length } = plan.filter(({ unit }) => !unit.isDisposable)
  return asOne ? length - departed.length + 1 : length
}

/** Lifts the share limit for a plan that is within it. The limits per sweep and per day always count releases. */
const limitsFor = (plan: readonly Watched[], input: AdmitInput): LimitPolicy =>
  shareCount(plan, input) <= allowedPerSweep(input.oursInScope, input.limits) ? { ...input.limits, sharePercent: 100 } : input.limits

const allowedFor = (plan: readonly Watched[], input: AdmitInput): number => allowedPerSweep(input.oursInScope, limitsFor(plan, input))
const keyOf = ({ rule, uid }: Pick<Unit, 'rule' | 'uid'>): string => unitKey(kindOf(rule).kind, uid)

/** A unit waits until it is declared again or gone. An approved removal may still be withdrawn. */
const waitNow = (wanted: readonly Watched[], input: AdmitInput): ApprovalWait => {
  const { wait, watched, past, undecided } = input
  if (!input.complete) return wait
  const plan = wanted.filter(isCounted).filter(({ unit }) => wait.keys.includes(keyOf(unit)))
  return remainingWait(wait, {
    unresolved: new Set([
      ...watched.filter(isCounted).map(({ unit }) => keyOf(unit)),
      ...past.flatMap(({ endedAt, body }) => (endedAt === null && !isRoutine(body.rule, body.members) ? [keyOf(body)] : [])),
      ...undecided.flatMap((uid) => [keyOf({ uid, rule: 'orphaned' }), keyOf({ uid, rule: 'undeclared' })]),
    ]),
    wanted: plan.map(({ unit }) => keyOf(unit)),
    limits: input.limits,
    allowedUnder: (limits) => Math.min(allowedFor(plan, { ...input, limits }), limits.perDay),
  })
}

/** A plan that needs approval is shown at once and can be approved during the quarantine. No removal starts before the quarantine ends. */
export const admit = (input: AdmitInput): Admitted => {
  const { watched, approved, limits, graceMs, now } = input
  const context = { ...input, canaries: canariesAfter(input) }
  const wanted = watched.filter((one) => one.unit.mode === 'delete' && !one.isHeld)
  const isDue = (one: Watched): boolean => one.blockedBy === null && !one.unit.settling && isEligible(one.quarantine, graceMs, now)
  const hasChanged = (shown: PlanEntry): boolean => input.complete && !wanted.some((one) => isAsShown(shown, one))
  const { granted } = planWith(wanted.filter(isReady).filter(isDue), approved, hasChanged, now, context, limits)
  const begin: Admitted['begin'] = granted.flatMap((plan) => plan.begin.map((one) => ({ one, plan: plan.id, by: 'person' as const })))

  const approvedTargets = new Set(approved.flatMap((plan) => plan.pending.map((one) => one.target)))
  const rest = wanted.filter((one) => !approvedTargets.has(one.target))
  const automatic = rest.filter((one) => one.unit.needsPerson === null)
  const limited = automatic.filter(isCounted)
  const wait = waitNow(wanted, input)
  const isWaiting = ({ unit }: Watched): boolean => wait.keys.includes(keyOf(unit))
  const planFor = (units: readonly Watched[]) => {
    const free = units.filter(isReady)
    const due = free.filter(isDue)
    const earliest = Math.min(...free.map((one) => one.quarantine.firstSeenAt))
    const first = due.length > 0 ? due : free.filter((one) => one.quarantine.firstSeenAt === earliest)
    // Units found together count together, due or not. Otherwise a bad merge could pass the limits one application at a time.
    const found = new Set(first.map((one) => one.foundAt))
    const awaitsApproval = units.some(isWaiting)
    // New units join a plan that already waits.
    const next = awaitsApproval ? units : units.filter((one) => found.has(one.foundAt))
    const decision = planRemovals(
      next.map((one) => ({ ...one, awaitsApproval })),
      { ...context, begunInLastDay: input.begunInLastDay + begin.filter(({ one }) => isCounted(one)).length },
      limitsFor(next, input),
    )
    return { due, next, decision }
  }
  const all = planFor(limited)
  const disposable = limited.filter(({ unit }) => unit.isDisposable)
  // Disposable releases do not wait with others that exceed the share. The limit per sweep counts both kinds together.
  const isApart =
    keepsWaiting(all.decision) && disposable.length > 0 && !disposable.some(isWaiting) && all.next.length <= Math.max(1, limits.perSweep)
  const plans = isApart ? [planFor(limited.filter((one) => !disposable.includes(one))), planFor(disposable)] : [all]
  for (const { due, decision } of plans) {
    if (decision.kind !== 'begin') continue
    // The canary sets how many units of each rule start, and wave order picks them.
    const room = Map.groupBy(decision.entries, canaryKey)
    for (const one of due) if (room.get(canaryKey(one))?.pop() !== undefined) begin.push({ one, plan: decision.id, by: 'limits' })
  }
  for (const one of automatic)
    if (!isCounted(one) && isReady(one) && isDue(one)) begin.push({ one, plan: planId([one], input.hash), by: 'limits' })

  const blocked = plans.flatMap(({ next, decision }) => {
    if (decision.kind !== 'wait') return []
    return [{ next, why: decision.limit === 'share' ? `${decision.why}; the setting limitSharePercent sets that share` : decision.why }]
  })
  const entries = rest.filter((one) => (one.unit.needsPerson !== null && isReady(one)) || blocked.some(({ next }) => next.includes(one)))
  const whys = new Set([...entries.flatMap((one) => one.unit.needsPerson ?? []), ...blocked.map(({ why }) => why)])
  // Units that need approval for another reason keep waiting too if there are too many, because that reason can end.
  const reviewed = entries.filter(isCounted).filter(({ unit }) => unit.needsPerson !== null)
  const freesItself = !plans.some(({ decision }) => keepsWaiting(decision))
  const joiners = entries.filter((one) => isCounted(one) && !(isApart && disposable.includes(one)))
  const joining = !freesItself || reviewed.length > allowedFor(reviewed, input) ? joiners.map(({ unit }) => keyOf(unit)) : []
  return {
    granted,
    begin,
    canaries: unfinishedCanaries(begin, input),
    wait: joining.length === 0 ? wait : joinWait(wait, joining, limits),
    waiting: entries.length === 0 ? null : { id: planId(entries, input.hash), entries, why: [...whys].join('; '), freesItself },
  }
}
