/** Ends a lease as `failed`. */
import { appendEvents } from '../store/events.ts'
import { failLiveLeases, type LeaseRow } from '../store/leases.ts'
import type { Tx } from '../store/store.ts'
import { event, type Target } from './record.ts'

/** A lease that has ended keeps its state, and gets no event. The caller holds the lease's lock. */
export const failLease = async (
  tx: Tx,
  lease: LeaseRow,
  failure: { code: string; error: string },
  about: { targets: Target[]; actor?: string },
): Promise<void> => {
  if ((await failLiveLeases(tx, [lease.id], failure)) > 0)
    await appendEvents(tx, [event(tx, 'lease.failed', failure, { ...about, project: lease.project })])
}
