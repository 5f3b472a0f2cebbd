/** What the backstop's loop needs to know about a removal. */
import { isSameMember, memberNames, type Member } from './identity.ts'
import type { Removal } from './parse.ts'
import type { Facts, Step } from './steps.ts'
import { isMissing } from './stopped.ts'

/** The step leaves the machine for a reason that may postpone its backstop. */
export const leavesMachine = (step: Step): boolean =>
  step.kind === 'review' || (step.kind === 'wait' && step.reason === 'blocked') || ('refusal' in step && step.refusal === 'blocked')

/** The provider refused the deletion, the resource disagrees with the records, or the removal waits for an operator. */
export const isUnderReview = ({ phase, refusal, awaitsProvider }: Removal): boolean =>
  phase === 'review' || phase === 'unreadable' || refusal === 'blocked' || awaitsProvider

/** No pass reports the removal again, and only an operator can resume it. */
export const hasStopped = ({ phase, refusal }: Removal): boolean => phase === 'review' || (phase === 'exhausted' && refusal === 'blocked')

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
