/** What a receipt says about the lease of a removal, as far as its records and events are still kept. */
import type { EventRow } from '../../store/event-rows.ts'
import { compactedByLease } from '../../store/compacted.ts'
import { lastEventAbout } from '../../store/events.ts'
import { leaseById } from '../../store/leases.ts'
import { ownerNameOf } from '../../store/owner-names.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { Session } from '../../store/store.ts'

export interface LeaseFacts {
  owner?: string | undefined
  /** The clock that expired. */
  clock?: 'idle' | 'ttl' | undefined
  /** Of a stop during the create, whose removal is opened later. */
  reason?: string | undefined
}

const payloadOf = (event: EventRow | undefined): LeaseFacts & { retained?: boolean } => JSON.parse(event?.payload ?? '{}') as LeaseFacts

export const readLeaseFacts = async (session: Session, { lease_id: id, cause }: RemovalRow): Promise<LeaseFacts> => {
  if (id === null) return {}
  const owner = ((await leaseById(session, id)) ?? (await compactedByLease(session, id)))?.owner
  const { clock } = payloadOf(cause === 'expired' ? await lastEventAbout(session, id, 'lease.expired') : undefined)
  const { reason, retained } = payloadOf(await lastEventAbout(session, id, 'lease.released'))
  return {
    owner: owner ? ((await ownerNameOf(session, owner)) ?? owner) : undefined,
    clock,
    // The reason for retaining a box is not that for deleting it.
    reason: retained ? undefined : reason,
  }
}
