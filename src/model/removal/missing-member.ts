/** How a removal treats a member that is gone without a confirmed delete call, and what is known about the cause. */
import { awaitsAcknowledgement, type Stopped } from './stopped.ts'

/** Values of the backend setting `onMissingMember`. The first is the default. */
export const missingMemberPolicies = ['continue', 'stop'] as const
export type MissingMemberPolicy = (typeof missingMemberPolicies)[number]

export const backendPolicy = (config: Readonly<Record<string, unknown>>): MissingMemberPolicy =>
  config['onMissingMember'] === 'stop' ? 'stop' : 'continue'

/** A version 1 record has no reliable history, and a removal that already waits for an acknowledgement keeps waiting. */
export const removalPolicy = (config: Readonly<Record<string, unknown>>, version: number, stopped: Stopped | null): MissingMemberPolicy =>
  version === 1 || awaitsAcknowledgement(stopped) ? 'stop' : backendPolicy(config)

export interface AbsenceFacts {
  /** The provider's own reason for terminating the resource, if it gave one. */
  providerReason: string | null
  /** A delete call was sent and its result is not known. */
  unanswered: boolean
  /** When the machine's backstop fired, in ms; null if it has not, or the machine has none. */
  ttlFiredAt: number | null
}

export const unknownCause = 'cause unknown'
export const cascadeCause = 'it was set to be deleted with its machine'

/** Describes the cause for the receipt. It never claims that Leasehold deleted the resource. */
export const absenceCause = ({ providerReason, unanswered, ttlFiredAt }: AbsenceFacts): string => {
  if (providerReason !== null) return `the provider terminated it (${providerReason})`
  if (unanswered) return 'a delete call was sent and had no answer'
  return ttlFiredAt === null ? unknownCause : `the box's own TTL had passed at ${new Date(ttlFiredAt).toISOString()}`
}
