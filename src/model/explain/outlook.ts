/** The short answer of `explain`: whether and when something will be deleted, and which commands to run next. */
import { briefDuration } from '../../lib/duration.ts'
import type { SweepMode } from '../settings/sweep.ts'
import { blockedRecheckMs } from '../removal/retry.ts'
import { fullSweepMs } from '../sweep/index.ts'
import { shortPlanId, type PlanDecision } from '../sweep/limits.ts'
import { advance, eligibleAt, isEligible, type Quarantine } from '../sweep/quarantine.ts'
import type { Verdict } from '../sweep/verdict-case.ts'
import { reasonOf, type VerdictKind } from '../sweep/verdict-reasons.ts'

export interface Blocker {
  what: string
  /** When the block ends, in ms; null if it does not expire. */
  until: number | null
  /** The command that lifts the block. */
  lift?: string
  /** Set for the blocks that every removal checks. */
  kind?: 'hold' | 'freeze' | 'stop'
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
  /** When the backend's next sweep is due, in ms, and what kept the last one from listing the resource. */
  sweeps?: { nextAt: number | null; intervalMs: number; problems: readonly Blocker[] } | undefined
  /** The provider's commands that delete the group. */
  manual?: string
  now: number
}

export interface Outlook {
  result: string
  /** Each is a command with a shell comment, or a sentence if no command applies. */
  next: readonly string[]
  /** When the deletion starts, in ms; missing if that is unknown or it never does. */
  at?: number | undefined
  /** Without `at`: the deletion follows by itself, and needs no one's action. */
  isScheduled?: true
  /** The deletion has failed before, or its account has a problem. */
  mayFail?: boolean | undefined
}

export const stamp = (ms: number): string => new Date(ms).toISOString()

export const step = (words: string, purpose: string): string => `leasehold ${words}  # ${purpose}`

export const enableDeleteMode = 'LEASEHOLD_ORPHAN_CLEANUP_MODE=delete leasehold serve  # restart the coordinator in delete mode'

const continued = (result: string): string => result.replace(/^Will/, 'it will').replace(/^./, (first) => first.toLowerCase())

const isStop = (line: string): boolean => line.startsWith('leasehold stop')

/** @param then what happens once nothing blocks the deletion */
export const whileBlocked = (blocks: readonly Blocker[], then: Outlook, now: number): Outlook => {
  const ends = blocks.flatMap(({ until }) => until ?? [])
  const end = ends.length === blocks.length ? Math.max(...ends) : null
  const until = end === null ? 'until the block below is lifted (no end time is set)' : `before ${stamp(end)}, when the hold expires`
  const lifts = blocks.map(({ lift }) => lift ?? step('hold list', 'find the hold; "leasehold status" shows freezes'))
  const isOverdue = then.at !== undefined && then.at <= (end ?? now)
  // A hold that ends before the deletion is due does not delay it, but it would block a `stop` now.
  if (end !== null && then.at !== undefined && !isOverdue)
    return {
      ...then,
      result: `${then.result} The hold below expires earlier.`,
      next: then.next.filter((line) => !isStop(line)),
    }
  // A box that has no deletion time, such as a retained one, must also be stopped.
  const stops = then.at === undefined ? then.next.filter(isStop) : []
  return {
    result: `Will not be deleted ${until}. After that, ${isOverdue ? 'deletion resumes within a minute.' : continued(then.result)}`,
    next: [...new Set([...lifts, ...stops])],
    at: end === null || then.at === undefined ? undefined : Math.max(end + blockedRecheckMs, then.at),
    mayFail: then.mayFail,
  }
}

/**
 * The backstop, which fires at `at`, comes first in the answer, unless Leasehold is expected to delete the machine before then.
 * @param holdTarget given if a hold on it would postpone the backstop
 */
