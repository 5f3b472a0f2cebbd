/** Single requests about a lease. */
import { isLive } from '../model/lease/index.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { isTransient } from './errors.ts'
import { patiently, segment, type CallOptions, type Client } from './index.ts'

export const leasePath = (identifier: string): string => `/v1/leases/${segment(identifier)}`

/** An ended lease never becomes live again, but its box may still exist. */
export const hasEnded = (lease: LeaseView): boolean => !isLive(lease.state)

/** One read of a polling loop. After a transient failure it returns the lease unchanged, so the wait continues over a restart. */
export const pollLease = async (client: Client, lease: LeaseView, signal?: AbortSignal): Promise<LeaseView> => {
  try {
    return (await client.get<{ lease: LeaseView }>(leasePath(lease.id), { deadlineMs: patiently.deadlineMs, signal })).lease
  } catch (error) {
    if (!isTransient(error)) throw error
    return lease
  }
}

export interface Released {
  lease: LeaseView
  warnings?: string[]
}

export const releaseLease = async (
  client: Client,
  identifier: string,
  body: { delete?: boolean; reclaim?: boolean; reason?: string },
  options: CallOptions = patiently,
): Promise<Released> => (await client.call<Released>('POST', `${leasePath(identifier)}/release`, { ...options, body })).body

/** Identifies a create request. Knowing it beforehand, a caller can cancel a request that is never answered. */
export interface CreateKey {
  leaseID: string
  /** The idempotency key. */
  createAttemptID: string
}

/** @returns null if no lease was created; a create request that arrives later has no effect */
export const cancelCreate = async (
  client: Client,
  { leaseID, createAttemptID }: CreateKey,
  options: CallOptions = patiently,
): Promise<LeaseView | null> => {
  const path = `${leasePath(leaseID)}/cancel-create`
  return (await client.call<{ lease?: LeaseView }>('POST', path, { ...options, body: { createAttemptID } })).body.lease ?? null
}
