/** Which boxes `stop --reuse` leaves. */
import { hasAbandonedEdits } from '../../box/tree/pairing.ts'
import type { Holder } from '../../leasing/holder.ts'
import { unreturnedText, warnOfEdits } from '../../leasing/unreturned.ts'
import { treeLeases, withTreeName } from '../../leasing/work-tree.ts'
import { thisTree, type VariantFacts, whyVariantStays } from '../../model/lease/tree-name.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { applyRepoFile } from '../repo/defaults.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { CliError, exitCodes, usageError } from '../support/errors.ts'
import { leaseRequest } from './request.ts'

const variantFacts = async (holder: Holder, lease: LeaseView): Promise<VariantFacts> => {
  const isInUse = (await holder.keeper.locked(lease.id, async (file) => file?.isInUse())) === true
  return { isKept: lease.keep, isInUse, isUnsaved: holder.claims.unsavedResults(lease.id).length > 0 }
}

/** A `--sync-back` that still runs is left to the release, which refuses a box that is in use. */
export const requireEditsReturned = async (holder: Holder, lease: LeaseView): Promise<void> => {
  if (await hasAbandonedEdits(holder, lease))
    throw usageError(
      `nothing was stopped: ${unreturnedText(holder, lease)}. Afterwards, or to discard them, run "leasehold stop ${lease.id}"`,
    )
}

/** All the work tree's boxes, except other variants than the current one that are still wanted. */
export const treeLeasesToStop = async (cli: Cli, flags: Flags, holder: Holder): Promise<string[]> => {
  const leases = await treeLeases(holder)
  if (leases.length === 0)
    throw new CliError('this work tree has no active lease; "leasehold list" also shows retained boxes', exitCodes.notFound)
  // An invalid .leasehold.yml must not block a stop.
  const defaulted = await applyRepoFile(cli, 'warmup', { reuse: thisTree }).catch(() => null)
  const current = defaulted && (await withTreeName(holder, leaseRequest(defaulted.flags, holder.settings))).reuse
  // An interrupted create may have left an older lease with the same name.
  const [newest] = leases.filter(({ reuse }) => reuse === current).toSorted((a, b) => b.createdAt.localeCompare(a.createdAt))
  if (newest && !flags['retain']) await requireEditsReturned(holder, newest)
  const ids: string[] = []
  for (const lease of leases) {
    const why = lease === newest ? null : whyVariantStays(await variantFacts(holder, lease))
    if (why !== null) await warnOfEdits(holder, lease.id)
    if (why === null) ids.push(lease.id)
    else cli.warn(`skipped ${lease.slug}, which ${why}; "leasehold stop ${lease.id}" deletes it`)
  }
  return ids
}
