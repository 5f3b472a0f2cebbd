/** The sweep report: what a sweep covered, saw and concluded. It is the evidence for the sweep's removals. */
import { cellKey, listingFailure, type Guard } from '../../model/sweep/inventory.ts'
import { needsPerson, shortPlanId, waitingPlanOf, type WaitingPlan } from '../../model/sweep/limits.ts'
import type { Ended } from '../../model/sweep/index.ts'
import type { UntrackedListView } from '../../model/wire/index.ts'
import type { Planned } from './plan.ts'
import type { Probes } from './probe.ts'
import type { Inspection } from './run.ts'
import type { Watermarks } from './watermarks.ts'
import type { Classified } from './classify.ts'
import { redact } from '../../lib/redact.ts'
import { reasonOf } from '../../model/sweep/verdict-reasons.ts'

/** Why a sweep listed. */
export interface Trigger {
  reasons: readonly string[]
  /** Missing: nothing was probed. */
  probes?: Probes
}

export interface SweepReport {
  scope: string | null
  startedAt: number
  endedAt: number
  mode: string
  reasons: readonly string[]
  /** As in `SweepCellView`. Reports of older versions lack the optional fields. */
  cells: {
    location: string
    kind: string
    state: string
    why: string | null
    pages: number
    resources: number
    cleanAt?: number | null
    pageChain?: string | null
    probe?: 'allowed' | 'denied' | null
  }[]
  guard: string
  counts: { listed: number; expected: number; seen: number; groups: number; oursInScope: number }
  verdicts: Record<string, number>
  forReview?: Record<string, number>
  plan: { kind: string; id: string | null; removals: string[]; waiting: number; why: string | null; whatToDo: string | null } | null
  /** The plan that was saved for approval. `targets` wait for a person, and not for a limit. */
  saved?: Pick<WaitingPlan, 'id' | 'why' | 'limit'> & { targets: string[] }
  /** The orphans, clones and other groups that got a finding, up to `mostNamed`. */
  found?: { target: string; name: string; reason: string }[]
  isFrozen?: boolean
  untracked?: UntrackedListView
  outcome: string
  why: readonly string[]
  error: string | null
}

const planOf = (planned: Planned | null): SweepReport['plan'] => {
  if (planned === null) return null
  const approved = planned.granted.filter((one) => one.begin.length > 0)
  const { decision } = planned
  const within = decision.kind === 'begin' ? decision.entries : []
  const removals = [...approved.flatMap((one) => one.begin), ...within].map((entry) => entry.target)
  const saved = waitingPlanOf(decision)
  const staged = decision.kind === 'begin' ? decision : null
  const waiting = (saved?.entries.length ?? 0) + (staged?.later.length ?? 0)
  const whatToDo = saved?.whatToDo ?? null
  const why = [staged?.why, saved?.why].filter(Boolean).join('; ') || null
  if (approved.length > 0) {
    const approvedText = `${approved.map((one) => shortPlanId(one.id)).join(', ')}: approved`
    return {
      kind: 'begin',
      id: approved[0]?.id ?? null,
      removals,
      waiting,
      why: why === null ? approvedText : `${approvedText}; the rest: ${why}`,
      whatToDo,
    }
  }
  if (decision.kind === 'empty') return null
  return { kind: decision.kind, id: decision.id, removals, waiting, why, whatToDo }
}

const mostNamed = 200

const savedOf = (planned: Planned | null): Pick<SweepReport, 'saved'> => {
  const plan = waitingPlanOf(planned?.decision)
  if (plan === null) return {}
  const targets = plan.limit === 'person' || plan.limit === 'day' ? plan.entries.filter(needsPerson).map(({ target }) => target) : []
  return { saved: { id: plan.id, why: plan.why, limit: plan.limit, targets } }
}

const isOrphanBeingDeleted = ({ verdict, evidence }: Classified): boolean =>
  verdict.reason === 'inFlight.removal-open' && evidence?.removals.some(({ open, isOfOrphan }) => open && isOfOrphan) === true

const foundOf = (classified: readonly Classified[]): NonNullable<SweepReport['found']> =>
  classified
    .filter((one) => reasonOf(one.verdict.reason).finding || isOrphanBeingDeleted(one))
    .slice(0, mostNamed)
    .map(({ target, group, verdict }) => ({ target, name: redact(group.members[0]?.name ?? target), reason: verdict.reason }))

const guardText = (guard: Guard): string => {
  switch (guard.kind) {
    case 'passed':
      return 'passed'
    case 'tripped':
      return `tripped: ${guard.why}`
    case 'let-pass':
      return `overridden by ${guard.by}: ${guard.why}`
  }
}

export const reportOf = (
  inspection: Inspection,
  mode: string,
  { reasons, probes }: Trigger,
  plan: Planned | null,
  ended: Ended,
  endedAt: number,
  watermarks: Watermarks,
): SweepReport => {
  const base = {
    startedAt: inspection.kind === 'inspected' ? inspection.listing.startedAt : inspection.startedAt,
    endedAt,
    mode,
    reasons,
    outcome: ended.outcome,
    why: ended.why,
  }
  const nothing = {
    scope: null,
    cells: [],
    guard: 'none',
    counts: { listed: 0, expected: 0, seen: 0, groups: 0, oursInScope: 0 },
    verdicts: {},
    plan: null,
  }
  switch (inspection.kind) {
    case 'raised':
      return { ...base, ...nothing, error: inspection.error }
    case 'stranded':
      return { ...base, ...nothing, error: `the account is now ${inspection.reached}` }
    case 'inspected': {
      const { inventory } = inspection
      // The check compares only complete cells, so a failed listing can leave it nothing to compare.
      const isUnchecked = inspection.expected === 0 && inventory.cells.some(({ state }) => state.kind !== 'complete')
      return {
        ...base,
        scope: inspection.scope,
        cells: inventory.cells.map((cell) => ({
          location: cell.location,
          kind: cell.kind,
          state: cell.state.kind,
          why: cell.state.kind === 'partial' ? cell.state.why : cell.state.kind === 'denied' ? cell.state.permission : null,
          pages: cell.pages,
          resources: cell.resources,
          cleanAt: watermarks.get(cellKey(cell.location, cell.kind)) ?? null,
          pageChain: inspection.listing.pageChains.get(cellKey(cell.location, cell.kind)) ?? null,
          probe: probes?.get(cellKey(cell.location, cell.kind)) ?? null,
        })),
        guard: isUnchecked && inventory.guard.kind === 'passed' ? 'none' : guardText(inventory.guard),
        counts: {
          listed: inventory.resources,
          expected: inspection.expected,
          seen: inspection.seen,
          groups: inspection.classified.length,
          oursInScope: inspection.oursInScope,
        },
        verdicts: inspection.verdicts as Record<string, number>,
        forReview: inspection.forReview as Record<string, number>,
        plan: planOf(plan),
        ...savedOf(plan),
        found: foundOf(inspection.classified),
        ...(plan?.isFrozen && { isFrozen: true }),
        untracked: inspection.untracked.report,
        error: listingFailure(inventory)?.text ?? null,
      }
    }
  }
}
