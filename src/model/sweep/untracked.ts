/** Resources with Leasehold's labels that this database cannot claim. They are reported and never deleted. */
import { moneyText } from '../cost.ts'
import { hasAddedKeepLabel } from '../keeping/explicit-label.ts'
import { expiryTime, isExpiryKey } from '../labels/expiry.ts'
import { keepLabel } from '../labels/keep.ts'
import { isNearExpiry } from '../reports/disposition.ts'
import type { Price, UntrackedView } from '../wire/index.ts'
import type { ObservedResource } from './observed-resource.ts'
import type { VerdictReason } from './verdict-reasons.ts'
import { untrackedReason } from './untracked-text.ts'

export const untrackedReasons: Partial<Record<VerdictReason, UntrackedView['why']>> = {
  'foreign.unknown-ref': 'unknown-ref',
  'foreign.malformed-ref': 'unknown-ref',
  'foreign.other-installation': 'other-installation',
  'foreign.former-installation': 'other-installation',
}

const overdueMs = 48 * 3_600_000

/** The expiry in Leasehold's labels, in ms; 0 if it has none. One that is unreadable or far ahead gives way to the end of the TTL. */
const labelledExpiry = ({ labels, createdAt }: ObservedResource, now: number): number => {
  const label = labels?.['expires_at']
  if (label === undefined) return 0
  const expiry = expiryTime('expires_at', label, createdAt)
  if (expiry !== null && isNearExpiry(expiry, now)) return expiry
  return (Number(labels?.['created_at']) + Number(labels?.['ttl_secs'])) * 1000 || (createdAt ?? 0)
}

/** The later of the expiry label and the newest backstop, in ms. Null if it has neither. */
export const lastDeadline = (resource: ObservedResource, now: number): number | null =>
  Math.max(labelledExpiry(resource, now), resource.backstopAt ?? 0) || null

/** An explicit keep label that its create did not ask for, `keep=true`, or an expiry in the near future. */
const isWanted = ({ labels, createdAt }: ObservedResource, now: number): boolean => {
  if (labels === null) return false
  const isKeptLease = keepLabel({ keep: labels['keep'] ?? '' }) !== null
  const expiries = Object.keys(labels)
    .filter(isExpiryKey)
    .map((key) => expiryTime(key, labels[key] ?? '', createdAt))
  return hasAddedKeepLabel(labels) || isKeptLease || expiries.some((until) => until !== null && until >= now && isNearExpiry(until, now))
}

/** Whether a group looks forgotten. A hold or retention elsewhere postpones the backstop, where the provider has one. */
export const isOverdue = (members: readonly ObservedResource[], now: number): boolean => {
  const deadline = members[0] ? lastDeadline(members[0], now) : null
  return deadline !== null && now - deadline > overdueMs && !members.some((member) => isWanted(member, now))
}

export const untrackedMessage = (one: UntrackedView, price: Price | null): string => {
  const cost = price ? `It costs ${moneyText({ ...price, amount: price.perHour })} an hour` : 'Its price is unknown'
  const owner = one.owner === null ? '' : `, owner ${one.owner}`
  return (
    `${one.kind} ${one.target} (${one.name}${owner}) expired at ${one.expiredAt} and still exists, but ${untrackedReason(one)}. ${cost}. ` +
    'Another installation may still hold or retain it, so Leasehold will not delete it; ask its owner whether it is needed'
  )
}
