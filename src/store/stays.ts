/** Gathers a box's reasons to stay, for every deleter and in both modes. */
import { type Deleter, listStays, obeys, type Stay, type StayFacts, type Use } from '../model/lease/stay.ts'
import { awaitsFetch } from '../model/repo/unsaved.ts'
import type { ClaimStore } from './claims.ts'
import { detachedRecord } from './detached.ts'
import { unsavedRecord } from './unsaved.ts'

/** The facts that are not among the lease's private files. */
export interface StaySources extends Pick<StayFacts, 'isKept' | 'waits'> {
  leaseID: string
  readUse(): Promise<Use> | Use
  isCi?: boolean
}

/**
 * A fact that needs a lock is read only if the deleter obeys it.
 * @throws if a record cannot be read
 */
export const gatherStays = async (claims: ClaimStore, deleter: Deleter, sources: StaySources): Promise<Stay[]> => {
  const { leaseID, isKept, waits, isCi = false } = sources
  const { folder } = claims.privateFiles(leaseID)
  const abandoned = obeys(deleter, 'awaiting_fetch') ? await unsavedRecord(folder).abandoned() : []
  return listStays({
    ...claims.resultFacts(leaseID),
    isKept,
    waits,
    use: obeys(deleter, 'in_use') || obeys(deleter, 'open') ? await sources.readUse() : 'none',
    isAwaitingFetch: abandoned.some(({ result }) => awaitsFetch(result, { isCi })),
    isServer: obeys(deleter, 'job') && detachedRecord(folder).read()?.role === 'server',
  })
}
