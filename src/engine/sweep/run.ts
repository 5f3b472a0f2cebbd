/** The read-only part of one backend's sweep: checks the account, lists and classifies. Dry runs use it too. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import type { SweepPolicy } from '../../model/sweep/evidence.ts'
import { isVerifiedManaged } from '../../model/sweep/verdict-case.ts'
import { usedLocations } from '../../store/attempts.ts'
import { rethrowIfDeferred } from '../budget/deferral.ts'
import type { EngineContext } from '../context.ts'
import { callProvider, unknownOutcome } from '../backends/call.ts'
import { findEndedWaits } from './ended-waits.ts'
import { explainUnseen } from './exact-reads.ts'
import { compareWithLedger } from './expected.ts'
import { expectationOf } from './sanity-check.ts'
import { classifyAll, seal } from './classify.ts'
import { listScope, type Listing } from './listing.ts'
import { policyOf, type SweepWork } from './load.ts'
import { withPower } from './sightings.ts'
import { rememberProtection } from './prior-protection.ts'
import { recheckConflicts } from './recheck-conflicts.ts'
import { recheckFindings } from './recheck-findings.ts'
import { findUntracked } from './untracked.ts'
import { classifyVanished } from './vanished.ts'
import type { Inspected } from './inspected.ts'
import { countForReview } from './for-review.ts'
import { unreadCause, type Unreached } from '../backends/reachability.ts'

export type Inspection =
  | Inspected
  | { kind: 'raised'; startedAt: number; error: string; cause?: Unreached['cause'] }
  /** The credentials lead to a different account than the backend's, so nothing is classified. */
  | { kind: 'stranded'; startedAt: number; reached: string }

/** The time limit for a whole listing. */
const listingDeadlineMs = 30 * 60_000

/** The configured locations and all that were ever used, so that narrowing the configuration hides nothing. */
export const locationsOf = async (context: EngineContext, work: SweepWork): Promise<string[]> => {
  const used = await usedLocations(context.store, work.backend.project, work.backend.name)
  const configured = work.provider.locationsOf?.(work.config) ?? work.provider.locations
  return [...new Set([...configured, ...used])].toSorted()
}

const reachedScope = async (
  work: SweepWork,
  signal: AbortSignal,
): Promise<{ scope: string; account: string } | { error: string; cause: Unreached['cause'] }> => {
  const answer = await callProvider(
    work.provider,
    'reading the account',
    { signal, ifThrottled: 'defer', failed: unknownOutcome },
    (call) => work.provider.scope(work.config, call),
  )
  return answer.kind === 'known'
    ? { scope: answer.scope, account: answer.description }
    : { error: answer.error, cause: unreadCause(answer) }
}

const classifyListing = async (
  context: EngineContext,
  work: SweepWork,
  scope: string,
  listing: Listing,
  policy: SweepPolicy,
  signal: AbortSignal,
) => {
  const expected = await compareWithLedger(context, work, listing)
  const reads = await explainUnseen(work, expected, signal)
  const counts = await context.store.read((session) => expectationOf(session, work, scope, listing, expected, reads))
  const inventory = seal(work, listing, counts)
  const listed = await rememberProtection(context, work, scope, inventory, await classifyAll(context, listing, inventory, policy))
  const classified = await withPower(work, listed, signal)
  const vanished = await classifyVanished(context, work, expected, inventory, reads, signal)
  const { rechecks, gone } = await recheckFindings(context, work, scope, inventory, classified, listing.unreported, signal)
  const endedWaits = await findEndedWaits(context, work, { scope, classified, rechecks }, signal)
  const endedConflicts = await recheckConflicts(context, work, scope, inventory, signal)
  const untracked = await findUntracked(context, work, listing, classified, signal)
  const forReview = await countForReview(context, work, { scope, startedAt: listing.startedAt }, classified)
  return { inventory, classified, forReview, vanished, untracked, rechecks, gone, endedWaits, endedConflicts, counts, expected }
}

/** Lists and classifies. Writes nothing. */
export const inspect = async (context: EngineContext, work: SweepWork, signal: AbortSignal): Promise<Inspection> => {
  const startedAt = await context.store.now()
  const reached = await reachedScope(work, signal)
  if ('error' in reached) return { kind: 'raised', startedAt, ...reached }
  const { scope } = reached
  if (work.backend.scope !== null && work.backend.scope !== scope) return { kind: 'stranded', startedAt, reached: scope }
  const policy = await policyOf(context, work, scope, startedAt)
  let listing: Listing
  try {
    const locations = await locationsOf(context, work)
    listing = await withDeadline('the listing', listingDeadlineMs, signal, (inner) => listScope(context, work, locations, policy, inner))
  } catch (error) {
    rethrowIfDeferred(error)
    return { kind: 'raised', startedAt, error: errorText(error) }
  }
  // A classification error fails the sweep like a listing error: it gets a report and backs off.
  let rest: Awaited<ReturnType<typeof classifyListing>>
  try {
    rest = await classifyListing(context, work, scope, listing, policy, signal)
  } catch (error) {
    rethrowIfDeferred(error)
    return { kind: 'raised', startedAt: listing.startedAt, error: errorText(error) }
  }
  const { inventory, classified, forReview, vanished, untracked, rechecks, gone, endedWaits, endedConflicts, counts, expected } = rest
  const verdicts: Inspected['verdicts'] = {}
  for (const { verdict } of classified) verdicts[verdict.reason] = (verdicts[verdict.reason] ?? 0) + 1
  const may = classified.filter(({ verdict }) => verdict.kind !== 'foreign' && verdict.kind !== 'held').length
  const managed = classified.filter(({ verdict }) => isVerifiedManaged(verdict)).length
  return {
    kind: 'inspected',
    scope,
    account: reached.account,
    listing,
    inventory,
    classified,
    vanished,
    untracked,
    rechecks,
    gone,
    endedWaits,
    endedConflicts,
    verdicts,
    forReview,
    oursInScope: listing.tracked + managed,
    mayBeManaged: listing.tracked + may,
    expected: expected.expected,
    seen: expected.seen,
    counts,
  }
}
