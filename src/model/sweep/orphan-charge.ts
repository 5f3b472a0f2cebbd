/** Decides whether a listed machine is charged as an orphan. This affects costs only, never a deletion. */
import { isResourceOf, type RefEvidence } from './evidence.ts'
import type { ObservedResource } from './observed-resource.ts'
import type { Verdict } from './verdict-case.ts'

export interface OrphanCharge {
  attemptId: string
  /** ms; the time before it is charged to the instance. */
  since: number
  /** False while the listing may be older than the records. An open charge then continues, but none is opened. */
  isSettled: boolean
}

/** Null unless an immutable attribute shows that an attempt created the machine, and that attempt does not already account for it. */
export const orphanCharge = (
  machine: ObservedResource,
  { attempts, instance, removals }: RefEvidence,
  verdict: Verdict,
): OrphanCharge | null => {
  const recorded = attempts.find((one) => isResourceOf(one, machine))
  const attempt = recorded ?? attempts.find((one) => one.token === machine.fixedAttemptToken && one.scope === machine.resource.scope)
  if (!attempt || recorded?.outcome === 'bound' || verdict.reason === 'foreign.former-installation') return null
  const chargedUntil = recorded ? ((instance?.boundAttemptId === recorded.id ? instance.terminatedAt : null) ?? recorded.endedAt) : null
  // No deletion was recorded for an abandoned machine or an unrecorded duplicate, so a stale listing cannot contradict one.
  const isDuplicate =
    attempt.immutableId === null && attempt.outcome !== 'open' && removals.every(({ attemptId }) => attemptId !== attempt.id)
  const isUndeleted = (recorded?.outcome === 'abandoned' || isDuplicate) && verdict.kind === 'settling'
  return {
    attemptId: attempt.id,
    since: chargedUntil ?? machine.createdAt ?? attempt.openedAt,
    isSettled: isUndeleted || verdict.reason === 'inFlight.stuck' || !['inFlight', 'settling', 'unseen'].includes(verdict.kind),
  }
}
