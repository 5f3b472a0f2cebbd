/** Keeps a download from destroying what exists only at its destination. */
import { existsSync, lstatSync, realpathSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { repositoryRoot } from '../../lib/git-root.ts'
import { compareFile, isSameFile } from '../../model/repo/compare.ts'
import { isCovered, type Sent } from '../../model/repo/sync.ts'
import type { Environment } from '../context.ts'
import { hashOf } from '../transfer/archive.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { withoutRepository } from '../transfer/git.ts'
import { backUp, backupWarnings, type Keeping } from './backup.ts'
import { commitsInCopy, saveRepository } from './commits.ts'
import { ignoredIn, isObstructed } from './ignore.ts'

export interface Protection extends Keeping {
  environment: Environment
  /** What the checkout at this root has sent to the box; empty if nothing. */
  sentFrom: (root: string) => ReadonlyMap<string, Sent>
}

/** A staged download. Paths that must not be delivered are deleted from `files` and `folders`. */
export interface Delivery {
  stage: string
  folder: string
  files: Set<string>
  folders: Set<string>
  /** The files that are links in the box. */
  links: ReadonlySet<string>
  /** What the user asked for, and the paths that matched. */
  requested: readonly { request: string; path: string }[]
}

const statOf = (folder: string, path: string) =>
  isObstructed(folder, path) ? undefined : lstatSync(join(folder, path), { throwIfNoEntry: false })

/** `a/.git/HEAD` gives `a/.git`. */
const gitFolderOf = (path: string): string => {
  const names = path.split('/')
  return names.slice(0, names.findIndex(isInGitFolder) + 1).join('/')
}

const protectRepositories = async (delivery: Delivery, { environment, newFolder }: Protection): Promise<string[]> => {
  const { stage, folder, files, folders, requested } = delivery
  const named = new Set(requested.filter(({ request }) => isInGitFolder(dirname(request))).map(({ path }) => path))
  const inside = [...folders, ...files].filter((path) => isInGitFolder(path) && !isCovered(path, named))
  const warnings: string[] = []
  for (const [gitFolder, paths] of Map.groupBy(inside, gitFolderOf)) {
    if (!statOf(folder, gitFolder)) continue
    for (const path of paths) (files.has(path) ? files : folders).delete(path)
    warnings.push(`${join(folder, gitFolder)} exists, so the box's ${gitFolder} was not copied over it`)
    const commits = await commitsInCopy(join(stage, gitFolder), dirname(join(folder, gitFolder)), environment)
    if (commits.length > 0) warnings.push(saveRepository(join(stage, gitFolder), newFolder()))
  }
  return warnings
}

/** The checkout that contains the folder. In a submodule, that is the outer one if it has synced to the box. */
const checkoutOf = (folder: string, { sentFrom }: Protection): { root: string; sent: ReadonlyMap<string, Sent> } | null => {
  let nearest = null
  for (let root = folder; ; root = dirname(root)) {
    const checkout = existsSync(join(root, '.git')) ? { root, sent: sentFrom(root) } : null
    if (checkout && checkout.sent.size > 0) return checkout
    nearest ??= checkout
    if (root === dirname(root)) return nearest
  }
}

/** A requested folder that git ignores, such as `coverage`, is output that the user means to overwrite. */
const protectEdits = async (delivery: Delivery, tops: string[], start: string, protection: Protection): Promise<string[]> => {
  const { stage, folder, files, requested } = delivery
  const checkout = checkoutOf(start, protection)
  if (checkout === null) return []
  const { root, sent } = checkout
  const environment = withoutRepository(protection.environment)
  const inTree = (path: string): string => relative(root, join(folder, path))
  const [covered, named] = [new Set(tops), new Set(requested.map(({ request }) => request))]
  const kept: string[] = []
  const replaced: string[] = []
  for (const path of files) {
    if (!isCovered(path, covered) || isInGitFolder(inTree(path))) continue
    const before = sent.get(inTree(path))
    const exists = statOf(folder, path) !== undefined
    if (!exists && !before) continue
    const local = exists ? hashOf(join(folder, path)) : null
    const box = hashOf(join(stage, path))
    const changed = compareFile({ sent: before?.hash ?? null, box, local })
    if (changed === 'equal') continue
    // A download follows links, which would turn a synced link into a file.
    const isSyncedLink = before?.hash.startsWith('link:') === true && delivery.links.has(path)
    if (!named.has(path) && (changed === 'local' || isSyncedLink || isSameFile(box, before?.installed ?? ''))) {
      files.delete(path)
      if (!isSyncedLink) kept.push(inTree(path))
    } else if (local !== null) replaced.push(inTree(path))
  }
  const outputs = tops
    .filter((top) => inTree(top) !== '')
    .map((top) => (statOf(folder, top)?.isDirectory() ? `${inTree(top)}/` : inTree(top)))
  const ignored = replaced.length === 0 ? [] : await ignoredIn(root, environment, outputs).catch(() => [])
  const overwritable = new Set(ignored.map((path) => path.replace(/\/$/, '')))
  const valuable = replaced.filter((path) => sent.has(path) || !isCovered(path, overwritable))
  const saved = backupWarnings(await backUp({ root, environment }, valuable, protection.backups))
  return kept.length === 0 ? saved : [`kept your version of ${someOf(kept)}, which no command in the box has changed`, ...saved]
}

/** @returns warnings. @throws if something could not be saved, so nothing may be delivered */
export const protectDestination = async (staged: Delivery, protection: Protection): Promise<string[]> => {
  const delivery = { ...staged, folder: realpathSync(staged.folder) }
  const warnings = await protectRepositories(delivery, protection)
  const tops = delivery.requested.map(({ path }) => path)
  const startOf = (top: string): string =>
    repositoryRoot(statOf(delivery.folder, top)?.isDirectory() ? join(delivery.folder, top) : delivery.folder)
  for (const [start, own] of Map.groupBy(tops, startOf)) warnings.push(...(await protectEdits(delivery, own, start, protection)))
  return warnings
}
