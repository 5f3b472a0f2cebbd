/** What a caller is told about edits that `--sync-back` has not brought home. */
import { getLease, isGone, keepsFiles } from '../box/lease/get.ts'
import { retryAdvice } from '../box/tree/index.ts'
import { hasAbandonedEdits } from '../box/tree/pairing.ts'
import { formatDuration } from '../lib/duration.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { Holder } from './holder.ts'
import { isOverdue } from './mode.ts'

/** After the expiry no command can run in the box, but a copy can still read it. */
export const fetchAdvice = (holder: Holder, lease: LeaseView): string =>
  isOverdue(holder, lease) && keepsFiles(lease)
    ? `Copy its files, but not its deletions, with "leasehold cp ${lease.id}:. ."`
    : retryAdvice(lease.id)

export const unreturnedText = (holder: Holder, lease: LeaseView): string =>
  `${lease.id} may have edits that --sync-back did not bring home. ${fetchAdvice(holder, lease)}`

export const warnOfEdits = async (holder: Holder, id: string): Promise<void> => {
  if (!(await hasAbandonedEdits(holder, { id }))) return
  const lease = await getLease(holder.client, id)
  // Dropping the claim of an expired lease reports the loss.
  if (isGone(lease)) await holder.keeper.settle(lease)
  else holder.reporter.warn(`${unreturnedText(holder, lease)}. If you have changed branch, switch back first`)
}

/** Covers every box that the caller's checkout has used. */
export const reportEarlierEdits = async (holder: Holder): Promise<void> => {
  for (const { leaseID, coordinator } of holder.claims.list().claims)
    if (coordinator === holder.client.url) await warnOfEdits(holder, leaseID)
}

interface Timed {
  holder: Holder
  lease: LeaseView
  endsAt(): number
  endsByItself(): boolean
}

const longestNoticeMs = 600_000

/** Warns while an extension can still let the command finish. @returns a function that ends the watch */
export const warnBeforeTtl = (handle: Timed): (() => void) => {
  let warnedOf: number | null = null
  const timer = setInterval(() => {
    const [endsAt, { id, ttlSeconds }] = [handle.endsAt(), handle.lease]
    const leftMs = Math.round((endsAt - Date.now()) / 1000) * 1000
    const isNear = leftMs > 0 && leftMs <= Math.min(longestNoticeMs, (ttlSeconds * 1000) / 2)
    if (!isNear || warnedOf === endsAt || !handle.endsByItself()) return
    warnedOf = endsAt
    handle.holder.reporter.warn(
      `lease ${id} reaches its TTL in ${formatDuration(leftMs)}, and its edits are synced back only if the command ends before then; ` +
        `add time with "leasehold extend ${id} --by DURATION"`,
    )
  }, 1000).unref()
  return () => clearInterval(timer)
}
