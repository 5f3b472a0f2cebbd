/** Reads whether git is changing a work tree. */
import { existsSync, lstatSync } from 'node:fs'
import { join, posix } from 'node:path'
import { parentOf } from '../../model/repo/sync.ts'
import { whyPaused } from '../../model/repo/watch.ts'
import { gitIn } from '../transfer/git.ts'
import type { WorkTree } from '../transfer/work-tree.ts'

export const readGitFolder = async ({ root, environment }: WorkTree): Promise<string> =>
  (await gitIn(root, environment)(['rev-parse', '--absolute-git-dir'])).replace(/\n$/, '')

const changeTimeOf = (file: string): number | undefined => {
  try {
    return lstatSync(file).ctimeMs
  } catch {
    return undefined
  }
}

/** A deleted path has the time of its nearest folder. */
const changedMs = (root: string, path: string): number =>
  changeTimeOf(posix.join(root, path)) ?? (path === '' ? 0 : changedMs(root, parentOf(path)))

/** @returns why these changed paths must not be sent yet, or null */
export const readPause = (root: string, gitFolder: string, paths: readonly string[]): string | null => {
  // In this order, because git renames the lock to the index.
  const isIndexLocked = existsSync(join(gitFolder, 'index.lock'))
  const indexWrittenMs = changeTimeOf(join(gitFolder, 'index')) ?? 0
  return whyPaused({
    isRebasing: ['rebase-merge', 'rebase-apply'].some((name) => existsSync(join(gitFolder, name))),
    isIndexLocked,
    indexWrittenMs,
    oldestChangeMs: paths.reduce((oldest, path) => Math.min(oldest, changedMs(root, path)), Infinity),
    nowMs: Date.now(),
  })
}
