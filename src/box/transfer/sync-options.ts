/** Selects the files of a sync. The Action uses this without dependencies. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Environment } from '../context.ts'
import { mayBeLocal, refuseSecrets } from './secrets.ts'
import { checkSize, readWorkTree, type WorkTree } from './work-tree.ts'

export interface SyncOptions {
  /** Also builds a `.git` in the box. */
  git: boolean
  /** Brings the command's edits back. */
  back?: boolean
  /** In each direction. */
  limitBytes?: number | undefined
  /** As in .gitignore. */
  excludes?: readonly string[]
  /** From `checkSync`, for the first sync. */
  checked?: CheckedTree | undefined
}

export interface CheckedTree {
  tree: WorkTree
  /** When its reading began and ended, in ms. */
  beganAt: number
  endedAt: number
}

export const defaultLimitBytes = 500e6

/** @param ownFolder for the cache of the work tree, and the files of the box's `.git`; null leaves those out */
export const readSyncTree = async (
  place: { folder: string; environment: Environment },
  { git, limitBytes = defaultLimitBytes, excludes }: SyncOptions,
  ownFolder: string | null,
  purpose: 'send' | 'measure' = 'send',
): Promise<WorkTree> => {
  const cacheFile = ownFolder !== null && purpose === 'send' ? join(ownFolder, 'tree-cache.json') : undefined
  const tree = await readWorkTree(place, limitBytes, excludes, cacheFile)
  if (!git || ownFolder === null) return tree
  const { addGitFolder } = await import('./git-folder.ts')
  tree.warnings = await addGitFolder(tree, join(ownFolder, 'git'), place.environment, purpose === 'send' ? limitBytes : 0)
  checkSize(tree, limitBytes)
  return tree
}

/**
 * Checks a sync before a box exists. Its `.git` is built only to be measured.
 * @param expectedProvider asked only if the tree may have secrets. Without an answer, the sync itself refuses them
 * @returns the tree, if a sync can send it as it is. @throws BoxError invalid_input
 */
export const checkSync = async (
  place: { folder: string; environment: Environment },
  options: SyncOptions,
  expectedProvider?: () => Promise<string | undefined>,
): Promise<CheckedTree | undefined> => {
  const beganAt = Date.now()
  const gitFolder = options.git ? mkdtempSync(join(tmpdir(), 'leasehold-git-')) : null
  try {
    const tree = await readSyncTree(place, options, gitFolder, 'measure')
    const provider = tree.suspects.length === 0 ? undefined : await expectedProvider?.()
    if (provider !== undefined && !mayBeLocal(provider)) refuseSecrets(tree)
    return options.git || options.back ? undefined : { tree, beganAt, endedAt: Date.now() }
  } finally {
    if (gitFolder !== null) rmSync(gitFolder, { recursive: true })
  }
}
