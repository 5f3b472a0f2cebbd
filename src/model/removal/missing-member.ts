/** How a removal treats a member that is gone without a confirmed delete call, and what is known about the cause. */
import { iso } from '../../lib/iso-time.ts'
import { awaitsAcknowledgement, type Stopped } from './stopped.ts'

/** Values of the backend setting `onMissingMember`. The first is the default. */
export const missingMemberPolicies = ['continue', 'stop'] as const
export type MissingMemberPolicy = (typeof missingMemberPolicies)[number]

export const backendPolicy = (config: Readonly<Record<string, unknown>>): MissingMemberPolicy =>
  config['onMissingMember'] === 'stop' ? 'stop' : 'continue'

/** A version 1 record has no reliable history, and a removal that already waits for an acknowledgement keeps waiting. */
export const removalPolicy = (config: Readonly<Record<string, unknown>>, version: number, stopped: Stopped | null): MissingMemberPolicy =>
  version === 1 || awaitsAcknowledgement(stopped) ? 'stop' : backendPolicy(config)

/** The expiry of a direct lease whose box is not kept. Times are in ms. */
export interface Expiry {
  at: number
  clock: 'TTL' | 'idle timeout'
  /** When its guard was due to end the machine; null if it has none. */
  guardDueAt: number | null
}

/** A direct machine that is gone. Times are in ms. */
export interface DirectEnd {
  expiry: Expiry | null
  /** The provider's time of the termination, if it gave one. */
  endedAt: number | undefined
  foundAt: number
}

export interface AbsenceFacts {
  /** The provider's own reason for terminating the resource, if it gave one. */
  providerReason: string | null
  /** A delete call was sent and its result is not known. */
  unanswered: boolean
  /** When the machine's backstop fired, in ms; null if it has not, or the machine has none. */
  ttlFiredAt: number | null
  direct?: DirectEnd | undefined
}

export const unknownCause = 'cause unknown'
export const cascadeCause = 'it was set to be deleted with its machine'

const expiredWhenFound = 'it had expired when it was found gone'

/** Nothing shows what ended the machine. */
export const isUnexplained = (cause: string | null): boolean => cause === unknownCause || cause === expiredWhenFound

/** Null if the machine ended before its guard was due, or is gone although its lease has not expired. */
export const expiryCause = ({ expiry, endedAt, foundAt }: DirectEnd): string | null => {
  if (expiry === null) return null
  if (endedAt === undefined || expiry.guardDueAt === null) return expiry.at <= (endedAt ?? foundAt) ? expiredWhenFound : null
  return expiry.guardDueAt <= endedAt ? `it expired when it reached its ${expiry.clock} at ${iso(expiry.at)}` : null
}

/** Describes the cause for the receipt. It never claims that Leasehold deleted the resource. */
export const absenceCause = ({ providerReason, unanswered, ttlFiredAt, direct }: AbsenceFacts): string => {
  if (providerReason !== null) return `the provider terminated it (${providerReason})`
  if (unanswered) return 'a delete call was sent and had no answer'
  if (ttlFiredAt !== null) return `the box's backstop was due at ${iso(ttlFiredAt)}`
  return (direct && expiryCause(direct)) ?? unknownCause
}
