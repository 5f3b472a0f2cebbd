/** Which signs a discard overrides, and what it then deletes. */
import { named } from '../removal/identity.ts'
import { approvalMs } from '../sweep/plans.ts'
import type { Discard } from './record.ts'
import { findSigns, type KeepingFacts } from './rule.ts'
import { idOfSign, isDiscardable, signKey, signsWith, type Sign } from './signs.ts'

export interface DiscardPlan {
  covered: Sign[]
  /** Any of these refuses the discard. */
  firm: Sign[]
  /** The signs of the resources that were not named. They stay in force. */
  remaining: Sign[]
  /** What is deleted once no sign keeps the whole group. */
  deletes: string[]
}

/**
 * The name of a group covers the signs of all its members, and a resource's id only that resource's. A foreign resource is covered only by
 * its own id. If the group is newer than a backup, the machine's id also covers that doubt on its parts, and a label such as `keep=true` that
 * they share with the machine, because `--keep` sets it on every member.
 * @param nativeId the resource that was named; null if the group was
 */
export const planDiscard = (facts: KeepingFacts, nativeId: string | null): DiscardPlan => {
  const { members, discard, now } = facts
  const earlier = discard !== null && now < discard.until ? discard.signs : []
  const shown = findSigns({ ...facts, discard: null })
  const foreignIds = members
    .flatMap(({ takesAlong = [] }) => takesAlong)
    .filter((id) => members.every((one) => one.resource.nativeId !== id))
  const namesMachine = members.some(({ resource }) => resource.kind === facts.ownerKind && resource.nativeId === nativeId)
  const isSharedLabel = ({ code, detail }: Sign): boolean =>
    code === 'possible-keep-label' && shown.some((one) => one.code === code && one.detail === detail && idOfSign(one) === nativeId)
  const isNamed = (sign: Sign): boolean => {
    // That discard ends the rest of the group, and leaves the member.
    if (sign.code === 'attached-elsewhere') return namesMachine || (nativeId === null && members.length > 1)
    if (sign.code === 'newer-than-backup' && namesMachine) return true
    if (facts.requested.isNewerThanBackup && namesMachine && isSharedLabel(sign)) return true
    return nativeId === null ? !foreignIds.includes(idOfSign(sign) ?? '') : idOfSign(sign) === nativeId
  }
  const wanted = shown.filter((sign) => isDiscardable(sign.code) && isNamed(sign))
  const after = (signs: Sign[]): Sign[] => findSigns({ ...facts, discard: { signs: [...earlier, ...signs.map(signKey)], until: Infinity } })
  // A saved member of an orphan has doubts only once it is to be deleted.
  const uncovered = signsWith(after(wanted), 'doubt').filter((sign) => isDiscardable(sign.code) && isNamed(sign))
  const left = after([...wanted, ...uncovered])
  const staying = signsWith(left, 'member')
  const isFirm = (sign: Sign): boolean => {
    // The plan that approves a restarted machine is made only after this discard.
    if (sign.code === 'restarted' && facts.requested.isNewerThanBackup) return false
    if (staying.includes(sign)) return wanted.some((one) => signKey(one) === signKey(sign))
    return nativeId === null || !isDiscardable(sign.code) || idOfSign(sign) === nativeId || isNamed(sign)
  }
  const firm = left.filter(isFirm)
  const covered = [...wanted, ...uncovered].filter((sign) => !firm.some((one) => signKey(one) === signKey(sign)))
  const ending = members.filter(({ resource }) => !staying.some((sign) => idOfSign(sign) === resource.nativeId))
  const foreign = shown.filter((sign) => covered.includes(sign) || earlier.includes(signKey(sign))).flatMap((sign) => sign.foreignId ?? [])
  const dependents = ending
    .flatMap((member) => member.dependents ?? [])
    .filter((one) => !shown.some((sign) => sign.foreignId === one.nativeId))
  return {
    covered,
    // A member that stays despite its discard does so because of its attachment.
    firm: firm.map((sign) => (staying.includes(sign) ? { ...sign, code: 'attached-elsewhere' } : sign)),
    remaining: left.filter((sign) => !isFirm(sign)),
    deletes: [...ending.map(({ resource }) => named(resource)), ...dependents.map(named), ...foreign],
  }
}

/** Discards of single resources add up, and expire with the first. */
export const withDiscarded = (earlier: Discard | null, keys: readonly string[], now: number): Discard => {
  const others = earlier?.signs.filter((key) => !keys.includes(key)) ?? []
  if (earlier === null || earlier.until <= now || others.length === 0) return { signs: keys, until: now + approvalMs }
  return { signs: [...others, ...keys], until: earlier.until }
}
