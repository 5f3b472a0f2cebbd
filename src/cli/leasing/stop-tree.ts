/** Which boxes `stop --reuse` leaves. */
import { connect } from '../../box/connection.ts'
import { isDetachedOnOtherBranch } from '../../box/detached/branch.ts'
import { readDetached } from '../../box/detached/index.ts'
import { hasCode } from '../../box/errors.ts'
import { isGone } from '../../box/lease/get.ts'
import { unreturnedEdits } from '../../box/tree/pairing.ts'
import type { Holder } from '../../leasing/holder.ts'
import { hasStopped } from '../../leasing/stopped.ts'
import { unreturnedText, warnOfEdits } from '../../leasing/unreturned.ts'
import { namedLease, treeLeases, withTreeName } from '../../leasing/work-tree.ts'
import { decideStay, type Stay, type StayFacts, stayReasons } from '../../model/lease/stay.ts'
import { thisTree } from '../../model/lease/tree-name.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { applyRepoFile } from '../repo/defaults.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { CliError, exitCodes, messageOf, usageError } from '../support/errors.ts'
import { leaseRequest } from './request.ts'

const checkMs = 20_000

/** Neither starts the box nor renews its lease. */
const detachedActivity = async (holder: Holder, lease: LeaseView): Promise<StayFacts['activity']> => {
  // Nothing runs in a simulated machine.
  if (lease.state !== 'active' || lease.provider === 'simulated' || isGone(lease)) return 'none'
  try {
    if (lease.expired ? lease.expired.box === 'stopped' : await hasStopped(holder, lease)) return 'none'
    const signal = AbortSignal.timeout(checkMs)
    const connection = await connect(holder, lease, { signal, isReading: true, failedSetup: 'warn' })
    const detached = await readDetached(connection, { signal }).finally(() => connection.close())
    return detached?.state === 'running' ? 'detached' : 'none'
  } catch (error) {
    if (hasCode(error, 'box_dead')) return 'none'
    holder.reporter.warn(`could not read ${lease.id}: ${messageOf(error)}`)
    return 'unread'
  }
}

/** The user asked for the work tree's boxes, so none has a wait. The box is entered only if the records would let it go. */
const stayOf = async (holder: Holder, lease: LeaseView): Promise<Stay> => {
  const isInUse = (await holder.keeper.locked(lease.id, async (file) => file?.isInUse())) === true
  const facts = { isKept: lease.keep, waitsUntil: 0, unsavedUntil: holder.claims.unsavedResults(lease.id).length > 0 ? Infinity : 0 }
  const recorded = decideStay({ ...facts, activity: isInUse ? 'in_use' : 'none' })
  return recorded.until > 0 ? recorded : decideStay({ ...facts, activity: await detachedActivity(holder, lease) })
}

/** A `--sync-back` that still runs is left to the release, which refuses a box that is in use. */
export const requireEditsReturned = async (holder: Holder, lease: LeaseView): Promise<void> => {
  const edits = await unreturnedEdits(holder, lease)
  if (edits.length > 0)
    throw usageError(
      `nothing was stopped: ${unreturnedText(holder, lease, edits)}. Afterwards, or to discard them, run "leasehold stop ${lease.id}"`,
    )
}

/** The box that has the work tree's name now, and those of its others that have no reason to stay. */
export const treeLeasesToStop = async (cli: Cli, flags: Flags, holder: Holder): Promise<string[]> => {
  const leases = await treeLeases(holder)
  if (leases.length === 0)
    throw new CliError('this work tree has no active lease; "leasehold list" also shows retained boxes', exitCodes.notFound)
  // An invalid .leasehold.yml must not block a stop.
  const defaulted = await applyRepoFile(cli, 'warmup', { reuse: thisTree }).catch(() => null)
  const name = defaulted && (await withTreeName(holder, leaseRequest(defaulted.flags, holder.settings))).reuse
  const named = name ? await namedLease(holder, name) : undefined
  const current = leases.find(({ id }) => id === named?.id)
  if (current && !flags['retain']) await requireEditsReturned(holder, current)
  const ids: string[] = []
  for (const lease of leases) {
    if (await isDetachedOnOtherBranch(holder, lease)) {
      const why = 'has a detached command of another branch, which is running or unread'
      cli.warn(`skipped ${lease.slug}, which ${why}; "leasehold stop ${lease.id}" deletes it`)
      continue
    }
    const stay = lease === current ? null : await stayOf(holder, lease)
    if (stay === null || stay.until === 0) {
      ids.push(lease.id)
      continue
    }
    await warnOfEdits(holder, lease.id)
    cli.warn(`skipped ${lease.slug}, which ${stayReasons[stay.reason]}; "leasehold stop ${lease.id}" deletes it`)
  }
  return ids
}
