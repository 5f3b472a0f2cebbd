/** What a caller is told about results that are still only in a box. */
import { getLease, isGone } from '../box/lease/get.ts'
import { callersCheckout, unreturnedEdits } from '../box/tree/pairing.ts'
import { retryAdvice } from '../box/tree/return.ts'
import { copyUnsavedAdvice } from '../box/tree/unsaved-edits.ts'
import { messageOf } from '../client/errors.ts'
import { isInGrace } from '../model/direct/auto-cleanup.ts'
import { hardEnd } from '../model/lease/clocks.ts'
import { keepsFiles } from '../model/lease/stopped.ts'
import { type UnsavedEdits, unsavedPaths, unsavedText } from '../model/repo/unsaved.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { noteReported } from './clean-beside.ts'
import type { Holder } from './holder.ts'
import { isOverdue } from './mode.ts'

const isStillUsable = ({ claims }: Holder, { id, createdAt, expiresAt, ttlSeconds }: LeaseView): boolean => {
  const read = claims.read(id)
  const ttlEndsAt = hardEnd({ createdAt: Date.parse(createdAt), ttlSeconds })
  return read.kind === 'claim' && isInGrace(read.claim, { expiresAt: Date.parse(expiresAt), ttlEndsAt }, Date.now())
}

/** After the expiry a copy can still read a direct box, but only a work tree's box can run a command again. */
export const fetchAdvice = (holder: Holder, lease: LeaseView): string => {
  if (!holder.direct && isOverdue(holder, lease))
    return `It has expired; if a hold keeps its box, first run "leasehold stop ${lease.id} --retain". ${retryAdvice(lease.id)}`
  if (!isOverdue(holder, lease) || !keepsFiles(lease) || isStillUsable(holder, lease)) return retryAdvice(lease.id)
  const copy = `its files, but not its deletions, with "leasehold cp ${lease.id}:. ."`
  return lease.expired?.wakes
    ? `Retry with "leasehold run --reuse . --sync-back" and the same image, services and options, but no job or command, or copy ${copy}`
    : `Copy ${copy}`
}

const needsFetch = ({ state }: UnsavedEdits): boolean => state !== 'reported'

const unreturnedText = (holder: Holder, lease: LeaseView, edits: readonly UnsavedEdits[]): string => {
  const paths = [...new Set(edits.filter((one) => !needsFetch(one)).flatMap(unsavedPaths))]
  const sentences = [`${lease.id} may have edits that --sync-back did not bring home`]
  if (paths.length > 0) sentences.push(copyUnsavedAdvice(lease.id, paths))
  if (edits.some(needsFetch)) sentences.push(fetchAdvice(holder, lease))
  return sentences.join('. ')
}

/** Says how to get the edits of the caller's checkout, and those of other checkouts. Empty if there are none. */
export const unreturnedTexts = (holder: Holder, lease: LeaseView, edits: readonly UnsavedEdits[]): string[] => {
  if (edits.length === 0) return []
  const caller = callersCheckout(holder)
  const { own, others } = Object.groupBy(edits, ({ checkout }) => (checkout === caller ? 'own' : 'others'))
  const texts = own ? [unreturnedText(holder, lease, own)] : []
  if (others)
    texts.push(`${lease.id} may have ${unsavedText(others)}. ${copyUnsavedAdvice(lease.id, [...new Set(others.flatMap(unsavedPaths))])}`)
  return texts
}

const uncheckedText = (subject: string, error: unknown): string => `could not check ${subject} for unsaved results: ${messageOf(error)}`

/** @returns whether the box has edits that can still be fetched */
const warnOfEdits = async (holder: Holder, id: string): Promise<boolean> => {
  const edits = await unreturnedEdits(holder, { id })
  if (edits.length === 0) return false
  const branchAdvice = edits.some(needsFetch) ? '. If you have changed branch, switch back first' : ''
  await noteReported(holder, id)
  const lease = await getLease(holder.client, id)
  // Dropping the claim of an expired lease reports the loss.
  if (isGone(lease)) await holder.keeper.settle(lease)
  else holder.reporter.warn(unreturnedText(holder, lease, edits) + branchAdvice)
  return !isGone(lease)
}

/**
 * Covers every box that the caller's checkout has used. Never throws, and warns of each box that it could not check.
 * @returns the leases that have such edits
 */
export const reportEarlierEdits = async (holder: Holder): Promise<string[]> => {
  const { claims, client, reporter } = holder
  const found: string[] = []
  try {
    for (const { leaseID } of claims.list().claims.filter(({ coordinator }) => coordinator === client.url)) {
      const hasEdits = await warnOfEdits(holder, leaseID).catch((error: unknown) => reporter.warn(uncheckedText(leaseID, error)))
      if (hasEdits) found.push(leaseID)
    }
  } catch (error) {
    reporter.warn(uncheckedText('earlier boxes', error))
  }
  return found
}

/** For a warning before a deletion. Never throws. @returns null if the box has no unsaved results */
export const unsavedWarning = ({ claims }: Holder, { id, slug }: LeaseView): string | null => {
  try {
    const results = claims.unsavedResults(id)
    return results.length === 0 ? null : `${id} (${slug}) has unsaved results, which are deleted with its box: ${unsavedText(results)}`
  } catch (error) {
    return uncheckedText(id, error)
  }
}
