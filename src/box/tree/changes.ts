/** Fetches the edits of a box into a stage, and compares them with the checkout. */
import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import { decideReturn, type Hash, isSameFile, type ReturnAction } from '../../model/repo/compare.ts'
import { type Baseline, writerOf } from '../../model/repo/returning.ts'
import { type Sent, type Signature, sizeOf } from '../../model/repo/sync.ts'
import { hashOf, isLfsPointer } from '../transfer/archive.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { gitIn } from '../transfer/git.ts'
import { nameChecker } from '../transfer/stage.ts'
import { byteSize, type WorkTree } from '../transfer/work-tree.ts'
import { notInIndex } from './backup.ts'
import { findHiddenEdits } from './hidden-edits.ts'
import { isObstructed } from './ignore.ts'
import { type BoxTree, readLatest } from './read-box.ts'
import type { SyncRecord } from './record.ts'
import { writerInto } from './save-files.ts'
import type { SyncSession } from './session.ts'

export interface Sides {
  tree: WorkTree
  box: BoxTree
  /** What this run's sync sent. */
  base: SyncRecord
  /** What the box says that the latest sync left. It can only rule paths out. */
  listed: ReadonlyMap<string, Sent> | null
  /** Without it, earlier edits return too. */
  baseline: Baseline | undefined
  /** The files that another command may be producing, which do not return. */
  spared: ReadonlySet<string>
  /** Those of them that need no warning once they are copied, because the run's sync warns of them. */
  named: ReadonlySet<string>
}

export interface Change {
  path: string
  signature: Signature | null
  box: Hash
  local: Hash
  action: ReturnAction
  /** Set on both halves of a rename whose two names are one file on this disk. */
  caseRename?: { from: string; to: string }
}

/** A file that does not return. */
export interface Withheld {
  path: string
  signature: Signature
  why: string
}

/** A folder, a special file or a path below a link has an unknown hash, so it is never replaced. */
export const localHash = (root: string, path: string): Hash => {
  if (isObstructed(root, path)) return ''
  return lstatSync(join(root, path), { throwIfNoEntry: false }) ? (hashOf(join(root, path)) ?? '') : null
}

/** The paths that may have been edited or deleted in the box. */
const candidatesOf = ({ tree, box, base, listed, baseline }: Sides): string[] => {
  const sent = [...base.sent.keys()].filter((path) => !isInGitFolder(path))
  const isEarlierProblem = box.hasKnownFolders && box.problem === baseline?.problem
  if (box.problem !== null && !isEarlierProblem) throw new Error(`cannot list all files in the box: ${box.problem}`)
  if (sent.length > 0 && !sent.some((path) => box.files.has(path)))
    throw new Error('every file that was sent is missing in the box; if that is intended, delete them here yourself')
  const foreign = new Map(base.foreign)
  return [...new Set([...sent, ...box.files.keys()])].filter((path) => {
    const signature = box.files.get(path) ?? null
    const isAsSynced =
      signature === base.sent.get(path)?.signature || (listed !== null && signature === (listed.get(path)?.signature ?? null))
    if (isAsSynced || signature === foreign.get(path)) return false
    if (signature !== null) return base.sent.has(path) || writerOf(path, signature, baseline) === 'command'
    const isExcludedNow = !tree.files.has(path) && localHash(tree.root, path) !== null
    return !isExcludedNow
  })
}

