/** The short answer of `explain`: whether and when something will be deleted, and which commands to run next. */
import { briefDuration } from '../lib/duration.ts'
import type { SweepMode } from './settings/sweep.ts'
import { shortPlanId, type PlanDecision } from './sweep/limits.ts'
import { eligibleAt, isEligible, type Quarantine } from './sweep/quarantine.ts'
import type { Verdict } from './sweep/verdict-case.ts'
import { reasonOf, type VerdictKind } from './sweep/verdict-reasons.ts'

export interface Blocker {
  what: string
  /** When the block ends, in ms; null if it does not expire. */
  until: number | null
  /** The command that lifts the block. */
  lift?: string
}

export interface ExplainInput {
  subject: string
  /** `provider/location/native-id` */
  target: string
  verdict: Verdict
  judgedAt: number
  quarantine: Quarantine | null
  mode: SweepMode
  graceMs: number
  /** The plan that the resource is, or would be, in; null if there is none. */
  plan: PlanDecision | null
  /** The hold or freeze that blocks its removal. */
  stoppedBy: string | null
  /** The same holds and freezes in detail, if known. */
  stops?: readonly Blocker[]
  now: number
}

export interface Outlook {
  result: string
  /** Each is a command with a shell comment, or a sentence if no command applies. */
  next: readonly string[]
}

export const stamp = (ms: number): string => new Date(ms).toISOString()

export const step = (words: string, purpose: string): string => `leasehold ${words}  # ${purpose}`

export const enableDeleteMode = 'LEASEHOLD_ORPHAN_CLEANUP_MODE=delete leasehold serve  # restart the coordinator in delete mode'

/** @param then what happens once nothing blocks the deletion */
export const whileBlocked = (blocks: readonly Blocker[], then: Outlook): Outlook => {
  const ends = blocks.flatMap(({ until }) => until ?? [])
  const until =
    ends.length === blocks.length
      ? `before ${stamp(Math.max(...ends))}, when the hold expires`
      : 'until the block below is lifted (no end time is set)'
  return {
    result: `Will not be deleted ${until}. After that, ${then.result.replace(/^Will/, 'it will').replace(/^./, (first) => first.toLowerCase())}`,
    next: [...new Set(blocks.map(({ lift }) => lift ?? step('hold list', 'find the hold; "leasehold status" shows freezes')))],
  }
}

export const approvalOutlook = (planId: string): Outlook => ({
  result: `Will be deleted only after plan ${shortPlanId(planId)} is approved, by the sweep that follows the approval.`,
  next: [step(`plans ${shortPlanId(planId)}`, 'review the plan'), step(`plans approve ${shortPlanId(planId)} --reason TEXT`, 'approve it')],
})

export const reportOnly = (mode: SweepMode): Outlook => ({
  result: `Will not be deleted automatically while the sweep mode is "${mode}".`,
  next: [enableDeleteMode, 'Or delete the resource manually at the provider.'],
})

const orphanOutlook = ({ target, mode, quarantine, graceMs, plan, now }: ExplainInput): Outlook => {
  if (mode !== 'delete') return reportOnly(mode)
  if (plan?.kind === 'wait') return approvalOutlook(plan.id)
  const keep = step(`hold add ${target} --reason TEXT`, 'keep the resource; otherwise no action is needed')
  const soon = (result: string): Outlook => ({ result, next: [step('sweep', 'sweep now'), keep] })
  if (quarantine === null)
    return soon(`Will be deleted after a quarantine of ${briefDuration(graceMs)}, which the next complete sweep starts.`)
  const at = eligibleAt(quarantine, graceMs)
  if (at > now) return { result: `Will be deleted by the first complete sweep after ${stamp(at)}, if unchanged.`, next: [keep] }
  if (isEligible(quarantine, graceMs, now) && plan?.kind === 'begin' && plan.later.length > 0)
    return soon('Will be deleted by a later sweep, once the deletion limits allow it.')
  return soon('Will be deleted by the next complete sweep, if unchanged.')
}

const undecided: Outlook = {
  result: 'No deletion is scheduled. A later sweep will evaluate the resource again.',
  next: [step('sweep', 'evaluate it now')],
}

export const outlooks = {
  undecided,
  foreign: {
    result: 'Will never be deleted by this installation.',
    next: ['No action is needed. If the resource is unwanted, delete it at the provider.'],
  },
  contradiction: {
    result: 'Will not be deleted automatically. Needs manual review.',
    next: [
      'Check who owns the resource. If it is unwanted, delete it at the provider.',
      step('sweep', 'resolves the finding once the resource is gone'),
    ],
  },
} satisfies Record<string, Outlook>

const byKind: Partial<Record<VerdictKind, Outlook>> = outlooks

/** @param blocks the holds and freezes that apply to the resource */
export const verdictOutlook = (input: ExplainInput, blocks: readonly Blocker[]): Outlook => {
  const { kind, reason, until } = input.verdict
  if (kind === 'settling' && until !== null)
    return {
      result: `Too young to be classified. No deletion is scheduled. The first sweep after ${new Date(until).toISOString()} will classify the resource.`,
      next: [step('sweep', 'classify it after that time')],
    }
  if (kind === 'orphan') return blocks.length > 0 ? whileBlocked(blocks, orphanOutlook(input)) : orphanOutlook(input)
  if (reason === 'protected.hold' && blocks.length > 0)
    return whileBlocked(blocks, { ...undecided, result: 'A sweep will evaluate the resource again.' })
  if (reason === 'contradiction.unknown-ref-of-ours' || reason === 'contradiction.newer-epoch')
    return { ...outlooks.contradiction, next: [step('admin installation', 'check whether this database is a copy, then adopt or fork it')] }
  if (reason === 'protected.keep')
    return {
      result: 'Will not be deleted while it has a keep label.',
      next: ['To allow deletion, remove the label at the provider or set it to false.', step('sweep', 'then evaluate the resource again')],
    }
  if (kind === 'protected' || kind === 'held' || kind === 'tracked')
    return {
      result: `Will not be deleted automatically for now. What would change this: ${reasonOf(reason).change}.`,
      next: [step('sweep', 'evaluate it again after a change')],
    }
  return byKind[kind] ?? undecided
}
