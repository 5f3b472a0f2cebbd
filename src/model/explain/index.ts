/** Explains a sweep's verdict: the outlook, the evidence as a tree, and what blocks deletion. */
import { counted } from '../../lib/counted.ts'
import { briefDuration } from '../../lib/duration.ts'
import { postponesBackstop, type Blocker, type Outlook } from './forecast.ts'
import { modeBlocks, verdictOutlook, willRestartQuarantine, type ExplainInput } from './sweep-outlook.ts'
import type { Fact } from '../sweep/evidence.ts'
import { shortPlanId } from '../sweep/limits.ts'
import { eligibleAt, inventoriesMissing, isEligible, type Quarantine } from '../sweep/quarantine.ts'
import { reasonOf } from '../sweep/verdict-reasons.ts'
import type { VerdictKind } from '../sweep/verdict-reasons.ts'

export type { ExplainInput, Blocker }

export interface ExplanationNode {
  fact: string
  /** In a conclusion: `fact` without the codes of the verdict. */
  why?: string
  /** A `FactSource`, or `verdict`, `quarantine`, `plan` or `mode`. */
  source: string
  /** In ms; null if the fact has no timestamp. */
  at: number | null
  children: readonly ExplanationNode[]
}

export interface Explanation {
  subject: string
  tree: ExplanationNode
  heldBack: readonly Blocker[]
  /** Missing for subjects that are never deleted, such as an event or a sweep. */
  outlook?: Outlook | undefined
}

const node = (source: string, at: number | null, fact: string, children: readonly ExplanationNode[] = []): ExplanationNode => ({
  fact,
  source,
  at,
  children,
})

const quarantineNode = (quarantine: Quarantine, input: ExplainInput): ExplanationNode =>
  node('quarantine', quarantine.firstSeenAt, 'Quarantine started', [
    node(
      'quarantine',
      quarantine.lastSeenAt,
      `Unchanged in ${counted(quarantine.timesSeen, 'complete sweep', 'complete sweeps')} (latest)`,
    ),
    node('quarantine', input.now, `The quarantine lasts ${briefDuration(input.graceMs)}`),
  ])

/** For each verdict other than orphan, the general rule that prevents deletion. The verdict's own text gives the specifics. */
const rules: Record<Exclude<VerdictKind, 'orphan'>, string> = {
  tracked: 'use by a lease or a fleet',
  held: 'a lease or another project that owns the resource',
  inFlight: 'an operation in progress',
  settling: 'a recent change that the listing may not reflect',
  missing: 'a related resource that is missing from the listing',
  foreign: 'ownership: unmanaged resources are never deleted',
  contradiction: 'ownership: the evidence conflicts',
  protected: 'a protection rule of sweeps',
  unseen: 'an incomplete or inconsistent listing',
}

/** The blockers, in the order in which they must be cleared. */
const blockersOf = (input: ExplainInput, blocks: readonly Blocker[]): readonly Blocker[] => {
  const { verdict, quarantine, plan } = input
  if (verdict.reason === 'protected.hold' && input.stops !== undefined) return blocks
  // The last fact names the label and the member that has it.
  if (verdict.reason === 'protected.keep') return [{ what: `keep label (${verdict.facts.at(-1)?.fact})`, until: verdict.until }]
  if (verdict.reason === 'protected.expiry' && (verdict.until ?? Infinity) <= input.now) return blocks
  const cause = verdict.kind === 'protected' ? verdict.facts.slice(1).find(({ source }) => source !== 'instance') : undefined
  const gaps = verdict.reason === 'protected.report-only' ? (input.sweeps?.problems ?? []) : []
  if (cause) return [{ what: cause.fact, until: verdict.until }, ...gaps]
  if (verdict.kind !== 'orphan') return [{ what: rules[verdict.kind], until: verdict.until }]
  const blockers = [...blocks, ...(input.sweeps?.problems ?? []), ...modeBlocks(input.mode)]
  if (quarantine === null) blockers.push({ what: 'quarantine: not started, because no complete sweep has seen the resource', until: null })
  else if (willRestartQuarantine(input, blocks)) blockers.push({ what: 'quarantine: it starts again after the hold', until: null })
  else if (!isEligible(quarantine, input.graceMs, input.now)) {
    const missing = inventoriesMissing(quarantine, input.graceMs)
    const end = eligibleAt(quarantine, input.graceMs)
    blockers.push({
      what: `quarantine: ${counted(missing, 'more complete sweep', 'more complete sweeps')} must find the resource unchanged; its waiting time ${end > input.now ? 'runs' : 'has ended'}`,
      until: end > input.now ? end : null,
    })
  }
  if (plan?.kind === 'wait' && plan.limit === 'person')
    blockers.push({ what: plan.id === '' ? plan.why : `plan ${shortPlanId(plan.id)} needs approval: ${plan.why}`, until: null })
  else if (plan?.kind === 'wait' && plan.id === '') blockers.push({ what: `the deletion limits: ${plan.why}`, until: null })
  else if (plan?.kind === 'wait')
    blockers.push({ what: `plan ${shortPlanId(plan.id)} exceeds the deletion limits: ${plan.why}`, until: null })
  if (plan?.kind === 'begin' && plan.why !== null && plan.later.length > 0)
    blockers.push({ what: `plan ${shortPlanId(plan.id)}: ${plan.why}`, until: null })
  return blockers
}

export const explain = (input: ExplainInput): Explanation => {
  const { verdict } = input
  const reason = reasonOf(verdict.reason)
  const facts = verdict.facts.map((fact: Fact) => node(fact.source, fact.at, fact.fact))
  const children = input.quarantine === null ? facts : [...facts, quarantineNode(input.quarantine, input)]
  const blocks = input.stops?.length ? input.stops : input.stoppedBy === null ? [] : [{ what: input.stoppedBy, until: null }]
  const hasHoldEnded = verdict.reason === 'protected.hold' && input.stops?.every(({ kind }) => kind !== 'hold') === true
  const isNewer = verdict.reason === 'protected.newer-than-backup'
  // The sweep's text for a newer machine names the backstop as listed then, which a hold or freeze may have postponed since.
  const isOutdated = isNewer && input.stops?.some(postponesBackstop) === true
  const verdictText = isOutdated ? reason.text : (verdict.text ?? reason.text)
  const text = hasHoldEnded ? 'A hold protected the resource at the last sweep, and has ended since.' : verdictText
  const isEndlessExpiry = verdict.reason === 'protected.expiry' && verdict.until === null
  const isSign = verdict.reason === 'protected.keep' || verdict.reason === 'protected.provider' || isEndlessExpiry
  const causes = blockersOf(input, blocks).map((one): Blocker => (isSign ? { ...one, kind: 'sign' } : one))
  const listsBlocks = isSign || verdict.kind === 'settling' || isNewer
  const heldBack = listsBlocks ? [...blocks, ...causes] : causes
  return {
    subject: input.subject,
    tree: { ...node('verdict', input.judgedAt, `${verdict.kind} (${verdict.reason}): ${text}`, children), why: text },
    heldBack,
    outlook: verdictOutlook(input, blocks, causes),
  }
}
