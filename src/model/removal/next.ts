/** What a removal waits for, for people: what is stuck is shown with its next step, and never becomes "terminated" by itself (case E4). */
import { restoreCredentialsText } from '../account.ts'
import { waitText } from '../budget.ts'
import { canWithdraw, failsOn, isFound, isOverRemoval, stuckAfter, type Failing } from './index.ts'
import type { SweepMode } from '../settings/sweep.ts'
import type { RemovalState } from './state.ts'

export interface RemovalStanding extends Failing {
  id: string
  state: RemovalState
  cause: string
  acceptedAt: number | null
  /** ms; null: no call was made of it. */
  startedAt: number | null
  retryAt: number | null
  heldBy: string | null
  /** ms; null: it is not looked at by itself any more. */
  dueAt: number | null
  /** ms: it waits for its account's rate until then; null: it does not. */
  waitsUntil: number | null
  /** It waits for a person to say why something is gone. */
  missing: boolean
  /** Something of it carries no tags, so that no sweep sees it (leases R85). */
  unlisted: boolean
  /** The account that it is of, where its backend reaches another one; null: it does not. */
  unreached: string | null
  /** A finding says that what is there contradicts what it is to take back. */
  contradicted: boolean
  /** The installation that a fork of this database left it to; null: it is held here. */
  leftTo: string | null
  fingerprint: string
  /** How a person ends each that is left, in the order in which they can go; empty: nobody knows what is. */
  byHand: string
}

/** An accepted removal that is not proved gone after so long is shown as stuck. */
const longAcceptedMs = 3_600_000

/** Does it go no further without a person, as far as anybody can tell? */
export const isStuck = (one: RemovalStanding, now: number): boolean =>
  !isOverRemoval(one.state) &&
  (one.state === 'gave-up' ||
    one.unreached !== null ||
    one.dueAt === null ||
    failsOn(one) ||
    (one.acceptedAt !== null && now - one.acceptedAt > longAcceptedMs))

/** It was refused so often that trying by itself may never end it: a person may (orphans R91). */
export const isContradicted = (one: Pick<RemovalStanding, 'failures' | 'contradicted'>): boolean =>
  one.contradicted && one.failures >= stuckAfter

export const nextStep = (one: RemovalStanding, mode: SweepMode): string => {
  const close = `leasehold admin removals close ${one.id} --reason TEXT`
  // Whatever this database says of it, it may be in use there.
  if (one.state === 'closed' && one.leftTo !== null) return `none: installation ${one.leftTo} manages it; do not delete it manually`
  if (isOverRemoval(one.state)) return 'none'
  if (one.leftTo !== null)
    return `none: installation ${one.leftTo} manages it since this database was forked; do not delete it manually. ${close} removes it from this list`
  if (one.missing)
    return `find out why the resource is missing, then run leasehold admin removals acknowledge ${one.id} --fingerprint ${one.fingerprint.slice(0, 12)} --reason TEXT`
  if (one.unreached !== null) return `${restoreCredentialsText(one.unreached)}, and the removal resumes; or ${close}`
  const ended = `delete it manually${one.byHand === '' ? '' : ` (${one.byHand})`}`
  if (one.state === 'gave-up')
    return mode === 'delete' && !one.unlisted
      ? `wait for a sweep to resume it after the quarantine; or ${ended}, then ${close}`
      : `${ended}, which is detected automatically; or ${close}`
  if (one.dueAt === null) return `check the reason; leasehold stop retries a lease's removal, and ${close} abandons it`
  const withdraw = canWithdraw(one) ? `; or ${close}` : ''
  if (one.heldBy !== null) return `lift what blocks it: ${one.heldBy}${withdraw}`
  if (isFound(one.cause) && mode !== 'delete') return `switch to mode delete: no orphan is deleted in mode ${mode}${withdraw}`
  if (one.waitsUntil !== null) return `none: it ${waitText(one.waitsUntil)}`
  if (one.retryAt !== null && isContradicted(one))
    return `fix the ownership conflict before the retry at ${new Date(one.retryAt).toISOString()}; or ${close}`
  const orByHand = failsOn(one) ? `; or ${ended}, which is detected automatically` : ''
  if (one.retryAt !== null) return `wait for the retry at ${new Date(one.retryAt).toISOString()}${orByHand}`
  if (one.state !== 'verifying') return `none: the removal is in progress${orByHand}`
  const again = failsOn(one) ? ', and the call is repeated if the resource remains' : ''
  return `wait: the deletion is being verified${again}${orByHand}`
}
