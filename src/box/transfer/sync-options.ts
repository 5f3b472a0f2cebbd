/** Selects the files of a sync. The Action uses this without dependencies. */
import type { Environment } from '../context.ts'
import { checkSize, readWorkTree, type WorkTree } from './work-tree.ts'

export interface SyncOptions {
  /** Also builds a `.git` in the box. */
  git: boolean
  /** Default: 500 MB. */
  limitBytes?: number | undefined
  /** As in .gitignore. */
  excludes?: readonly string[]
}

/** @param gitFolder where the files of the box's `.git` are kept; null leaves them out */
export const readSyncTree = async (
  place: { folder: string; environment: Environment },
  { git, limitBytes = 500e6, excludes }: SyncOptions,
  gitFolder: string | null,
): Promise<WorkTree> => {
  const tree = await readWorkTree(place, limitBytes, excludes)
  if (!git || gitFolder === null) return tree
  await (await import('./git-folder.ts')).addGitFolder(tree, gitFolder, place.environment)
  checkSize(tree, limitBytes)
  return tree
}
