/** `stop --reuse .` */
import { retryAdvice } from '../../box/tree/index.ts'
import { hasUnreturnedEdits } from '../../box/tree/pairing.ts'
import type { Holder } from '../../leasing/holder.ts'
import { treeLeases, withTreeName } from '../../leasing/work-tree.ts'
import { hasUnsavedResults } from '../../model/direct/auto-cleanup.ts'
import { thisTree, type VariantFacts, whyVariantStays } from '../../model/lease/tree-name.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { applyRepoFile } from '../repo/defaults.ts'
import type { Cli } from '../support/cli.ts'
import { CliError, exitCodes, usageError } from '../support/errors.ts'
import { leaseRequest } from './request.ts'

const variantFacts = async (holder: Holder, lease: LeaseView): Promise<VariantFacts> => {
  const isInUse = (await holder.keeper.locked(lease.id, async (file) => file?.isInUse())) === true
  const read = holder.claims.read(lease.id)
  const isUnsaved = read.kind === 'claim' && hasUnsavedResults(read.claim, Date.now())
  return { isKept: lease.keep, isInUse, isUnsaved: isUnsaved || hasUnreturnedEdits(holder, lease) }
}

/** All the work tree's boxes, except other variants than the current one that are still wanted. */
export const treeLeasesToStop = async (cli: Cli, holder: Holder): Promise<string[]> => {
  const leases = await treeLeases(holder)
  if (leases.length === 0) throw new CliError('this work tree has no box; see "leasehold list"', exitCodes.notFound)
  // An invalid .leasehold.yml must not block a stop.
  const defaulted = await applyRepoFile(cli, 'warmup', { reuse: thisTree }).catch(() => null)
  const current = defaulted && (await withTreeName(holder, leaseRequest(defaulted.flags, holder.settings))).reuse
  // An interrupted create may have left an older lease with the same name.
  const [newest] = leases.filter(({ reuse }) => reuse === current).toSorted((a, b) => b.createdAt.localeCompare(a.createdAt))
  if (newest && hasUnreturnedEdits(holder, newest))
    throw usageError(
      `nothing was stopped: ${newest.id} may have edits that --sync-back did not bring home. ` +
        `${retryAdvice(newest.id)}, or discard them with "leasehold stop ${newest.id}"`,
    )
  const ids: string[] = []
  for (const lease of leases) {
    const why = lease === newest ? null : whyVariantStays(await variantFacts(holder, lease))
    if (why === null) ids.push(lease.id)
    else cli.warn(`skipped ${lease.slug}, which ${why}; "leasehold stop ${lease.id}${holder.commandFlags ?? ''}" deletes it`)
  }
  return ids
}
