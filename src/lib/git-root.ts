import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/**
 * The repository that a folder belongs to: the nearest folder upwards that holds `.git` (a folder, or a file in a worktree or
 * submodule), else the folder itself. Symbolic links are resolved, so that one repository has one name. Runs no git.
 */
export const repositoryRoot = (folder: string): string => {
  let start: string
  try {
    start = realpathSync(folder)
  } catch {
    start = folder
  }
  for (let at = start; ; at = dirname(at)) {
    if (existsSync(join(at, '.git'))) return at
    if (dirname(at) === at) return start
  }
}

/** The git folder that all work trees of a repository share; null outside a repository. Runs no git. */
export const commonGitFolder = (root: string): string | null => {
  const entry = join(root, '.git')
  const stat = statSync(entry, { throwIfNoEntry: false })
  if (!stat?.isFile()) return stat ? realpathSync(entry) : null
  const own = resolve(root, readFileSync(entry, 'utf8').replace('gitdir:', '').trim())
  const pointer = join(own, 'commondir')
  return existsSync(pointer) ? realpathSync(resolve(own, readFileSync(pointer, 'utf8').trim())) : own
}