export const withBackstop = (outlook: Outlook, at: number, now: number, holdTarget?: string): Outlook => {
  const isEarlier = outlook.at === undefined ? outlook.isScheduled === true : outlook.at <= at
  if (isEarlier && outlook.at !== undefined && !outlook.mayFail) return outlook
  if (at <= now)
    return {
      ...outlook,
      result: `May already be destroyed: its backstop (the machine's own shutdown timer) was set for ${stamp(at)}. If not, ${continued(outlook.result)}`,
    }
  if (isEarlier)
    return {
      ...outlook,
      result: `${outlook.result} If the machine still runs at ${stamp(at)}, its backstop (the machine's own shutdown timer) destroys it with its disk.`,
    }
  const next =
    holdTarget === undefined
      ? [`Copy any data that you need before then: the backstop is not being postponed.`, ...outlook.next]
      : [
          step(`hold add ${holdTarget} --reason TEXT`, 'keep the machine and postpone its backstop'),
          ...outlook.next.filter((one) => one !== keep(holdTarget)),
        ]
  return {
    result: `Will be destroyed with its disk at ${stamp(at)} by its backstop (the machine's own shutdown timer). If it is stopped before then, ${continued(outlook.result)}`,
    next,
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

const nextSweep = ({ sweeps }: ExplainInput): string =>
  sweeps?.nextAt == null ? '' : ` The next sweep is scheduled for ${stamp(sweeps.nextAt)}.`

const keep = (target: string): string => step(`hold add ${target} --reason TEXT`, 'keep the resource; otherwise no action is needed')

/** For a resource whose quarantine has not started, or starts again. */
const afterQuarantine = (input: ExplainInput): Outlook =>
  input.mode === 'delete'
    ? {
        result: `Will be deleted after a waiting period (quarantine) of ${briefDuration(input.graceMs)}, which the next complete sweep starts.${nextSweep(input)}`,
        next: [step('sweep', 'sweep now'), keep(input.target)],
        isScheduled: true,
      }
    : reportOnly(input.mode)

const fixListing = (problems: readonly Blocker[]): string[] => [
  ...new Set(problems.flatMap(({ lift }) => lift ?? [])),
  step('sweep', 'retry once it is fixed'),
]

const orphanOutlook = (input: ExplainInput): Outlook => {
  const { target, mode, quarantine, graceMs, plan, sweeps, now } = input
  if (mode !== 'delete') return reportOnly(mode)
  if (sweeps?.problems.length)
    return {
      result: `Will be deleted only after the problem below is fixed, by a complete sweep.${nextSweep(input)}`,
      next: fixListing(sweeps.problems),
    }
  const end = quarantine === null ? now + graceMs : eligibleAt(quarantine, graceMs)
  const sweep = end > now ? `the first complete sweep after ${stamp(end)}` : 'the next complete sweep'
  if (plan?.kind === 'wait' && plan.id !== '') return approvalOutlook(plan.id)
  if (plan?.kind === 'wait')
    return {
      result: `Will be deleted only with approval: ${sweep} will ${plan.limit === 'restarted' ? 'find it restarted' : 'exceed the deletion limits'}, and save a plan.${nextSweep(input)}`,
      next: [step('plans', 'find the plan after that sweep, and approve it'), keep(target)],
    }
  if (quarantine === null) return afterQuarantine(input)
  const next = end > now ? [keep(target)] : [step('sweep', 'sweep now'), keep(target)]
  if (plan?.kind === 'begin' && plan.later.length > 0)
    return {
      result: `Will be deleted by a later sweep than ${sweep}, for the cause below.${nextSweep(input)}`,
      next,
      isScheduled: true,
    }
  const at = sweeps?.nextAt ?? null
  const then = at === null ? null : advance(quarantine, { kind: 'orphan', fingerprint: quarantine.fingerprint, at, complete: true })
  if (at !== null && then?.kind === 'again' && isEligible(then.quarantine, graceMs, at))
    return { result: `Will be deleted at ${stamp(at)} by the sweep that is due then, if it is unchanged.`, next, at }
  const every = sweeps ? ` Sweeps run about every ${briefDuration(sweeps.intervalMs)}.` : ''
  return {
    result: `Will be deleted by ${sweep}, if unchanged.${every}`,
    next,
    isScheduled: true,
    at: sweeps && Math.max(end, now) + 1.2 * sweeps.intervalMs,
  }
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

/** A group that only a person can delete, or restore to a shape that sweeps delete. */
const shapeOutlook = ({ verdict, manual }: ExplainInput): Outlook => ({
  result: 'Will not be deleted automatically: sweeps only report this group, for the cause below.',
  next: [
    `If it is unwanted, delete it at the provider${manual ? `: ${manual}` : '.'}`,
    ...(verdict.reason === 'protected.attached-outside' ? ['Or detach it, and sweeps will delete it after a quarantine.'] : []),
  ],
})

/** The end of an expiry label triggers no sweep, so only the periodic full sweep is certain to notice it. */
const expiryOutlook = (input: ExplainInput, until: number): Outlook => {
  const after = afterQuarantine({ ...input, sweeps: undefined })
  const delay = input.mode === 'delete' ? ` On an idle account that sweep can be up to ${briefDuration(fullSweepMs)} later.` : ''
  if (until <= input.now) return { ...after, result: after.result + delay }
  return {
    result: `Will not be deleted before ${stamp(until)}, the time in its expiry label. After that, ${continued(after.result)}${delay}`,
    next: ['To allow deletion sooner, remove the label at the provider.', step('sweep', 'then, or after that time, start the quarantine')],
  }
}

/** @param blocks the holds and freezes that apply to the resource now */
export const verdictOutlook = (input: ExplainInput, blocks: readonly Blocker[]): Outlook => {
  const { verdict, now } = input
  const { kind, reason, until } = verdict
  if (kind === 'settling' && until !== null)
    return {
      result: `Too young to be classified. No deletion is scheduled. The first sweep after ${stamp(until)} will classify the resource.`,
      next: [step('sweep', 'classify it after that time')],
    }
  if (kind === 'orphan' || reason === 'protected.hold') {
    // A sweep that meets a hold ends the quarantine.
    const restarts =
      kind !== 'orphan' || blocks.some((one) => one.kind === 'hold' && (one.until ?? Infinity) > (input.sweeps?.nextAt ?? now))
    if (blocks.length === 0) return restarts ? afterQuarantine(input) : orphanOutlook(input)
    return whileBlocked(blocks, restarts ? afterQuarantine({ ...input, sweeps: undefined }) : orphanOutlook(input), now)
  }
  if (reason === 'contradiction.unknown-ref-of-ours' || reason === 'contradiction.newer-epoch')
    return {
      ...outlooks.contradiction,
      next: [
        step(
          'admin installation',
          'check whether this database is a copy, then adopt or fork it; after a restore, delete this box manually',
        ),
      ],
    }
  if (reason === 'protected.keep')
    return {
      result: 'Will not be deleted while it has a keep label.',
      next: ['To allow deletion, remove the label at the provider or set it to false.', step('sweep', 'then evaluate the resource again')],
    }
  if (reason === 'protected.saved')
    return {
      result: 'Will not be deleted: it was saved from its machine.',
      next: [step(`discard ${input.target} --reason TEXT`, 'delete it')],
    }
  if (reason === 'protected.expiry' && until !== null) return expiryOutlook(input, until)
  if (reason === 'protected.report-only' && input.sweeps?.problems.length)
    return {
      result: `No deletion is scheduled. The problem below may hide part of the group, so a complete sweep decides.${nextSweep(input)}`,
      next: fixListing(input.sweeps.problems),
    }
  if (reason === 'protected.report-only' || reason === 'protected.attached-outside' || reason === 'protected.removal-closed')
    return shapeOutlook(input)
  if (kind === 'protected' || kind === 'held' || kind === 'tracked')
    return {
      result: `Will not be deleted automatically for now. What would change this: ${reasonOf(reason).change}.`,
      next: [step('sweep', 'evaluate it again after a change')],
    }
  return byKind[kind] ?? undecided
}
