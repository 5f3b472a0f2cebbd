/** Why a lease ended under the command of `run`, for one line to its user. */
import type { EventView, LeaseView } from '../../model/wire/index.ts'
import type { Client } from '../../client/index.ts'
import { getLease } from './get.ts'

/** Short: the command has ended, and its user waits for the prompt. */
const budgetMs = 5_000
/** A box's backstop may stop it this long before the coordinator expires its lease. */
const ahead = 2_000

/** `lease lh_… (slug) ended at its maximum lifetime`, and what becomes of its command; null when nothing says that it ended. */
export const explainEnd = async (
  client: Client,
  { id }: LeaseView,
  command: 'ended' | 'running',
  nowMs: number,
): Promise<string | null> => {
  try {
    const lease = await getLease(client, id, undefined, AbortSignal.timeout(budgetMs))
    const end = await describeEnd(client, lease, command, nowMs)
    return end === null ? null : `${end}; ${fate(lease, command)}`
  } catch {
    // The release that follows reports an unreachable coordinator.
    return null
  }
}

/** Such as `lease lh_… (slug) reached its TTL`. Null if the lease has not ended. */
export const describeEnd = async (
  client: Client,
  lease: LeaseView,
  command: 'ended' | 'running',
  nowMs: number,
): Promise<string | null> => {
  const how = await howItEnded(client, lease, command === 'ended', nowMs)
  return how === null ? null : `lease ${lease.id} (${lease.slug}) ${how}`
}

const fate = ({ cleanup, expired }: LeaseView, command: 'ended' | 'running'): string => {
  if (command === 'ended') return 'the command was terminated'
  if (expired) return 'the command is being terminated, unless a hold or freeze applies'
  if (cleanup.state !== 'held') return 'the command is being terminated'
  return `deletion of its box is blocked by ${cleanup.heldBy ?? 'a hold or freeze'}, so the command keeps running until that is lifted`
}

const howItEnded = async (client: Client, lease: LeaseView, commandEnded: boolean, nowMs: number): Promise<string | null> => {
  if (lease.state === 'released') return `was released${await byWhom(client, lease.id)}`
  if (lease.state === 'failed') return `failed: ${lease.failureError ?? lease.failureCode ?? 'no reason given'}`
  // A lease past its end stays active until its provider has accepted the removal.
  const past =
    lease.cleanup.state !== 'none' || lease.expired !== undefined || (commandEnded && nowMs >= Date.parse(lease.expiresAt) - ahead)
  if (lease.state !== 'expired' && !past) return null
  const hardEnd = Date.parse(lease.createdAt) + lease.ttlSeconds * 1000
  return Date.parse(lease.expiresAt) >= hardEnd ? 'reached its TTL' : 'reached its idle timeout'
}

/** The event of the release names who did it; the lease itself does not. */
const byWhom = async (client: Client, id: string): Promise<string> => {
  const query = { target: id, limit: 500 }
  try {
    const { events } = await client.get<{ events: EventView[] }>('/v1/events', { query, deadlineMs: budgetMs })
    const release = events.findLast(({ code }) => code === 'lease.released' || code === 'lease.unretained')
    return release ? ` by ${release.actor}` : ''
  } catch {
    return ''
  }
}
