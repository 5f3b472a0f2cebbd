/**
 * Groups that this installation created after the backup that its database was restored from. Tags do not show whether such a group is
 * still in use, or by which project. So it is recorded without a lease, and only a discard lets a sweep delete it.
 */
import { iso } from '../../lib/iso-time.ts'
import { isLaterThanRecorded } from '../keeping/backstop.ts'
import type { ReadMember } from '../keeping/member.ts'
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

/** Such as `owner ann, backstop at 2026-06-01T12:00:00.000Z`. */
export const ownerAndDeadline = (group: { owner: Shown | null; members: readonly Shown[] }, policy: BackstopPolicy): string => {
  const owner = `owner ${group.members.flatMap((member) => labelledOwner(member) ?? [])[0] ?? 'unknown'}`
  if (group.owner === null) return `${owner}, without a machine`
  const backstop = shownBackstop(group.owner, policy)
  if (backstop !== null) return `${owner}, backstop at ${iso(backstop.at)}`
  const end = labelledEnd(group.owner)
  const ttl = end === null ? '' : `, TTL until ${iso(end)}`
  return `${owner}${ttl}, ${policy.backstop === undefined ? 'no backstop' : 'backstop unknown'}`
}
