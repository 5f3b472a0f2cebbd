/** `stop --reuse .` */
import type { Holder } from '../../leasing/holder.ts'
import { treeLeases, withTreeName } from '../../leasing/work-tree.ts'
import { thisTree } from '../../model/lease/tree-name.ts'
import { applyRepoFile } from '../repo/defaults.ts'
import type { Cli } from '../support/cli.ts'
import { CliError, exitCodes } from '../support/errors.ts'
import { leaseRequest } from './request.ts'

/** All the work tree's boxes, except other variants than the current one that are kept or in use. */
export const treeLeasesToStop = async (cli: Cli, holder: Holder): Promise<string[]> => {
  const leases = await treeLeases(holder)
  if (leases.length === 0) throw new CliError('this work tree has no box; see "leasehold list"', exitCodes.notFound)
  // An invalid .leasehold.yml must not block a stop.
  const defaulted = await applyRepoFile(cli, 'warmup', { reuse: thisTree }).catch(() => null)
  const current = defaulted && (await withTreeName(holder, leaseRequest(defaulted.flags, holder.settings))).reuse
  const currentId = leases.find(({ reuse }) => reuse === current)?.id
  const ids: string[] = []
  for (const { id, slug, keep } of leases) {
    const isSpared = id !== currentId && (keep || (await holder.keeper.locked(id, async (file) => file?.isInUse())))
    if (isSpared)
      cli.warn(`skipped ${slug}, which is ${keep ? 'kept' : 'in use'}; "leasehold stop ${id}${holder.commandFlags ?? ''}" deletes it`)
    else ids.push(id)
  }
  return ids
}
