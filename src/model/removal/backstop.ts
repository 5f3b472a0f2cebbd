/**
 * What blocks a deletion also postpones the machine's backstop: a hold or freeze, a protection, a conflict with the records, or a review. An
 * outage or a missing permission does not, because the backstop exists for those.
 */
import { isSameMember, memberNames, type Member } from './identity.ts'
import type { Facts, Step } from './steps.ts'
import { isMissing } from './stopped.ts'

export const postponesBackstop = (step: Step): boolean =>
  step.kind === 'review' || (step.kind === 'wait' && step.reason === 'blocked') || ('refusal' in step && step.refusal === 'blocked')

/** The same between two passes, which may be an hour apart or wait for an operator. */
export const keepsPostponing = ({ removal: { phase, refusal }, block }: Facts): boolean =>
  phase !== 'finished' &&
  (block !== null || phase === 'review' || phase === 'unreadable' || refusal === 'blocked' || refusal === 'protected')

/** The removal has stopped, so no pass reports it again, and only an operator ends the postponement. */
export const postponesUntilReviewed = (facts: Facts): boolean => {
  const { phase, refusal } = facts.removal
  return (phase === 'review' || (phase === 'exhausted' && refusal === 'blocked')) && remainingMachine(facts) !== null
}

/** Null if the removal has no machine, or it is known to be gone. */
export const remainingMachine = ({ removal, provider, reads }: Facts): Member | null => {
  const { attempt, members, planned } = removal
  const listed = [...members, ...planned].find(({ kind }) => kind === provider?.ownerKind) ?? reads.machine
  // An orphan may lie beside the attempt's own machine. Only the recorded identity has the provider's facts.
  const isRecorded = attempt.machine !== null && (removal.kind !== 'orphan' || (listed && isSameMember(listed, attempt.machine)))
  const machine = isRecorded ? attempt.machine : listed
  if (!machine || provider === null || machine.kind === provider.hostKind || removal.machineVanished) return null
  const isGone =
    removal.progress.includes(memberNames(members)(machine)) ||
    [...removal.missing, ...removal.acknowledged].some((one) => isMissing(one, machine)) ||
    reads.members?.some(({ member, state }) => state.kind === 'absent' && isSameMember(member, machine))
  return isGone ? null : machine
}
