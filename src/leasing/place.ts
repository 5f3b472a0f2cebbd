/** Identifies a work tree on this computer, for the names of its boxes. */
import { existsSync, linkSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { invalidInput } from '../box/errors.ts'
import { repositoryRoot } from '../lib/git-root.ts'
import { hex } from '../lib/ids.ts'
import { makeFolder } from '../lib/make-folder.ts'
import type { Holder } from './holder.ts'

/** Of several callers that create the id at once, the first link wins. */
const computerId = (data: string): string => {
  const file = join(data, 'work-tree-key')
  if (existsSync(file)) return readFileSync(file, 'utf8')
  const draft = `${file}.${hex(4)}`
  makeFolder(data, 0o700)
  writeFileSync(draft, hex(16), { mode: 0o600, flush: true })
  try {
    linkSync(draft, file)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  } finally {
    rmSync(draft)
  }
  return readFileSync(file, 'utf8')
}

/**
 * A work tree that is removed and added again must not inherit the box. Inodes are reused, so this adds a time that git sets only once.
 * @param formerRoot gives the place that the work tree had, if it was moved from there
 */
export const placeOf = ({ folder, settings }: Holder, formerRoot?: string): string => {
  const root = repositoryRoot(folder)
  const git = statSync(join(root, '.git'), { throwIfNoEntry: false })
  if (!git)
    throw invalidInput(`the reuse name "." stands for a git work tree, and ${folder} is not in one. Change to a repository, or give a name`)
  const created = git.isFile() ? git : statSync(join(root, '.git/description'), { throwIfNoEntry: false })
  return JSON.stringify([computerId(settings.data.value), formerRoot ?? root, git.ino, created?.mtimeMs])
}
