/**
 * The keep rule: which parts of a group may end, and which must stay and why. Removals, sweeps, direct cleanup, pool wipes, the backstop
 * and `explain` all ask `findSigns`, and act on the effects in `signs.ts`. Ownership is verified separately.
 */
import { expiryLabel } from '../labels/expiry.ts'
import { keepLabel } from '../labels/keep.ts'
import { isSameMember } from '../removal/identity.ts'
import { explicitKeepLabels, hasSavedLabel, plainKey, withoutSavedLabel } from './explicit-label.ts'
import type { ReadMember } from './member.ts'
import { nextPowerHistory, type KeepingRecord, type RecordedCompanion } from './record.ts'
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

const sign = (code: SignCode, { resource }: ReadMember, detail: string): Sign => ({
  code,
  member: { kind: resource.kind, nativeId: resource.nativeId },
  detail,
})

const labelText = (labels: Readonly<Record<string, string>>, key: string): string => `label ${key}=${labels[key] ?? ''}`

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
  if (member.existence !== 'exists' || isInCascade(facts, member)) return null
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

const keepLabelSigns = (facts: KeepingFacts, member: ReadMember): Sign[] => {
  const { keepLabels } = facts.requested
  if (!member.labels || keepLabels === 'all') return []
  const labels = hasOwnSavedLabel(facts, member) ? withoutSavedLabel(member.labels) : member.labels
  const requested = [...keepLabels]
  const signs: Sign[] = []
  for (const key of explicitKeepLabels(labels)) {
    // Each requested label accounts for one, so the same word in a second spelling is a sign.
    const at = requested.indexOf(plainKey(key))
    if (at >= 0) requested.splice(at, 1)
    else signs.push(sign('keep-label', member, labelText(labels, key)))
  }
  return signs
}

const foreignAmong = ({ members, goneIds }: KeepingFacts, ids: readonly string[] = []): string[] =>
  ids.filter((id) => !goneIds.includes(id) && !members.some(({ resource }) => resource.nativeId === id))

const groupSigns = (facts: KeepingFacts, member: ReadMember): Sign[] => {
  const attachedTo = member.resource.kind === facts.ownerKind ? [] : foreignAmong(facts, member.attachedTo)
  return [
    ...(member.protection ? [sign('protection', member, member.protection)] : []),
    ...keepLabelSigns(facts, member),
    ...foreignAmong(facts, member.takesAlong).map((id) =>
      sign('foreign-cascade', member, `deleting it would also delete ${id}, which Leasehold did not create`),
    ),
    ...attachedTo.map((id) => sign('attached-elsewhere', member, `it is attached to ${id}, which is outside its group`)),
  ]
}

/** Finds every such label, so that discarding one does not uncover another. */
const doubtsAmong = (member: ReadMember, labels: Readonly<Record<string, string>>, now: number): Sign[] => {
  const createdAt = member.createdAt ?? (Number(labels['created_at']) * 1000 || null)
  const keep = keepLabel(labels)
  const expiry = keep === null ? expiryLabel(labels, { createdAt, now }) : null
  const key = keep ?? expiry?.label
  if (key === undefined) return []
  const { [key]: _found, ...others } = labels
  const detail = labelText(labels, key) + (expiry?.until === null ? ', which is not a readable time' : '')
  const found =
    expiry === null ? sign('possible-keep-label', member, detail) : { ...sign('expiry-label', member, detail), until: expiry.until }
  return [found, ...doubtsAmong(member, others, now)]
}

const labelDoubts = ({ now }: KeepingFacts, member: ReadMember): Sign[] => {
  if (member.labels === undefined) return []
  if (member.labels === null) return [sign('labels-unreadable', member, 'its labels cannot be read, and one of them may protect it')]
  return doubtsAmong(member, withoutSavedLabel(member.labels), now)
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

const isDiscarded = ({ discard, now }: KeepingFacts, one: Sign): boolean =>
  discard !== null && now < discard.until && isDiscardable(one.code) && discard.signs.includes(signKey(one))

/** The signs on a group, the strongest first. With none, all of it may end. */
export const findSigns = (facts: KeepingFacts): Sign[] => {
  const existing = facts.members.filter(({ existence }) => existence === 'exists')
  const saved = new Map(existing.map((member) => [member, savedSign(facts, member)]))
  const stays = (member: ReadMember): boolean => {
    const found = saved.get(member)
    return found != null && !isDiscarded(facts, found)
  }
  // A saved member may be in use elsewhere, which is no reason to keep the rest. A label or protection on it still is.
  const ofGroup = existing.flatMap((member) =>
    groupSigns(facts, member).filter(({ code }) => code !== 'attached-elsewhere' || !stays(member)),
  )
  const signs: Sign[] = [
    ...(facts.block === null ? [] : [{ code: 'blocked', member: null, detail: facts.block } as const]),
    ...(facts.isRetained && existing.length > 0 ? [{ code: 'retained', member: null, detail: 'the retention of its lease' } as const] : []),
    ...ofGroup,
    ...(facts.standing === 'own' ? [] : existing.flatMap((member) => (stays(member) ? [] : doubts(facts, member)))),
    ...restartSigns(facts),
    ...[...saved.values()].filter((one) => one !== null),
  ]
  return signs.filter((one) => !isDiscarded(facts, one))
}
