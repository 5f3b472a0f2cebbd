/** Returns a rename of only the case to a disk that ignores case, where deleting the old name would delete the file. */
import { lstatSync, readdirSync, renameSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { hex } from '../../lib/ids.ts'
import { shellWord } from '../../lib/shell-variables.ts'
import { type Hash, isRegularOrAbsent, isSameFile } from '../../model/repo/compare.ts'
import { foldersOf, parentOf } from '../../model/repo/sync.ts'
import { gitIn } from '../transfer/git.ts'
import { foldCase, nameChecker } from '../transfer/stage.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import type { Change, Sides } from './changes.ts'
import { isObstructed } from './ignore.ts'

const exists = (root: string, path: string): boolean =>
  !isObstructed(root, path) && lstatSync(join(root, path), { throwIfNoEntry: false }) !== undefined

/** Whether the folder lists the name in exactly this spelling. */
const isListed = (path: string): boolean => readdirSync(dirname(path)).includes(basename(path))

/** Whether two spellings of a path lead to one entry on this disk. This needs no probe, so it is also right for a single such folder. */
const isOneEntry = (root: string, a: string, b: string): boolean => {
  if (a === b) return true
  if (!exists(root, a) || !exists(root, b) || !isOneEntry(root, parentOf(a), parentOf(b))) return false
  return basename(a) === basename(b) || !isListed(join(root, a)) || !isListed(join(root, b))
}

/** Maps each of the old paths to the new path that is the same entry on this disk in another spelling, if there is one. */
const findRenames = (root: string, oldPaths: Iterable<string>, newPaths: Iterable<string>): Map<string, string> => {
  const spellings = Map.groupBy(newPaths, foldCase)
  const renames = new Map<string, string>()
  for (const from of oldPaths) {
    const to = spellings.get(foldCase(from))?.find((path) => path !== from && isOneEntry(root, from, path))
    if (to !== undefined) renames.set(from, to)
  }
  return renames
}

const pathsOf = (changes: Change[]): string[] => changes.map(({ path }) => path)

const keptFiles = ({ base, box }: Sides): string[] => [...base.sent.keys()].filter((path) => box.files.has(path))

/** A rename needs a regular file that is unchanged here, or already has the box's content, as after an interrupted return. */
const canRename = ({ box, local }: Change, sent: Hash): boolean =>
  isRegularOrAbsent(box) && isRegularOrAbsent(local) && (isSameFile(local, sent) || isSameFile(local, box))

/**
 * Marks both halves of each such rename, and decides them together.
 * @throws if a file moved to another spelling of a folder that is still in use, because this disk cannot have both folders
 */
export const pairCaseRenames = (sides: Sides, changes: Change[]): Change[] => {
  const { root } = sides.tree
  const deleted = pathsOf(changes.filter(({ box }) => box === null))
  if (deleted.length === 0) return changes
  const present = new Map(changes.filter(({ box }) => box !== null).map((change) => [change.path, change]))
  const kept = keptFiles(sides)
  const renames = findRenames(root, deleted, present.keys())
  const inUse = foldersOf([...kept, ...present.keys()])
  const checkName = nameChecker(root, () => true)
  for (const [from, to] of findRenames(root, foldersOf(renames.keys()), foldersOf(renames.values())))
    if (inUse.has(from)) [from, to].forEach(checkName)
  const decided = new Map<string, Partial<Change>>()
  // Git can track two spellings of one local file. The file stays for as long as the box has either.
  for (const path of findRenames(root, deleted, kept).keys()) decided.set(path, { action: 'nothing' })
  for (const [from, to] of renames) {
    const isAllowed = canRename(present.get(to) as Change, sides.base.sent.get(from)?.hash ?? null)
    decided.set(from, { action: isAllowed ? 'delete' : 'conflict', caseRename: { from, to } })
    decided.set(to, { action: isAllowed ? 'write' : 'conflict', caseRename: { from, to } })
  }
  return changes.map((change) => ({ ...change, ...decided.get(change.path) }))
}

/** Linux ignores a rename between two spellings of one entry, so there the entry takes a detour through a visible name beside it. */
const respell = (from: string, to: string): void => {
  if (isListed(to)) return
  renameSync(from, to)
  if (isListed(to)) return
  const detour = `${to}.${hex(3)}`
  renameSync(from, detour)
  renameSync(detour, to)
}

/** Gives files and folders their new spelling. Call it after the writes, which can keep the old one. */
export const applyCaseRenames = (sides: Sides, writes: Change[], deletions: Change[]): void => {
  if (deletions.length === 0) return
  const { root } = sides.tree
  const written = foldersOf(pathsOf(writes))
  const inUse = foldersOf([...keptFiles(sides), ...pathsOf(writes)])
  const emptied = [...foldersOf(pathsOf(deletions))].filter((folder) => !inUse.has(folder))
  for (const [from, to] of findRenames(root, emptied, written)) respell(join(root, from), join(root, to))
  for (const { caseRename } of writes) if (caseRename) respell(join(root, caseRename.from), join(root, caseRename.to))
}

/** Git does not notice such a rename, and a sync sends a tracked file under its name in the index. Never throws. */
export const caseRenameWarnings = async ({ root, environment }: WorkTree, writes: Change[]): Promise<string[]> => {
  const renames = writes.flatMap(({ caseRename }) => caseRename ?? [])
  if (renames.length === 0) return []
  const index = await gitIn(root, environment)(['ls-files', '-z', '--recurse-submodules']).catch(() => null)
  const tracked = new Set(index?.split('\0'))
  const commands = renames
    .filter(({ from }) => index === null || tracked.has(from))
    .map(({ from, to }) => `git mv ${shellWord(from)} ${shellWord(to)}`)
  if (commands.length === 0) return []
  return [
    `git does not notice a rename of only the case on this disk, so the next sync would send the old name. Run in ${root}: ${someOf(commands)}`,
  ]
}
