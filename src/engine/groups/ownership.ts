/** Runs a removal's ownership check on a group that `explain` or `discard` has just read. */
import { findSigns } from '../../model/keeping/rule.ts'
import { idOfSign, signsWith } from '../../model/keeping/signs.ts'
import { findOwnershipProblems, planWaiver, type OwnershipProblem, type WaiverPlan } from '../../model/removal/group-ownership.ts'
import { isStillUntagged } from '../../model/removal/member-state.ts'
import { inOrder, oneMember } from '../../model/removal/topology.ts'
import { identityOf, recordedMembers } from '../../store/attempts.ts'
import type { EngineContext } from '../context.ts'
import type { Keeping } from '../keeping/read.ts'
import { creatorOf, withSignature } from '../keeping/ownership.ts'
import { manualSteps } from '../remove/remaining.ts'
import type { Watched } from './watched.ts'

export interface Ownership extends WaiverPlan {
  /** What refuses the deletion now. */
  problems: OwnershipProblem[]
}

export const checkOwnership = async (context: EngineContext, group: Watched, { members, now }: Keeping): Promise<Ownership> => {
  const { attempt, provider, config, known = [] } = group
  const removal = group.removal?.facts.removal
  const signed = await Promise.all(members.map((found) => withSignature({ context, attempt }, found)))
  const facts = {
    attempt: { ...creatorOf(context, attempt), scope: attempt.scope, companions: recordedMembers(attempt) },
    known: [...known, identityOf(attempt) ?? []].flat(),
    group: signed.filter((found) => found.existence !== 'gone' && !(removal && isStillUntagged(removal, found))),
    ownerKind: provider.ownerKind,
    internalKinds: provider.topology?.(config).internal ?? [],
    now,
  }
  return { ...planWaiver(facts), problems: findOwnershipProblems(facts) }
}

/** Only the box of a lease can be deleted without its tags. */
export const mayWaive = ({ lease, removal, standing }: Watched): boolean =>
  removal ? removal.facts.removal.kind === 'leased' : lease !== undefined && standing === 'own'

/** The provider's commands that delete the group, without the members that were saved from it. */
export const manualRemedy = ({ provider, config }: Watched, keeping: Keeping): string => {
  const saved = new Set(signsWith(findSigns(keeping), 'member').map(idOfSign))
  const ending = keeping.members.filter(({ resource, existence }) => existence === 'exists' && !saved.has(resource.nativeId))
  const cascade = new Set(ending.flatMap(({ takesAlong = [] }) => takesAlong))
  const called = ending.flatMap(({ resource, attachedTo = [] }) => (cascade.has(resource.nativeId) ? [] : [{ ...resource, attachedTo }]))
  const { sorted, ring } = inOrder(provider.topology?.(config) ?? oneMember(provider.ownerKind), called)
  return `check who owns it, and if it is unwanted, delete it manually: ${manualSteps([...sorted, ...ring], provider, config)}`
}
