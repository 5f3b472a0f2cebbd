/** Whether a removal is stuck, and what an operator can do about it. A stuck removal never becomes "terminated" by itself. */
import { closeCommand, restoreCredentialsText } from '../account.ts'
import { waitText } from '../budget.ts'
import type { Refused } from './record.ts'
import { keepsFailing, stuckAfter, type Failing } from './retry.ts'
import { canWithdraw, isOrphanCause, isOverRemoval } from './state.ts'
import { deletesOrphans, type SweepMode } from '../settings/sweep.ts'
import type { RemovalState } from './state.ts'

export interface RemovalStatus extends Failing {
  id: string
  state: RemovalState
  cause: string
  acceptedAt: number | null
  /** Null: no delete call was made. */
  startedAt: number | null
  retryAt: number | null
  heldBy: string | null
  /** Null: it needs manual review. */
  dueAt: number | null
  /** It waits for its account's rate limit until then. */
  waitsUntil: number | null
  /** It waits for an acknowledgement of missing members. */
  missing: boolean
  /** A member has no tags, so no sweep can find it. */
  unlisted: boolean
  /** The removal's account, if it cannot be read or its backend reaches another one. */
  unreached: string | null
  /** A finding says that a resource disagrees with the removal's records. */
  contradicted: boolean
  refusal?: Refused | null
  /** The installation that manages it since this database was forked. */
  leftTo: string | null
  fingerprint: string
  /** The manual steps that delete the remaining members; empty if they are unknown. */
  byHand: string
}

/** An accepted deletion that is not verified after this long shows as stuck. */
const longAcceptedMs = 3_600_000

export const isStuck = (one: RemovalStatus, now: number): boolean =>
  !isOverRemoval(one.state) &&
  (one.state === 'gave-up' ||
    one.unreached !== null ||
    one.dueAt === null ||
    (one.refusal === 'blocked' && !one.contradicted) ||
    keepsFailing(one) ||
    (one.acceptedAt !== null && now - one.acceptedAt > longAcceptedMs))

/** Retries may never succeed, so an operator may close the removal. */
export const isContradicted = (one: Pick<RemovalStatus, 'failures' | 'contradicted'>): boolean =>
  one.contradicted && one.failures >= stuckAfter

export const operatorAdvice = (one: RemovalStatus, mode: SweepMode): string => {
  const close = closeCommand(one.id)
  // The other installation may still be using the resource.
  if (one.state === 'closed' && one.leftTo !== null) return `none: installation ${one.leftTo} manages it; do not delete it manually`
  if (isOverRemoval(one.state)) return 'none'
  if (one.leftTo !== null)
    return `none: installation ${one.leftTo} manages it since this database was forked; do not delete it manually. ${close} removes it from this list`
  if (one.missing)
    return `find out why the resource is missing, then run leasehold admin removals acknowledge ${one.id} --fingerprint ${one.fingerprint.slice(0, 12)} --reason TEXT`
  if (one.unreached !== null)
    return `${restoreCredentialsText(one.unreached)}, and the removal resumes; only if the account is gone for good, run ${close}`
  const manually = `delete it manually${one.byHand === '' ? '' : ` (${one.byHand})`}`
  if (one.state === 'gave-up')
    return deletesOrphans(mode) && !one.unlisted
      ? `wait for a sweep to resume it after the quarantine; or ${manually}, then ${close}`
      : `${manually}, which is detected automatically; or ${close}`
  if (one.dueAt === null) return `check the reason; "leasehold stop LEASE" retries a lease's removal, and ${close} abandons it`
  const withdraw = canWithdraw(one) ? `; or ${close}` : ''
  if (one.heldBy !== null) return `lift what blocks it: ${one.heldBy}${withdraw}`
  if (isOrphanCause(one.cause) && !deletesOrphans(mode))
    return `switch to mode approve or delete: no orphan is deleted in mode ${mode}${withdraw}`
  if (one.waitsUntil !== null) return `none: it ${waitText(one.waitsUntil)}`
  if (one.retryAt !== null && isContradicted(one))
    return `fix the ownership conflict before the retry at ${new Date(one.retryAt).toISOString()}; or ${close}`
  if (one.retryAt !== null && one.refusal === 'blocked' && !one.contradicted)
    return `lift the block at the provider before the retry at ${new Date(one.retryAt).toISOString()}; or ${manually}, which is detected automatically`
  if (one.retryAt !== null && one.refusal === 'denied')
    return `grant the missing permission before the retry at ${new Date(one.retryAt).toISOString()}; or ${manually}, which is detected automatically`
  const orByHand = keepsFailing(one) ? `; or ${manually}, which is detected automatically` : ''
  if (one.retryAt !== null) return `wait for the retry at ${new Date(one.retryAt).toISOString()}${orByHand}`
  if (one.state !== 'verifying') return `none: the removal is in progress${orByHand}`
  const again = keepsFailing(one) ? ', and the call is repeated if the resource remains' : ''
  return `wait: the deletion is being verified${again}${orByHand}`
}