/** Reads the files into the stage. A file of an earlier command, such as a watcher's log, is withheld instead of failing the return. */
const readCandidates = async (session: SyncSession, { box, baseline }: Sides, paths: string[], stage: string, limitBytes: number) => {
  const wanted = new Set(paths)
  const present = new Map([...box.files].filter(([path]) => wanted.has(path)))
  const withheld: Withheld[] = []
  const withholdIfEarlier = (path: string, why: string): boolean => {
    if (!baseline?.earlier.has(path)) return false
    withheld.push({ path, signature: present.get(path) ?? '', why })
    return present.delete(path)
  }
  const largestFirst = [...present].toSorted(([, a], [, b]) => sizeOf(b) - sizeOf(a))
  let bytes = largestFirst.reduce((sum, [, signature]) => sum + sizeOf(signature), 0)
  for (const [path, signature] of largestFirst) if (bytes > limitBytes && withholdIfEarlier(path, 'too large')) bytes -= sizeOf(signature)
  if (!(bytes <= limitBytes))
    throw new Error(
      `the box's changes have ${byteSize(bytes)}, above the limit of ${byteSize(limitBytes)}; the largest file is ${largestFirst[0]?.[0]}. ` +
        'Add files to .gitignore, or raise the sync limit',
    )
  const { hashes, unread, problem } = await readLatest(session, present, writerInto(stage))
  for (const path of unread)
    if (!withholdIfEarlier(path, 'still being written, or unreadable')) throw new Error(`cannot read the box's changes: ${problem}`)
  return { present, hashes, withheld }
}

/** The box's git has none of the checkout's filters, so it restores such a file as an LFS pointer, or still encrypted. */
const findUnfiltered = async ({ tree, base }: Sides, changes: Change[], folder: string): Promise<Set<string>> => {
  const paths = changes.filter(({ action, local }) => action === 'write' && local !== null && !isLfsPointer(local)).map(({ path }) => path)
  if (paths.length === 0 || !base.sent.has('.git/HEAD')) return new Set()
  const attributes = await gitIn(tree.root, tree.environment)(['check-attr', '-z', '--stdin', 'filter'], `${paths.join('\0')}\0`)
  const values = attributes.split('\0')
  const filtered = paths.filter((_path, at) => !['unspecified', 'unset'].includes(values[3 * at + 2] ?? ''))
  const edited = new Set(await notInIndex(tree, filtered, folder))
  return new Set(filtered.filter((path) => !edited.has(path) || isLfsPointer(hashOf(join(folder, path)) ?? '')))
}

/** @param stage gets the files as `writerInto` arranges them */
export const fetchChanges = async (
  session: SyncSession,
  sides: Sides,
  stage: string,
  limitBytes: number,
): Promise<{ changes: Change[]; withheld: Withheld[] }> => {
  const { tree, base } = sides
  const visible = candidatesOf(sides)
  const hidden = await findHiddenEdits(session, base.sent, await session.list([], base.sent, new Map()))
  const edited = [...new Set([...visible, ...hidden.edited.keys()])]
  const paths = edited.filter((path) => !sides.spared.has(path))
  paths.filter((path) => sides.box.files.has(path)).forEach(nameChecker(tree.root))
  const { present, hashes, withheld } = await readCandidates(session, sides, paths, stage, limitBytes)
  for (const path of edited.filter((one) => sides.spared.has(one) && sides.box.files.has(one)))
    withheld.push({ path, signature: sides.box.files.get(path) ?? '', why: 'left for a running command' })
  const changes: Change[] = []
  for (const path of paths.filter((one) => present.has(one) || !sides.box.files.has(one))) {
    const sent = base.sent.get(path)
    const signature = present.get(path) ?? null
    const box = signature === null ? null : (hashes.get(path) ?? '')
    const local = localHash(tree.root, path)
    if (!isSameFile(box, sent?.installed ?? ''))
      changes.push({ path, signature, box, local, action: decideReturn({ sent: sent?.hash ?? null, box, local }) })
    else if (signature !== null && !isSameFile(box, local)) withheld.push({ path, signature, why: 'written by the install' })
  }
  const unfiltered = await findUnfiltered(sides, changes, join(stage, 'changed'))
  for (const path of unfiltered)
    withheld.push({ path, signature: present.get(path) ?? '', why: 'restored without its git filter, such as LFS' })
  return { changes: changes.filter(({ path }) => !unfiltered.has(path)), withheld }
}
