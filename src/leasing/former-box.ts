/** A work tree's box is named after its folder and branch, so a move or a rename gets a new one. This finds the old one. */
import { currentBranch, gitIn } from '../box/transfer/git.ts'
import { repositoryRoot } from '../lib/git-root.ts'
import { copyAdvice } from '../model/lease/stopped.ts'
import { isSharedByBranches, namesBranch, treePrefix } from '../model/lease/tree-name.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { Holder } from './holder.ts'
import { placeOf } from './place.ts'

interface FormerBox {
  lease: LeaseView
  /** Says what happened, and how to reach the box. */
  text: string
}

const findRenamed = async (holder: Holder, leases: readonly LeaseView[], branch: string): Promise<FormerBox | null> => {
  const place = placeOf(holder)
  if (branch === '' || !leases.some(({ reuse = '' }) => reuse.startsWith(treePrefix(place)) && !namesBranch(reuse, place, branch)))
    return null
  const words = ['log', '--walk-reflogs', '--no-show-signature', '--ignore-missing', '--format=%gs', `refs/heads/${branch.trim()}`, '--']
  const reflog = await gitIn(holder.folder, holder.environment)(words)
  for (const [, name = ''] of reflog.matchAll(/^Branch: renamed refs\/heads\/(\S+) to /gm)) {
    const lease = leases.find(({ reuse = '' }) => namesBranch(reuse, place, `${name}\n`))
    if (!lease || name === branch.trim()) continue
    const { id, slug, expired } = lease
    // A run with --id does not start an expired box.
    const files = expired ? copyAdvice(id) : `Fetch its edits with "leasehold run --id ${id} --sync-back"`
    const logs = holder.claims.resultFacts(id).detached === 'none' ? '' : `Read its job's output with "leasehold logs ${id}". `
    const text = `this branch was renamed from ${name}, whose files and data stay in ${id} (${slug}). ${logs}${files}, or rename the branch back to use that box again`
    return { lease, text }
  }
  return null
}

/** A copy of a folder has another inode, so it matches no box. Another branch's box is named only until the folder has one of its own. */
const findMoved = (holder: Holder, leases: readonly LeaseView[], branch: string): FormerBox | null => {
  const root = repositoryRoot(holder.folder)
  const moved = leases.flatMap((lease) => {
    const { id, reuse = '' } = lease
    const read = holder.claims.read(id)
    if (read.kind !== 'claim' || read.claim.repoRoot === root) return []
    const place = placeOf(holder, read.claim.repoRoot)
    const isOfBranch = isSharedByBranches(reuse) || namesBranch(reuse, place, branch)
    return reuse.startsWith(treePrefix(place)) ? [{ lease, from: read.claim.repoRoot, isOfBranch }] : []
  })
  const prefix = treePrefix(placeOf(holder))
  const isFirstBox = leases.filter(({ reuse }) => reuse?.startsWith(prefix)).length <= 1
  const found = moved.find(({ isOfBranch }) => isOfBranch) ?? (isFirstBox ? moved[0] : undefined)
  if (!found) return null
  const { lease, from } = found
  const text = `this folder was moved from ${from}, whose files and data stay in ${lease.id} (${lease.slug}). Move the folder back to use that box again`
  return { lease, text }
}

/** @param leases the caller's live ones, from that which was used last */
export const findFormerBox = async (holder: Holder, leases: readonly LeaseView[]): Promise<FormerBox | null> => {
  const branch = await currentBranch(holder)
  return (await findRenamed(holder, leases, branch)) ?? findMoved(holder, leases, branch)
}
