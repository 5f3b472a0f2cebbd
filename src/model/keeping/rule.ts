/**
 * The keep rule: which parts of a group may end, and which must stay and why. Removals, sweeps, direct cleanup, pool wipes, the backstop
 * and `explain` all ask `findSigns`, and act on the effects in `signs.ts`. Ownership is verified separately.
 */
import { expiryLabel } from '../labels/expiry.ts'
import { keepLabel } from '../labels/keep.ts'
import { withoutPolicyLabels } from '../labels/policy.ts'
import { isSameMember } from '../removal/identity.ts'
import { explicitKeepLabels, hasSavedLabel, plainKey, withoutSavedLabel } from './explicit-label.ts'
import type { ReadMember, Dependent } from './member.ts'
import { nextPowerHistory, type KeepingRecord, type RecordedCompanion } from './record.ts'
import { hasScratchLabel } from './scratch.ts'
import { isDiscardable, signKey, type Sign, type SignCode } from './signs.ts'

export interface KeepingFacts extends KeepingRecord {
  /** Every member that still exists, freshly read. */
  members: readonly ReadMember[]
  /** The native ids of the members that are gone. Any other id that a member names is foreign. */
  goneIds: readonly string[]
  ownerKind: string
  /** The result of `blockedBy`. */
  block: string | null
  isRetained: boolean
  /**
   * `own`: the box of a lease or pool. `orphan`: nothing accounts for it, so nobody was asked and a doubt stops its deletion too.
   * `approved`: an orphan whose deletion was approved after its restart.
   */
  standing: 'own' | 'orphan' | 'approved'
  now: number
}

/** A stale read may lack a label that was just written, so its absence counts only after this long. */
const labelSettleMs = 300_000

type Carrier = { resource: { kind: string; nativeId: string } }
type Labels = Readonly<Record<string, string>>

const sign = (code: SignCode, { resource }: Carrier, detail: string): Sign => ({
  code,
  member: { kind: resource.kind, nativeId: resource.nativeId },
  detail,
})

const labelText = (labels: Labels, key: string): string => `label ${key}=${labels[key] ?? ''}`

const machineOf = ({ members, ownerKind }: KeepingFacts): ReadMember | undefined =>
  members.find(({ resource }) => resource.kind === ownerKind)

const recordOf = ({ companions }: KeepingFacts, { resource }: ReadMember): RecordedCompanion | undefined =>
  companions.find((one) => isSameMember(one.resource, resource))

const isInCascade = ({ members }: KeepingFacts, member: ReadMember): boolean =>
  member.outlivesMachine !== true && members.some((other) => other !== member && other.takesAlong?.includes(member.resource.nativeId))

/** The saved label is Leasehold's own, unless someone wrote it on a resource that the machine's deletion would destroy. */
const hasOwnSavedLabel = (facts: KeepingFacts, member: ReadMember): boolean => {
  if (!hasSavedLabel(member.labels) || member.resource.kind === facts.ownerKind) return false
  return recordOf(facts, member)?.isSaved === true || !isInCascade(facts, member)
}

/** While the machine exists, the flag is the sign. It vanishes with the machine, and the saved label then takes its place. */
const savedSign = (facts: KeepingFacts, member: ReadMember): Sign | null => {
  if (isInCascade(facts, member)) return null
  const saved = sign('saved', member, 'it was set not to be deleted with its machine')
  if (hasOwnSavedLabel(facts, member)) return saved
  if (!facts.requested.cascadeKinds.includes(member.resource.kind)) return null
  if (machineOf(facts)?.existence === 'exists') return saved
  const record = recordOf(facts, member)
  if (record?.labelledAt !== undefined) return facts.now < record.labelledAt + labelSettleMs || member.labels === null ? saved : null
  if (member.outlivesMachine === true) return saved
  // A failed read at boot leaves a member unrecorded. A machine that booted had its launch disks.
  return (record?.cascade ?? facts.hasBooted) === true ? sign('survived', member, 'it was not deleted with its machine') : null
}

