/**
 * Decides the next step for an instance that is being created, including an attempt found after a crash. The provision pipeline carries it
 * out.
 */
import { settleMs } from './absence.ts'

export interface AttemptFacts {
  id: string
  number: number
  token: string
  outcome: 'open' | 'bound' | 'absent' | 'abandoned'
  /** ms; null while the provider has not been called. */
  calledAt: number | null
  deadlineAt: number
  absentSince: number | null
  absentCount: number
}

/** Whether the box is still needed, and if not, why. */
export type Wanted =
  | { kind: 'wanted'; replayable: boolean }
  | { kind: 'ended'; cause: 'cancelled' | 'released' | 'expired' | 'failed'; keepsBox: boolean }

export type NextStep =
  /** Close the instance without a provider call, because no resource exists. */
  | { kind: 'close-unmade' }
  | { kind: 'call' }
  /** A worker that has since died may have called create. Look the attempt up first, and never create blindly. */
  | { kind: 'look-up' }
  /** It exists and is not ready yet. */
  | { kind: 'poll' }
  /** Delete the resource: its identity is known and it is no longer needed. */
  | { kind: 'take-back' }
  /** Every earlier attempt is verified absent. */
  | { kind: 'next-attempt' }
  | { kind: 'give-up' }

/** Attempts that were rejected for capacity do not count. */
export const mostAttempts = 3
export const mostRepeats = 5
/** Providers forget a token some time after its first use, and would then create a second machine. */
const repeatWindowMs = 3_600_000

/** Whether to settle an ambiguous create by calling again with the same token, on a provider that declares this safe. */
export const mayRepeat = (
  attempt: Pick<AttemptFacts, 'calledAt'> & { repeats: number; answered: boolean },
  wanted: Wanted,
  now: number,
): boolean =>
  wanted.kind === 'wanted' &&
  (wanted.replayable || attempt.answered) &&
  attempt.calledAt !== null &&
  attempt.repeats < mostRepeats &&
  now - attempt.calledAt < repeatWindowMs

export const repeatDelayMs = (repeats: number): number => 1000 * 2 ** repeats

/**
 * @param attempt the newest one
 * @param rejected how many attempts were rejected for capacity
 */
export const nextStep = (attempt: AttemptFacts | undefined, wanted: Wanted, rejected = 0): NextStep => {
  if (!attempt) return { kind: 'close-unmade' }
  if (attempt.outcome === 'bound') return wanted.kind === 'wanted' ? { kind: 'poll' } : { kind: 'take-back' }
  if (attempt.outcome === 'open') {
    if (attempt.calledAt !== null) return { kind: 'look-up' }
    return wanted.kind === 'wanted' ? { kind: 'call' } : { kind: 'close-unmade' }
  }
  if (wanted.kind !== 'wanted') return { kind: 'close-unmade' }
  return wanted.replayable && attempt.number - rejected < mostAttempts ? { kind: 'next-attempt' } : { kind: 'give-up' }
}

export interface Candidate {
  tags: { ref: string | null; installation: string | null; attempt: string | null }
  fixedAttemptToken: string | null
  existence: 'exists' | 'going' | 'gone'
}

export type LookUp<C extends Candidate> =
  | { kind: 'none' }
  | { kind: 'one'; candidate: C; adoptable: boolean }
  /** Conflicting evidence: stop, and never guess. */
  | { kind: 'contradiction'; why: string }

/**
 * Finds this attempt's resource among those with the ref. Both the tags and an immutable attribute must match (I6). A box that lost its
 * tags while being deleted is still identified by the immutable attribute, but cannot be adopted.
 */
export const classifyLookUp = <C extends Candidate>(
  found: readonly C[],
  attemptToken: string,
  ref: string,
  installation: string,
): LookUp<C> => {
  const matching = found.filter((one) => one.fixedAttemptToken === attemptToken || one.tags.attempt === attemptToken)
  if (matching.length === 0) return { kind: 'none' }
  if (matching.length > 1) return { kind: 'contradiction', why: `${matching.length} resources have the token of the same create attempt` }
  const candidate = matching[0] as C
  if (candidate.fixedAttemptToken !== attemptToken)
    return { kind: 'contradiction', why: 'a resource has the tags of this attempt, but no immutable attribute matches. It may be a clone' }
  const tagsAgree = candidate.tags.ref === ref && candidate.tags.installation === installation && candidate.tags.attempt === attemptToken
  if (candidate.existence === 'exists' && !tagsAgree)
    return { kind: 'contradiction', why: 'the resource that this attempt created has lost its tags, or they name a different owner' }
  return { kind: 'one', candidate, adoptable: candidate.existence === 'exists' }
}

/**
 * An attempt is absent after two look-ups found nothing, the settle time has passed, and no create can still appear.
 * @param callEnded the create is known to have ended with its caller; otherwise it may complete until its deadline, and show one visibility window later
 * @param now when the last look-up began, in ms
 */
export const isAbsenceVerified = (
  attempt: Pick<AttemptFacts, 'absentSince' | 'absentCount' | 'deadlineAt'>,
  visibilitySeconds: number,
  callEnded: boolean,
  now: number,
): boolean =>
  attempt.absentSince !== null &&
  attempt.absentCount >= 2 &&
  now - attempt.absentSince >= settleMs(visibilitySeconds) &&
  (callEnded || now >= attempt.deadlineAt + visibilitySeconds * 1000)

/** The delay before the next look-up of an attempt that was not found. */
export const nextLookUpMs = (visibilitySeconds: number): number =>
  visibilitySeconds === 0 ? 500 : Math.min(300_000, visibilitySeconds * 1000)
