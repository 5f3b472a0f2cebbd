/** Gathers a box's reasons to stay, for every deleter and in both modes. */
import { type Deleter, listStays, obeys, reasonsFor, type Stay, type StayFacts, type Use } from '../model/lease/stay.ts'
import { awaitsFetch } from '../model/repo/unsaved.ts'
import type { ClaimStore } from './claims.ts'
import { unsavedRecord } from './unsaved.ts'

/** The facts that are not among the lease's private files. */
export interface StaySources extends Pick<StayFacts, 'isKept' | 'waits'> {
  leaseID: string
  readUse(): Promise<Use> | Use
  /** Cleanup has no caller: it acts for no work tree, and enters no box. */
  caller?: {
    isCi: boolean
    isUnreadOnOtherBranch(): Promise<boolean>
    readDetachedInBox(): Promise<StayFacts['detached']>
  }
}

/**
 * A fact that needs a lock or git is read only if the deleter obeys it, and the box is entered only if the records give no reason.
 * @throws if a record cannot be read
 */
export const gatherStays = async (claims: ClaimStore, deleter: Deleter, sources: StaySources): Promise<Stay[]> => {
  const { leaseID, isKept, waits, caller } = sources
  const { folder } = claims.privateFiles(leaseID)
  const abandoned = obeys(deleter, 'awaiting_fetch') ? await unsavedRecord(folder).abandoned() : []
  const facts: StayFacts = {
    ...claims.resultFacts(leaseID),
    isKept,
    waits,
    use: obeys(deleter, 'in_use') || obeys(deleter, 'open') ? await sources.readUse() : 'none',
    isAwaitingFetch: abandoned.some(({ result }) => awaitsFetch(result, { isCi: caller?.isCi === true })),
    isUnreadOnOtherBranch: obeys(deleter, 'other_branch') && (await caller?.isUnreadOnOtherBranch()) === true,
  }
  const recorded = listStays(facts)
  if (!caller || !obeys(deleter, 'unchecked') || reasonsFor(deleter, recorded).length > 0) return recorded
  return listStays({ ...facts, detached: await caller.readDetachedInBox() })
}