/** Each requested key accounts for one, so the same word in a second spelling is a sign. */
const unrequested = (labels: Labels, requested: readonly string[] = []): string[] => {
  const left = [...requested]
  return explicitKeepLabels(labels).filter((key) => {
    const at = left.indexOf(plainKey(key))
    if (at >= 0) left.splice(at, 1)
    return at < 0
  })
}

const labelSigns = (carrier: Carrier, labels: Labels = {}, requested?: readonly string[]): Sign[] =>
  unrequested(labels, requested).map((key) => sign('keep-label', carrier, labelText(labels, key)))

const annotationSigns = (carrier: Carrier, annotations: Labels = {}, requested?: readonly string[]): Sign[] =>
  unrequested(annotations, requested).map((key) => sign('keep-annotation', carrier, `annotation ${key}=${annotations[key]}`))

const keepLabelSigns = (facts: KeepingFacts, member: ReadMember): Sign[] => {
  const { keepLabels } = facts.requested
  if (!member.labels || keepLabels === 'all') return []
  return labelSigns(member, hasOwnSavedLabel(facts, member) ? withoutSavedLabel(member.labels) : member.labels, keepLabels)
}

const dependentSigns = (resource: Dependent): Sign[] => [
  ...(resource.protection ? [sign('protection', { resource }, resource.protection)] : []),
  ...labelSigns({ resource }, resource.labels),
  ...annotationSigns({ resource }, resource.annotations),
  ...(resource.usedBy ?? []).map((user) => sign('used-elsewhere', { resource }, `${user} uses it`)),
]

const foreignAmong = ({ members, goneIds }: KeepingFacts, ids: readonly string[] = []): string[] =>
  ids.filter((id) => !goneIds.includes(id) && !members.some(({ resource }) => resource.nativeId === id))

/** A scratch disk ends with the box of a lease or pool, but never with an orphan. */
const isScratch = ({ standing, scratchLabel }: KeepingFacts, { dependents = [] }: ReadMember, id: string): boolean =>
  standing === 'own' && dependents.some((one) => one.nativeId === id && hasScratchLabel(one, scratchLabel))

const cascadeSigns = (facts: KeepingFacts, member: ReadMember): Sign[] =>
  foreignAmong(facts, member.takesAlong)
    .filter((id) => !isScratch(facts, member, id))
    .map((id) => ({
      ...sign('foreign-cascade', member, `deleting it would also delete ${id}, which Leasehold did not create`),
      foreignId: id,
    }))

const attachmentSigns = (facts: KeepingFacts, member: ReadMember): Sign[] => {
  const attachedTo = member.resource.kind === facts.ownerKind ? [] : foreignAmong(facts, member.attachedTo)
  return attachedTo.map((id) => sign('attached-elsewhere', member, `it is attached to ${id}, which is outside its group`))
}

const groupSigns = (facts: KeepingFacts, member: ReadMember): Sign[] => [
  ...(member.protection ? [sign('protection', member, member.protection)] : []),
  ...keepLabelSigns(facts, member),
  ...annotationSigns(member, member.annotations, facts.requested.keepAnnotations),
  ...cascadeSigns(facts, member),
]

/** Finds every such label, so that discarding one does not uncover another. */
const doubtsAmong = (member: ReadMember, labels: Labels, now: number): Sign[] => {
  const createdAt = member.createdAt ?? (Number(labels['created_at']) * 1000 || null)
  const keep = keepLabel(labels)
  const expiry = keep === null ? expiryLabel(labels, { createdAt, now }) : null
  const key = keep ?? expiry?.label
  if (key === undefined) return []
  const { [key]: _found, ...others } = labels
  const detail = labelText(labels, key) + (expiry?.until === null ? ', which is not a readable time' : '')
  const found =
    expiry === null ? sign('possible-keep-label', member, detail) : { ...sign('expiry-label', member, detail), until: expiry.until }
  return [{ ...found, guessedLabel: `${key}=${labels[key] ?? ''}` }, ...doubtsAmong(member, others, now)]
}

