/** Ends a machine's charge at the read that verifies its absence, because the rest of its group may take much longer. */
import { isSameMember, type Member } from '../../model/removal/identity.ts'
import type { MemberState } from '../../model/removal/member-state.ts'
import { identityOf } from '../../store/attempts.ts'
import { endOrphanCharges, setMachineEnd } from '../../store/costs.ts'
import { ifLocked, type Pass } from './pass.ts'

/** @param isAlone whether the member is known to be the removal's only resource */
export const recordMachineState = async (pass: Pass, member: Member, state: MemberState, isAlone: boolean): Promise<void> => {
  const { attempt, removal, provider } = pass
  const machine = attempt.outcome === 'bound' ? identityOf(attempt) : null
  const isBound = machine !== null && isSameMember(machine, member)
  if (isBound && attempt.machine_ended_at !== null) {
    if (state.kind === 'present' && state.found.existence === 'exists') await ifLocked(pass, (tx) => setMachineEnd(tx, attempt.id, null))
    return
  }
  if (state.kind !== 'absent' || (!isBound && member.kind !== provider?.ownerKind)) return
  const at = state.terminated?.at
  const { kind } = pass.facts.removal
  // The usual removal of a single resource ends its instance next, and with it the charge, so it needs no write here.
  if (isBound && at === undefined && isAlone && kind !== 'orphan' && removal.cause !== 'leftover') return
  await ifLocked(pass, (tx) =>
    isBound ? setMachineEnd(tx, attempt.id, at ?? tx.now) : endOrphanCharges(tx, removal.scope, [member.immutableId], at ?? tx.now),
  )
}
