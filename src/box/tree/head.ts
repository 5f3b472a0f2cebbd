/** Reads the checkout's branch, which a sync records and a return checks. */
import { type BranchRelation, compareBranches, type Head } from '../../model/repo/return-check.ts'
import { gitIn, rebasedBranch } from '../transfer/git.ts'
import type { WorkTree } from '../transfer/work-tree.ts'

type Checkout = Pick<WorkTree, 'root' | 'environment'>

const shortName = (ref: string): string => ref.trim().replace(/^refs\/heads\//, '')

export const readHead = async ({ root, environment }: Checkout): Promise<Head> => {
  const git = gitIn(root, environment)
  const listing = await git(['branch', '--no-column', '--format=%(HEAD)%(objectname) %(refname)'])
  const branches = Array.from(listing.matchAll(/ refs\/heads\/(\S+)$/gm), ([, name = '']) => name)
  const [, commit = '', name] = /^\*(\w+) (?:refs\/heads\/(\S+)$)?/m.exec(listing) ?? []
  // A branch without a commit is not listed.
  if (commit === '') return { branch: shortName(await git(['symbolic-ref', 'HEAD'])), commit, branches }
  const branch = name ?? ((await rebasedBranch({ folder: root, environment })) || commit)
  return { branch, commit, branches }
}

const readReflog = async ({ root, environment }: Checkout, { branch, branches }: Head): Promise<string[]> => {
  if (!branches.includes(branch)) return []
  const commits = await gitIn(root, environment)(['rev-list', '--walk-reflogs', `refs/heads/${branch}`, '--'])
  return commits.split('\n').filter(Boolean)
}

export const relationTo = async (checkout: Checkout, synced: Head, current: Head): Promise<BranchRelation> =>
  compareBranches(synced, current, current.branch === synced.branch ? [] : await readReflog(checkout, current))