const labelDoubts = ({ now, policyLabels }: KeepingFacts, member: ReadMember): Sign[] => {
  if (member.labels === undefined) return []
  if (member.labels === null) return [sign('labels-unreadable', member, 'its labels cannot be read, and one of them may protect it')]
  return doubtsAmong(member, withoutPolicyLabels(withoutSavedLabel(member.labels), policyLabels), now)
}

/** The attachments that someone added to a member, and that survive its deletion. */
export const foreignAttachments = (facts: KeepingFacts, member: ReadMember): Sign[] =>
  foreignAmong(facts, member.leavesBehind).map((id) => sign('foreign-attachment', member, `${id} is attached to it`))

const doubts = (facts: KeepingFacts, member: ReadMember): Sign[] => [
  ...labelDoubts(facts, member),
  ...(member.reportOnly ? [sign('report-only', member, member.reportOnly)] : []),
  ...foreignAttachments(facts, member),
]

const restartSigns = (facts: KeepingFacts): Sign[] => {
  const machine = machineOf(facts)
  if (facts.standing !== 'orphan' || machine?.existence !== 'exists') return []
  const isRestarted = nextPowerHistory(facts.power, machine.power) === 'restarted'
  return isRestarted ? [sign('restarted', machine, 'it was seen stopped, and someone has started it since')] : []
}

/** A stopped Docker box is `going`, but stays until it is deleted. So every member that is not gone has this doubt. */
const backupDoubts = ({ requested }: KeepingFacts, members: readonly ReadMember[]): Sign[] =>
  members
    .filter(({ existence }) => requested.isNewerThanBackup && existence !== 'gone')
    .map((member) => sign('newer-than-backup', member, 'it is newer than the restored backup, and may still be in use'))

const isDiscarded = ({ discard, now }: KeepingFacts, one: Sign): boolean =>
  discard !== null && now < discard.until && isDiscardable(one.code) && discard.signs.includes(signKey(one))

/**
 * Why this member stays while the rest may end. A discard never deletes a member that is attached elsewhere: it leaves it there, unless the
 * machine's deletion would destroy it.
 */
const stayingSign = (facts: KeepingFacts, member: ReadMember): Sign | null => {
  const saved = savedSign(facts, member)
  if (saved !== null && !isDiscarded(facts, saved)) return saved
  const isLeft = !isInCascade(facts, member) && attachmentSigns(facts, member).some((one) => isDiscarded(facts, one))
  return isLeft ? sign('saved', member, 'it was left to the resource that it is attached to') : null
}

/** The signs on a group, the strongest first. With none, all of it may end. */
export const findSigns = (facts: KeepingFacts): Sign[] => {
  const existing = facts.members.filter(({ existence }) => existence === 'exists')
  const staying = new Map(existing.map((member) => [member, stayingSign(facts, member)]))
  const ending = existing.filter((member) => staying.get(member) === null)
  const unsaved = facts.members.filter((member) => !staying.get(member))
  const undiscarded = (signs: Sign[]): Sign[] => signs.filter((one) => !isDiscarded(facts, one))
  return [
    ...(facts.block === null ? [] : [{ code: 'blocked', member: null, detail: facts.block } as const]),
    ...(facts.isRetained && existing.length > 0 ? [{ code: 'retained', member: null, detail: 'the retention of its lease' } as const] : []),
    ...undiscarded(existing.flatMap((member) => groupSigns(facts, member))),
    // The volume of a container that has exited can still be in use.
    ...undiscarded(facts.members.flatMap(({ dependents = [] }) => dependents.flatMap(dependentSigns))),
    // A saved member may be in use elsewhere, which is no reason to keep the rest. A label or protection on it still is.
    ...ending.flatMap((member) => attachmentSigns(facts, member)),
    ...undiscarded(facts.standing === 'own' ? [] : ending.flatMap((member) => doubts(facts, member))),
    ...undiscarded(backupDoubts(facts, unsaved)),
    ...restartSigns(facts),
    ...[...staying.values()].filter((one) => one !== null),
  ]
}
