/** One box for each work tree: turns the reuse name `.` into a name of this checkout, branch and request. */
import { isGone } from '../box/lease/get.ts'
import { currentBranch, gitIn } from '../box/transfer/git.ts'
import type { LeaseRequest } from '../client/create.ts'
import { ApiError } from '../client/errors.ts'
import { repositoryRoot } from '../lib/git-root.ts'
import {
  changedOptions,
  differingAspects,
  forAllBranches,
  isSharedByBranches,
  namesBranch,
  thisTree,
  treeName,
  treePrefix,
} from '../model/lease/tree-name.ts'
import { stopAdvice } from '../model/lease/stopped.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { isNewHint } from '../store/hints.ts'
import { noteReported } from './clean-beside.ts'
import { findFormerBox } from './former-box.ts'
import type { Holder } from './holder.ts'
import { isOverdue } from './mode.ts'
import { placeOf } from './place.ts'

export interface TreeRequest extends LeaseRequest {
  /** With the reuse name `.`: whether each branch has its own box. Default: `branch`. */
  reuseScope?: 'branch' | 'worktree'
}

/** Any other name stays as it is. All detached states count as one branch, which never shares its box with the others. */
export const withTreeName = async (holder: Holder, { reuseScope, ...request }: TreeRequest): Promise<LeaseRequest> => {
  if (request.reuse !== thisTree) return request
  const place = placeOf(holder)
  const branch = await currentBranch(holder)
  const { provider, backend, fleet, withholdToken, labels, slug } = request
  const { image, user, workdir, ...machine } = request.machine ?? {}
  const reuse = treeName(place, {
    branch,
    backend: { provider, backend, fleet },
    image,
    user,
    workdir,
    machine,
    services: request.services,
    options: { withholdToken, labels, slug },
  })
  return { ...request, reuse: reuseScope === 'worktree' && branch !== '' ? forAllBranches(reuse) : reuse }
}

/** A name has only a hash of its branch, so each of the work tree's branches is tried. @returns null if none matches */
export const branchOfName = async (holder: Holder, reuse: string): Promise<string | null> => {
  const place = placeOf(holder)
  if (namesBranch(reuse, place, '')) return 'detached'
  const listed = await gitIn(holder.folder, holder.environment)(['for-each-ref', '--format=%(refname:lstrip=2)', 'refs/heads'])
  return listed.split('\n').find((branch) => namesBranch(reuse, place, `${branch}\n`)) ?? null
}

const pageSize = 500

const byLastUse = (a: LeaseView, b: LeaseView): number => b.lastTouchedAt.localeCompare(a.lastTouchedAt)

/** A retained box belongs to an ended lease, so it is never among these. */
export const myLiveLeases = async (client: Holder['client']): Promise<LeaseView[]> => {
  const found = new Map<string, LeaseView>()
  // In this order, a lease that becomes active meanwhile is not missed.
  for (const state of ['provisioning', 'active'])
    for (let before: string | undefined, isFull = true; isFull;) {
      const { leases } = await client.get<{ leases: LeaseView[] }>('/v1/leases', { query: { mine: true, state, before, limit: pageSize } })
      for (const lease of leases) found.set(lease.id, lease)
      before = leases.at(-1)?.id
      isFull = leases.length === pageSize
    }
  return [...found.values()]
}

/** The caller's lease that has the reuse name now, whatever its state. */
export const namedLease = async (
  { client, settings }: Pick<Holder, 'client' | 'settings'>,
  reuse: string,
): Promise<LeaseView | undefined> => {
  const [lease] = (await client.get<{ leases: LeaseView[] }>('/v1/leases', { query: { reuse, project: settings.project.value } })).leases
  return lease?.reuse === reuse ? lease : undefined
}

/** Whether the request will most likely reuse a box. A coordinator is not asked, because that takes as long as the answer saves. */
export const hasRunningBox = async (holder: Holder, { reuse }: LeaseRequest): Promise<boolean> => {
  if (!holder.direct || reuse === undefined) return false
  const lease = await namedLease(holder, reuse)
  return lease?.state === 'active' && !isOverdue(holder, lease)
}

/** The live leases of all this work tree's variants. */
export const treeLeases = async (holder: Holder): Promise<LeaseView[]> => {
  const prefix = treePrefix(placeOf(holder))
  return (await myLiveLeases(holder.client)).filter(({ reuse }) => reuse?.startsWith(prefix))
}

export const myRecentLeases = async ({ client }: Holder): Promise<LeaseView[]> =>
  (await client.get<{ leases: LeaseView[] }>('/v1/leases', { query: { mine: true, limit: pageSize } })).leases

/** Returns a test of whether a lease is of this work tree's current branch, or shared by all its branches. */
const branchTest = async (holder: Holder): Promise<(lease: LeaseView) => boolean> => {
  const scopes = ['branch', 'worktree'] as const
  const current = await Promise.all(scopes.map((reuseScope) => withTreeName(holder, { reuse: thisTree, reuseScope })))
  const prefix = treePrefix(placeOf(holder))
  return ({ reuse = '' }) => reuse.startsWith(prefix) && current.some((one) => !differingAspects(one.reuse ?? '', reuse).includes('branch'))
}

