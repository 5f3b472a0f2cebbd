/** The limits on a download that a repository's unapproved file asked for. */
import { lstatSync, realpathSync } from 'node:fs'
import { dirname, relative } from 'node:path'

export interface Confinement {
  workTree: string
  /** Where the box shares this machine's files: whether a link may lead out of the work tree. */
  reads: 'work-tree' | 'anywhere'
}

export const confinedAdvice = 'pass it with --download, or add --trust'

/** Some file systems ignore case, or invisible characters. */
export const isInGitFolder = (path: string): boolean => /(^|\/)\.git(\/|$)/i.test(path.replace(/\p{Cf}/gu, ''))

/** Follows links. `.git` is no part of the work tree. */
export const isInWorkTree = (path: string, { workTree }: Confinement): boolean => {
  const inside = relative(realpathSync(workTree), realpathSync(path))
  return inside.split('/')[0] !== '..' && !isInGitFolder(inside)
}

/** @throws if the folder is inside `.git`, or the way to it leads through a link that the repository may have brought */
export const checkDestination = (folder: string, confinement: Confinement): void => {
  const refusal = (why: string): Error =>
    new Error(`${why}, and the paths are from .leasehold.yml; choose another --download-to, or add --trust`)
  if (isInGitFolder(relative(confinement.workTree, folder))) throw refusal(`${folder} is inside .git`)
  for (let path = folder; path !== dirname(path); path = dirname(path))
    if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() && isInWorkTree(dirname(path), confinement))
      throw refusal(`${path} is a link`)
}
