/** Whether a resource without a token of its own was created by the launch of a verified machine. */
import type { Identity } from '../removal/identity.ts'
import type { RecordedCompanion } from './record.ts'

interface Launched {
  resource: Identity
  createdAt?: number | null
  launchedAt?: number | null
  attachedAt?: number | null
  takesAlong?: readonly string[]
  leavesBehind?: readonly string[]
}

/**
 * How far from the launch a member's creation and attachment may be. At first sight the machine has only just become ready, so the
 * tolerance can cover a slow launch.
 */
const toleranceMs = { 'first-sight': 300_000, later: 30_000 } as const

/**
 * Tags and the delete-with-the-machine flag can both be edited, so they prove nothing about an attachment that a person can make. The
 * provider reports `attachedAt` for those. The times are all on the provider's clock.
 * @param companions once members of a kind are recorded, no other resource of that kind is a member
 */
export const isLaunchedWith = (
  machine: Launched,
  member: Launched,
  companions: readonly RecordedCompanion[],
  moment: keyof typeof toleranceMs,
): boolean => {
  const { kind, nativeId } = member.resource
  const cascades = machine.takesAlong?.includes(nativeId) === true
  if (member.attachedAt === undefined) return cascades
  if (!cascades && machine.leavesBehind?.includes(nativeId) !== true) return false
  if (companions.some(({ resource, cascade }) => cascade && resource.kind === kind)) return false
  const { launchedAt } = machine
  const isAtLaunch = (at: number | null): boolean => at !== null && launchedAt != null && Math.abs(at - launchedAt) <= toleranceMs[moment]
  return isAtLaunch(member.attachedAt) && (member.createdAt == null || isAtLaunch(member.createdAt))
}

/**
 * Whether a member that is found without any record was set to be deleted with its machine. One that shows its flag as on, and has no
 * machine, may be left from a create that never made one.
 */
export const wasInCascade = (
  { resource, outlivesMachine }: { resource: Identity; outlivesMachine?: boolean },
  cascadeKinds: readonly string[],
  hasMachine: boolean,
): boolean => cascadeKinds.includes(resource.kind) && (hasMachine || outlivesMachine !== false)

/** Leaves out the resources that a provider returned with a group only because they are attached and have its tags. */
export const withoutCopies = <M extends Launched & { fixedAttemptToken: string | null }>(
  group: readonly M[],
  facts: { ownerKind: string; companions: readonly RecordedCompanion[]; isRecorded: (member: M) => boolean },
): M[] => {
  const machine = group.find(({ resource }) => resource.kind === facts.ownerKind)
  const needsTimes = (member: M): boolean =>
    member.fixedAttemptToken === null && member.attachedAt !== undefined && !facts.isRecorded(member)
  return group.filter(
    (member) => !needsTimes(member) || (machine !== undefined && isLaunchedWith(machine, member, facts.companions, 'later')),
  )
}
