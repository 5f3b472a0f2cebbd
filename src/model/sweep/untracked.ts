/** Resources with Leasehold's labels that this database cannot claim. They are reported and never deleted. */
import { moneyText } from '../cost.ts'
import { expiryLabel, expiryTime } from '../labels/expiry.ts'
import { keepLabel } from '../labels/keep.ts'
import type { Price, UntrackedView } from '../wire/index.ts'
import type { ObservedResource } from './observed-resource.ts'
import type { VerdictReason } from './verdict-reasons.ts'

export const untrackedTexts: Record<UntrackedView['why'], string> = {
  'no-ref': 'it has no ref tag',
  'unknown-ref': 'this database did not issue its ref',
  'other-installation': 'another installation created it',
}

export const untrackedReasons: Partial<Record<VerdictReason, UntrackedView['why']>> = {
  'foreign.unknown-ref': 'unknown-ref',
  'foreign.malformed-ref': 'unknown-ref',
  'foreign.other-installation': 'other-installation',
  'foreign.former-installation': 'other-installation',
}

const overdueMs = 48 * 3_600_000

/** The later of the expiry label and the newest backstop, in ms. Null if it has neither, or the label is unreadable. */
export const lastDeadline = ({ labels, createdAt, backstopAt }: ObservedResource): number | null => {
  const label = labels?.['expires_at']
  const expiry = label === undefined ? 0 : expiryTime('expires_at', label, createdAt)
  return expiry === null ? null : Math.max(expiry, backstopAt ?? 0) || null
}

/** Whether a group looks forgotten. A hold or retention elsewhere postpones the backstop, where the provider has one. */
export const isOverdue = (members: readonly ObservedResource[], now: number): boolean => {
  const deadline = members[0] ? lastDeadline(members[0]) : null
  const isUnprotected = ({ labels, createdAt }: ObservedResource): boolean =>
    labels !== null && keepLabel(labels) === null && expiryLabel(labels, { createdAt, now })?.until == null
  return deadline !== null && now - deadline > overdueMs && members.every(isUnprotected)
}

export const untrackedMessage = (one: UntrackedView, price: Price | null): string => {
  const cost = price ? `It costs ${moneyText({ ...price, amount: price.perHour })} an hour` : 'Its price is unknown'
  const owner = one.owner === null ? '' : `, owner ${one.owner}`
  return (
    `${one.kind} ${one.target} (${one.name}${owner}) expired at ${one.expiredAt} and still exists, but ${untrackedTexts[one.why]}. ${cost}. ` +
    'Another installation may still hold or retain it, so Leasehold will not delete it; ask its owner whether it is needed'
  )
}
