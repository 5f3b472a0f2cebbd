/** No pipeline runs in direct mode, so a create that waits for an address continues the removals that it waits for. */
import { authorityOf } from '../../model/direct/claim.ts'
import { instancesByIds } from '../../store/instances.ts'
import { progressingLeftovers } from '../../store/removals.ts'
import { loadRecord, recordedOf, type LeaseRecord } from './record.ts'
import { deleteLeftovers } from './run-steps.ts'
import { unlessLocked, type DirectRuntime } from './runtime.ts'

/** Deletes the leftovers of other leases in the attempt's location, each under its own claim's lock. */
export const freeAddresses = async (runtime: DirectRuntime, { lease, attempt }: LeaseRecord): Promise<void> => {
  const isWaiting = attempt.outcome === 'open' && attempt.called_at === null && attempt.error !== null
  if (!isWaiting) return
  const instances = await runtime.context.store.read(async (session) => {
    const removals = await progressingLeftovers(session, attempt)
    return instancesByIds(session, [...new Set(removals.map((row) => row.instance_id))])
  })
  for (const { lease_id: otherID } of instances) {
    if (otherID === null || otherID === lease.id) continue
    await unlessLocked(runtime, otherID, async (file) => {
      const other = await loadRecord(runtime, otherID)
      if (authorityOf(otherID, file.read(), recordedOf(other)).kind !== 'refused') await deleteLeftovers(runtime, other)
    })
  }
}
