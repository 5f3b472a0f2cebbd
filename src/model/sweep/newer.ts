/**
 * Groups that this installation created after the backup that its database was restored from. Tags do not show whether such a group is
 * still in use. So it is recorded without a lease, and only a discard lets a sweep delete it.
 */
import { iso } from '../../lib/iso-time.ts'
import { isLaterThanRecorded } from '../keeping/backstop.ts'
import type { ReadMember } from '../keeping/member.ts'
import { idleLifeMs } from '../fleet/index.ts'
import { labelValue, projectLabel } from '../labels/index.ts'
import type { SweepPolicy } from './evidence.ts'
import { leader, type Group } from './group.ts'
import type { ObservedResource } from './observed-resource.ts'
import { rewindOf, type OwnIdentity } from './own-identity.ts'
import type { VerdictReason } from './verdict-reasons.ts'

/** This database lacks the group's ref, or the attempt that its token names. */
export const isUnknownGroup = (reason: VerdictReason): boolean =>
  reason === 'contradiction.unknown-ref-of-ours' || reason === 'contradiction.unknown-attempt'

/** A clone has the signed tag too, but not the create token that the signature covers. */
export const hasBothProofs = ({ tags, fixedAttemptToken, resource }: ObservedResource, own: OwnIdentity): boolean =>
  fixedAttemptToken !== null && fixedAttemptToken === tags.attempt && own.verifyMac(tags, resource.scope).kind === 'valid'

/** A group with a machine is verified only by that machine. */
export const isVerifiable = (group: Group, own: OwnIdentity): boolean =>
  !group.inconsistent && !group.shared && (group.owner ? [group.owner] : group.members).some((member) => hasBothProofs(member, own))

/** A member as a listing or a read shows it. */
type Shown = Pick<ObservedResource, 'resource' | 'backstopAt'> & Pick<ReadMember, 'labels'>

const labelledMs = ({ labels }: Shown, key: string): number | null => {
  const seconds = labels?.[key] ?? ''
  return /^\d{1,10}$/.test(seconds) ? Number(seconds) * 1000 : null
}

/** The end of its lease's TTL. The label `expires_at` is no use here: it is the first idle deadline. Null for a pool's box. */
const labelledEnd = (machine: Shown): number | null => {
  const [createdAt, ttl] = [labelledMs(machine, 'created_at'), labelledMs(machine, 'ttl_secs')]
  return createdAt === null || ttl === null ? null : createdAt + ttl
}

/** When the group's first member was created, in ms; null if that is unknown. */
export const createdAtOf = (group: Group): number | null => {
  const times = group.members.flatMap(({ createdAt }) => createdAt ?? [])
  return times.length > 0 ? Math.min(...times) : labelledMs(leader(group), 'created_at')
}

/** A group from after the adoption, or of a newer epoch, is not recorded: it shows that another database is still in use. */
export const shouldRecord = (reason: VerdictReason, group: Group, own: OwnIdentity): boolean => {
  if (own.adoptedAt === null || !isUnknownGroup(reason) || !isVerifiable(group, own)) return false
  return rewindOf(reason, group, own) === null && (createdAtOf(group) ?? Infinity) <= own.adoptedAt
}

/**
 * The backend of the project that the group's label names; undefined if none of that project lists the group.
 * @param backends those of the group's account, the sweeping one first
 */
export const labelledBackend = <B extends { project: string; locations: readonly string[] }>(
  group: Group,
  backends: readonly B[],
): B | undefined =>
  backends.find(
    ({ project, locations }) => labelValue(project) === leader(group).labels?.[projectLabel] && locations.includes(group.location),
  )

export interface ShownBackstop {
  at: number
  /** It stops the machine, and its files stay. */
  onlyStops: boolean
}

type BackstopPolicy = Pick<SweepPolicy, 'backstop'>

/** Where the create set the backstop, by the machine's labels. Null for a pool's box, whose labels name no end. */
const impliedDeadline = (machine: Shown, { backstop }: BackstopPolicy): number | null => {
  const end = labelledEnd(machine)
  return backstop === undefined || end === null ? null : end + backstop.afterTtlMs
}

/** Null if the machine has no backstop, or shows no deadline. */
export const shownBackstop = (machine: Shown | null, policy: BackstopPolicy): ShownBackstop | null => {
  if (machine === null || policy.backstop === undefined) return null
  const at = machine.backstopAt ?? impliedDeadline(machine, policy)
  return at === null ? null : { at, onlyStops: policy.backstop.onlyStops || machine.resource.facts?.['backstop'] === 'stops' }
}

/** Someone held, retained or extended the box, if its backstop is later than its labels imply. */
export const wasPostponed = (machine: Shown | null, policy: BackstopPolicy): boolean => {
  const implied = machine && impliedDeadline(machine, policy)
  return implied !== null && isLaterThanRecorded(machine?.backstopAt, implied)
}

/** In the form that costs use. */
export const labelledOwner = ({ labels }: Shown): string | null =>
  labels?.['fleet'] === undefined ? (labels?.['owner'] ?? null) : `fleet:${labels['fleet']}`

/** A pool's box names no lease. A lease moves its backstop to the end of the TTL, which is usually earlier than a spare box's. */
const poolUserText = (machine: Shown, policy: BackstopPolicy): string => {
  const createdAt = labelledMs(machine, 'created_at')
  const spareUntil = createdAt === null ? 0 : createdAt + idleLifeMs + (policy.backstop?.afterTtlMs ?? 0)
  const isShortened = machine.backstopAt !== undefined && isLaterThanRecorded(spareUntil, machine.backstopAt)
  return isShortened ? "user unknown, probably leased because its backstop is earlier than a spare box's" : 'user unknown, may be leased'
}

/** Such as `owner ann, backstop at 2026-06-01T12:00:00.000Z`. */
export const ownerAndDeadline = (group: { owner: Shown | null; members: readonly Shown[] }, policy: BackstopPolicy): string => {
  const named = `owner ${group.members.flatMap((member) => labelledOwner(member) ?? [])[0] ?? 'unknown'}`
  if (group.owner === null) return `${named}, without a machine`
  const owner = group.owner.labels?.['fleet'] === undefined ? named : `${named}, ${poolUserText(group.owner, policy)}`
  const backstop = shownBackstop(group.owner, policy)
  if (backstop !== null) return `${owner}, backstop at ${iso(backstop.at)}`
  const end = labelledEnd(group.owner)
  const ttl = end === null ? '' : `, TTL until ${iso(end)}`
  return `${owner}${ttl}, ${policy.backstop === undefined ? 'no backstop' : 'backstop unknown'}`
}

/** A row of adoption's preview. `project` is what its label says, and `details` has its owner and deadline. */
export interface NewerMachine {
  target: string
  slug: string
  project: string
  details: string
}

/** In the details of the error that asks for an adoption's confirmation. `effects` leaves the newer machines to `newer`. */
export interface AdoptionPreview {
  effects: string[]
  newer: NewerMachine[]
}
