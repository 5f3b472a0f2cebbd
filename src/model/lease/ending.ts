/** When a coordinator warns that a lease nears its TTL, and what the warning advises. */
import { formatDuration } from '../../lib/duration.ts'
import { capSeconds, hardEnd } from './clocks.ts'
import type { LeaseFacts } from './index.ts'

type Deadline = Pick<LeaseFacts, 'createdAt' | 'ttlSeconds' | 'ttlWarnedFor'>

const hourSeconds = 3600
const provisioningPollMs = 5_000

/** At 80% of the TTL, and at most an hour before its end. */
const warningAt = (lease: Deadline): number => hardEnd(lease) - Math.round(Math.min(hourSeconds, lease.ttlSeconds / 5) * 1000)

const isWarned = (lease: Deadline): boolean => lease.ttlWarnedFor === hardEnd(lease)

/** Moves a live lease's due time forward to its warning, if that is still to come. */
export const dueForTtlWarning = (lease: Deadline, dueAt: number): number => (isWarned(lease) ? dueAt : Math.min(dueAt, warningAt(lease)))

export const needsTtlWarning = (lease: LeaseFacts, now: number): boolean =>
  lease.state === 'active' && !isWarned(lease) && warningAt(lease) <= now && now < lease.expiresAt

/** The next due time of a live lease that was checked at `now`. One that is still provisioning is warned once it is active. */
export const dueAfterCheck = (lease: LeaseFacts, dueAt: number, now: number): number => {
  if (warningAt(lease) > now) return dueForTtlWarning(lease, dueAt)
  return lease.state === 'provisioning' ? Math.min(dueAt, now + provisioningPollMs) : dueAt
}

/** A runner's lease has no owner who could act on the warning. */
export const isRunnerLease = (labels: Readonly<Record<string, string>>): boolean => labels['runner_set'] !== undefined

interface EndingLease {
  id: string
  ttlSeconds: number
  /** The project's limit, if it has one. */
  maxTtlSeconds: number | null
  hasFixedBackstop: boolean
}

/** Advises an extension only if it would be granted. */
export const endingAdvice = (lease: EndingLease): { action: 'extend' | 'save'; command: string } => {
  const bySeconds = Math.min(hourSeconds, (lease.maxTtlSeconds ?? capSeconds) - lease.ttlSeconds)
  if (bySeconds <= 0 || lease.hasFixedBackstop) return { action: 'save', command: `leasehold cp ${lease.id}:PATH .` }
  return { action: 'extend', command: `leasehold extend ${lease.id} --by ${formatDuration(bySeconds * 1000).replaceAll(' ', '')}` }
}
