/** The progress text of a lease whose box is not ready yet. */
import { updateLease } from '../../store/leases.ts'
import type { Tx } from '../../store/store.ts'
import type { ProvisionWork } from './load.ts'

/** Why the attempt before the current one failed. */
const retryReason = ({ attempts }: ProvisionWork): string | null => {
  const { number, error = null } = attempts.at(-2) ?? {}
  return error === null ? null : `attempt ${number} failed, trying again: ${error}`
}

/**
 * Shows what the box waits for, or else why it is being created again. Without a terminal, a client prints only the part before the first
 * ": ", so the text has none.
 * @returns whether the text has changed
 */
export const showReason = async (tx: Tx, work: ProvisionWork, waitsFor: string | null = null): Promise<boolean> => {
  const text = (waitsFor ?? retryReason(work))?.replaceAll(': ', ' - ') ?? null
  if (work.lease === null || work.lease.progress === text) return false
  await updateLease(tx, work.lease.id, { progress: text })
  return true
}
