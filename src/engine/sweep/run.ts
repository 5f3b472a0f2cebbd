/** One sweep of one backend: account, listing, verdicts, and then what may be written of them. A dry run is the same without the writing. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import type { SweepPolicy } from '../../model/sweep/evidence.ts'
import { isProvedOurs } from '../../model/sweep/verdict-case.ts'
import { usedLocations } from '../../store/attempts.ts'
import { rethrowIfDeferred } from '../budget/deferral.ts'
import type { EngineContext } from '../context.ts'
import { explainUnseen } from './exact-reads.ts'
import { compareWithLedger, type Expected } from './expected.ts'
import { expectationOf } from './sanity-check.ts'
import { classifyAll, seal } from './classify.ts'
import { listScope, type Listing } from './listing.ts'
import { policyOf, type SweepWork } from './load.ts'
import { rememberProtection } from './prior-protection.ts'
import { recheckFindings } from './recheck-findings.ts'
import { classifyVanished } from './vanished.ts'
import type { Inspected } from './inspected.ts'

export type Inspection =
  | Inspected
  | { kind: 'raised'; startedAt: number; error: string }
  /** The account behind the backend is another one than that of its boxes: no verdict at all (orphans U16, R100). */
  | { kind: 'stranded'; startedAt: number; reached: string }

/** The longest that one whole listing may take. */
const listingDeadlineMs = 30 * 60_000

/** The configured locations, and every one ever used (orphans U8): narrowing the configuration hides nothing. */
const locationsOf = async (context: EngineContext, work: SweepWork): Promise<string[]> => {
  const used = await usedLocations(context.store, work.backend.project, work.backend.name)
  const configured = work.provider.locationsOf?.(work.config) ?? work.provider.locations
  return [...new Set([...configured, ...used])].toSorted()
}

const reachedScope = async (work: SweepWork, signal: AbortSignal): Promise<{ scope: string; account: string } | { error: string }> => {
  try {
    const answer = await withDeadline('reading the account', work.provider.callDeadlineSeconds * 1000, signal, (inner) =>
      work.provider.scope(work.config, { signal: inner }),
    )
    return answer.kind === 'known' ? { scope: answer.scope, account: answer.description } : { error: answer.error }
  } catch (error) {
    rethrowIfDeferred(error)
    return { error: errorText(error) }
  }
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
  const classified = await rememberProtection(context, work, scope, inventory, await classifyAll(context, listing, inventory, policy))
  const vanished = await classifyVanished(context, work, expected, inventory, reads, signal)
  const rechecks = await recheckFindings(context, work, scope, inventory, classified, signal)
  return { inventory, classified, vanished, rechecks, counts, expected }
}

/** Reads and judges; writes nothing. */
export const inspect = async (context: EngineContext, work: SweepWork, signal: AbortSignal): Promise<Inspection> => {
  const startedAt = await context.store.now()
  const reached = await reachedScope(work, signal)
  if ('error' in reached) return { kind: 'raised', startedAt, error: reached.error }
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
  // What can't be judged is a failed sweep like one that can't be listed: with a certificate, put off, and told of.
  let rest: Pick<Inspected, 'inventory' | 'classified' | 'vanished' | 'rechecks' | 'counts'> & { expected: Expected }
  try {
    rest = await classifyListing(context, work, scope, listing, policy, signal)
  } catch (error) {
    rethrowIfDeferred(error)
    return { kind: 'raised', startedAt: listing.startedAt, error: errorText(error) }
  }
  const { inventory, classified, vanished, rechecks, counts, expected } = rest
  const verdicts: Inspected['verdicts'] = {}
  for (const { verdict } of classified) verdicts[verdict.reason] = (verdicts[verdict.reason] ?? 0) + 1
  const may = classified.filter(({ verdict }) => verdict.kind !== 'foreign' && verdict.kind !== 'held').length
  const managed = classified.filter(({ verdict }) => isProvedOurs(verdict)).length
  return {
    kind: 'inspected',
    scope,
    account: reached.account,
    listing,
    inventory,
    classified,
    vanished,
    rechecks,
    verdicts,
    oursInScope: listing.tracked + managed,
    mayBeManaged: listing.tracked + may,
    expected: expected.expected,
    seen: expected.seen,
    counts,
  }
}
