/** Copies local content that git cannot restore, before a file from a box replaces it. */
import { createHash } from 'node:crypto'
import { cpSync, lstatSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { newBackupFolder, writeWhole } from '../../store/rescued.ts'
import type { Environment } from '../context.ts'
import { gitIn } from '../transfer/git.ts'

/** Where work is saved on this machine. */
export interface Keeping {
  /** For replaced local files, and the box's files that did not return. */
  backups: string
  /** Creates a download folder that git ignores, for the box's commits. */
  newFolder: () => string
}

const isBlob = (file: string, id: string): boolean => {
  const content = lstatSync(file).isSymbolicLink() ? readlinkSync(file, 'buffer') : readFileSync(file)
  const hash = createHash(id.length === 40 ? 'sha1' : 'sha256')
  return hash.update(`blob ${content.length}\0`).update(content).digest('hex') === id
}

interface Checkout {
  root: string
  environment: Environment
}

/** Those of the paths whose content in `folder` is not what the checkout's index has. Without a readable index, that is all. */
export const notInIndex = async ({ root, environment }: Checkout, paths: readonly string[], folder = root): Promise<string[]> => {
  if (paths.length === 0) return []
  const index = await gitIn(root, environment)(['ls-files', '-z', '--stage']).catch(() => '')
  const ids = new Map(Array.from(index.matchAll(/\d+ (\w+) \d\t([^\0]+)\0/g), ([, id = '', path]) => [path, id]))
  return paths.filter((path) => !ids.has(path) || !isBlob(join(folder, path), ids.get(path) ?? ''))
}

export interface Backup {
  path: string
  /** The folder that has the copy under that path. */
  savedTo: string
}

/** @param paths existing files and links. Those whose content git's index has are not copied */
export const backUp = async (checkout: Checkout, paths: readonly string[], backups: string): Promise<Backup[]> => {
  const unique = await notInIndex(checkout, paths)
  if (unique.length === 0) return []
  const savedTo = newBackupFolder(backups)
  for (const path of unique) writeWhole(join(savedTo, path), (to) => cpSync(join(checkout.root, path), to, { verbatimSymlinks: true }))
  return unique.map((path) => ({ path, savedTo }))
}

/** @param backups from one call of `backUp` */
export const backupWarnings = (backups: readonly Backup[]): string[] => {
  const [first] = backups
  return first ? [`your previous content of ${someOf(backups.map(({ path }) => path))} is saved for a week in ${first.savedTo}`] : []
}