/** The live leases of this work tree's current branch, from the one that was used last. */
export const branchLeases = async (holder: Holder): Promise<LeaseView[]> =>
  (await myLiveLeases(holder.client)).filter(await branchTest(holder)).toSorted(byLastUse)

/** The box that this work tree and branch had before the folder was moved or the branch renamed. */
export const formerBoxOf = async (holder: Holder): ReturnType<typeof findFormerBox> =>
  findFormerBox(holder, (await myLiveLeases(holder.client)).toSorted(byLastUse))

/** Sentences to append to a message; empty if there is no former box. Never throws, so that the message is kept. */
export const adviseFormerBox = async (holder: Holder): Promise<string> => {
  const former = await formerBoxOf(holder).catch(() => null)
  return former ? `. Note that ${former.text}` : ''
}

/**
 * Turns `.` into the id of the lease that this work tree and branch used last. Any other name is returned as it is.
 * @param orDeleted also accepts a lease whose box is gone
 */
export const resolveThisTree = async (holder: Holder, name: string, { orDeleted = false } = {}): Promise<string> => {
  if (name !== thisTree) return name
  const [latest] = await branchLeases(holder)
  if (latest) return latest.id
  const last = (await myRecentLeases(holder)).find(await branchTest(holder))
  if (last && (orDeleted || !isGone(last))) return last.id
  const earlier = last ? `; its last lease is ${last.state}: see "leasehold explain ${last.id}"` : '; see "leasehold list"'
  const message = `this work tree has no active lease on this branch${earlier}${await adviseFormerBox(holder)}`
  throw new ApiError(404, { error: 'not_found', message })
}

/** Like `resolveThisTree`, but for `.` adds every other box of the branch, including retained and held ones. */
export const resolveWholeBranch = async (holder: Holder, name: string): Promise<string[]> => {
  if (name !== thisTree) return [name]
  const isOfBranch = await branchTest(holder)
  const live = await myLiveLeases(holder.client)
  const leases = [...live.toSorted(byLastUse), ...(await myRecentLeases(holder))]
  const ids = leases.filter((lease) => isOfBranch(lease) && !isGone(lease)).map(({ id }) => id)
  return ids.length > 0 ? [...new Set(ids)] : [await resolveThisTree(holder, name)]
}

/** The work tree's live leases, from the most similar to this name. Of equally similar ones, that which was used last comes first. */
const compareVariants = async (holder: Holder, reuse: string): Promise<{ lease: LeaseView; differences: string[] }[]> =>
  (await treeLeases(holder))
    .map((lease) => ({ lease, differences: differingAspects(reuse, lease.reuse ?? '') }))
    .toSorted((a, b) => a.differences.length - b.differences.length || byLastUse(a.lease, b.lease))

/** The ids of the boxes that a request for a new one may replace: the most similar one, and those of its branch. */
export const earlierVariants = async (holder: Holder, { reuse = '' }: LeaseRequest): Promise<string[]> =>
  (await compareVariants(holder, reuse))
    .filter(({ differences }, at) => at === 0 || !differences.includes('branch'))
    .map(({ lease }) => lease.id)

/**
 * Says why a work tree that had a box got a new one.
 * @param installs the caller is about to install dependencies in it
 * @returns the ids of the leases that it names
 */
export const reportNewVariant = async (holder: Holder, created: LeaseView, installs = false): Promise<string[]> => {
  const { id, reuse = '' } = created
  const nearest = (await compareVariants(holder, reuse)).find(({ lease }) => lease.id !== id)
  // Under the same name, the create has already said why.
  if (!nearest?.differences.length) return []
  const { lease, differences } = nearest
  await noteReported(holder, lease.id)
  const unkept = lease.expired ? 'has expired' : 'expires as usual'
  const end = lease.keep ? `is kept, and stays until ${stopAdvice(lease)}` : unkept
  const isEitherShared = [reuse, lease.reuse ?? ''].some(isSharedByBranches)
  const names = differences.flatMap((aspect) => {
    if (aspect === 'options' || aspect === 'machine') return changedOptions(aspect, lease, created)
    return aspect === 'branch' && isEitherShared ? 'branch or reuse setting' : aspect
  })
  holder.reporter.notice(`this work tree has a new box, because its ${names.join(' and ')} changed; ${lease.slug} ${end}`)
  const isNewBranch = names.join() === 'branch' && (await currentBranch(holder)) !== ''
  if (installs && isNewBranch && isNewHint(holder.claims, repositoryRoot(holder.folder), 'shared-box'))
    holder.reporter.info('to give all branches one new box and one install, set "reuse: worktree" in .leasehold.yml')
  return [lease.id]
}
