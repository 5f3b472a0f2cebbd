/** Lists and reads the files of the tree in a box. */
import { posix } from 'node:path'
import {
  foldersOf,
  isCovered,
  isFolder,
  isLink,
  isRegular,
  modeOf,
  parentOf,
  type Sent,
  type Signature,
  sizeOf,
} from '../../model/repo/sync.ts'
import { hashContent } from '../transfer/archive.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import type { LocalFile } from '../transfer/local-file.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { isOwnPath, parseStat } from './box-list.ts'
import { excludedBy, ignoredIn, ignoredInBox, isIgnorePath, newlyIgnored, type RuleChange } from './ignore.ts'
import type { SyncSession } from './session.ts'

/** About how much of the box's files is read into memory at once. */
export const batchBytes = 16e6

/** The content of a link is its target. */
export type OnFile = (path: string, content: Buffer, mode: number | 'link') => void

/**
 * Hashes regular files and links. Each is checked against its signature after it was read.
 * @returns no hash for a file that changed or could not be read, and the reason as `problem`
 */
export const readFiles = async (
  session: SyncSession,
  files: Iterable<[string, Signature]>,
  onFile: OnFile = () => {},
): Promise<{ hashes: Map<string, string>; problem: string | null }> => {
  const hashes = new Map<string, string>()
  let problem: string | null = null
  let total = 0
  const readable = [...files].filter(([, signature]) => isRegular(signature) || isLink(signature))
  const batches = Map.groupBy(readable, ([, signature]) => {
    total += sizeOf(signature)
    return isLink(signature) ? 'links' : Math.floor(total / batchBytes)
  })
  for (const [key, batch] of batches) {
    const paths = batch.map(([path]) => path)
    const read = await session.query(key === 'links' ? 'readlink' : 'read', paths)
    const after = new Map<string, Signature | null>()
    await session.list(paths, new Map(), after)
    const lineBreak = key === 'links' ? 1 : 0
    const bytes = batch.reduce((sum, [, signature]) => sum + sizeOf(signature) + lineBreak, 0)
    const changed = batch.find(([path, signature]) => after.get(path) !== signature)
    if (read.problem !== null || changed || bytes !== read.output.length) {
      problem ??= read.problem ?? `${changed?.[0] ?? 'a file'} changed while it was read`
      continue
    }
    let at = 0
    for (const [path, signature] of batch) {
      const content = read.output.subarray(at, at + sizeOf(signature))
      at += content.length + lineBreak
      const mode = key === 'links' ? 'link' : modeOf(signature)
      hashes.set(path, hashContent(mode, content))
      onFile(path, content, mode)
    }
  }
  return { hashes, problem }
}

const mostRereads = 3
const mostSplits = 40

const halvesOf = (paths: string[]): string[][] => [paths.slice(0, paths.length >> 1), paths.slice(paths.length >> 1)]

/** Like `readFiles`, but files that changed meanwhile are read again, apart from the others. Updates their signatures in `files`. */
export const readLatest = async (
  session: SyncSession,
  files: Map<string, Signature>,
  onFile: OnFile,
): Promise<{ hashes: Map<string, string>; unread: string[]; problem: string | null }> => {
  const result = await readFiles(session, files, onFile)
  const readable = [...files].filter(([, signature]) => isRegular(signature) || isLink(signature)).map(([path]) => path)
  const unread = (): string[] => readable.filter((path) => !result.hashes.has(path))
  for (let tries = 0; tries < mostRereads && unread().length > 0; tries += 1) {
    const latest = new Map<string, Signature | null>()
    await session.list(unread(), new Map(), latest)
    const existing = [...latest].filter((entry): entry is [string, Signature] => entry[1] !== null)
    for (const group of Map.groupBy(existing, ([path, signature]) => signature === files.get(path)).values()) {
      const { hashes } = await readFiles(session, group, onFile)
      for (const [path, hash] of hashes) {
        result.hashes.set(path, hash)
        files.set(path, latest.get(path) ?? '')
      }
    }
  }
  // One unreadable file fails its whole batch, so the others are read in ever smaller ones.
  const groups = [unread()]
  for (const group of groups) {
    if (group.length < 2 || groups.length > mostSplits) continue
    for (const half of halvesOf(group)) {
      const signatures = half.map((path): [string, Signature] => [path, files.get(path) ?? ''])
      for (const [path, hash] of (await readFiles(session, signatures, onFile)).hashes) result.hashes.set(path, hash)
      if (half.some((path) => !result.hashes.has(path))) groups.push(half)
    }
  }
  return { ...result, unread: unread() }
}

/** A file that has vanished has no time. */
export const readChangeTimes = async (session: SyncSession, paths: readonly string[]): Promise<Map<string, string>> =>
  paths.length === 0 ? new Map() : parseStat((await session.query('ctimes', paths)).output.toString())

/** A file that vanishes fails a listing, so that is retried. */
export const listFolders = async (
  session: SyncSession,
  folders: readonly string[],
  tries = 3,
): Promise<{ found: Map<string, Signature>; problem: string | null }> => {
  const { output, problem } = await session.query('children', folders)
  if (problem !== null && tries > 1) return listFolders(session, folders, tries - 1)
  const asked = new Set(folders)
  const found = new Map([...parseStat(output.toString())].filter(([path]) => asked.has(parentOf(path))))
  const isReached = (folder: string): boolean =>
    folder === '' || !asked.has(parentOf(folder)) || (isFolder(found.get(folder)) && isReached(parentOf(folder)))
  return { found: new Map([...found].filter(([path]) => isReached(parentOf(path)))), problem }
}

/** Narrows the folders of a failed listing to those that fail. The root is `.`. If none fails again, it may have been any of them. */
export const findUnlistable = async (session: SyncSession, folders: string[]): Promise<string[]> => {
  const failing: string[][] = []
  const groups = [folders]
  for (const group of groups) {
    const { problem } = await session.query('children', group)
    if (problem === null) continue
    if (group.length === 1 || groups.length > mostSplits) failing.push(group)
    else groups.push(...halvesOf(group))
  }
  return (failing.length > 0 ? failing.flat() : folders).map((folder) => folder || '.')
}

export interface BoxTree {
  /** The known paths that exist, and the other files and links that a sync would send if they were in the checkout. */
  files: Map<string, Signature>
  /** Unignored special files, and files in a part of the tree that is not checked out here. */
  unreturnable: Map<string, Signature>
  /** The ignored and excluded files and folders at which the listing stopped. */
  ignored: Set<string>
  folders: Set<string>
  /** The `.git` folders. Nothing inside them is listed. */
  repositories: string[]
  /** Why the listing is incomplete, so that a missing path may exist. */
  problem: string | null
  /** The folders that were asked for together with one that could not be listed. */
  incomplete: string[]
  /** The folders of the known paths were listed completely. */
  hasKnownFolders: boolean
}

type Known = ReadonlyMap<string, Sent | LocalFile>

const isIgnoreFile = ([path, signature]: [string, Signature]): boolean => isIgnorePath(path) && isRegular(signature)

/** All sent ignore files if the box has edited one, because an unchanged file can negate a pattern of an edited one. Otherwise none. */
const ignoreFilesIfEdited = (found: ReadonlyMap<string, Signature>, known: Known): [string, Signature][] => {
  const files = [...found].filter((entry) => known.has(entry[0]) && isIgnoreFile(entry))
  const isEdited = ([path, signature]: [string, Signature]): boolean => {
    const row = known.get(path)
    return row !== undefined && 'signature' in row && (row.signature !== signature || row.installed !== undefined)
  }
  return files.some(isEdited) ? files : []
}

interface ListOptions {
  /** `skip` before a sync, which replaces them. */
  editedIgnoreFiles?: 'apply' | 'skip'
  /** The listing includes what one of the earlier rules did not ignore. */
  rules?: RuleChange | undefined
}

/**
 * Lists the folders of the known paths, and descends only into new folders that are not ignored. The box's new and edited ignore files
 * can only exclude more, and never a known path.
 * @param known the sent files, or the local ones, with which no ignore file counts as edited
 */
export const listTree = async (
  session: SyncSession,
  tree: WorkTree,
  known: Known,
  { editedIgnoreFiles = 'apply', rules }: ListOptions = {},
): Promise<BoxTree> => {
  const { root, environment, excludes, absent } = tree
  const result: BoxTree = {
    files: new Map(),
    unreturnable: new Map(),
    ignored: new Set(),
    folders: new Set(),
    repositories: [],
    problem: null,
    incomplete: [],
    hasKnownFolders: false,
  }
  const knownFolders = new Set([...foldersOf(known.keys())].filter((path) => !isInGitFolder(path)))
  const spared = new Set([...absent.sparse, ...absent.submodules])
  // Caches such as .pytest_cache bring their own ignore file, and scaffolders extend the project's.
  const boxIgnoreFiles = new Map<string, string>()
  for (let next = ['', ...knownFolders]; next.length > 0;) {
    const { found, problem } = await listFolders(session, next)
    if (next[0] === '') result.hasKnownFolders = problem === null
    if (problem !== null) result.incomplete = result.incomplete.concat(next)
    const unknown: [string, Signature][] = []
    for (const [path, signature] of found) {
      if (isFolder(signature)) result.folders.add(path)
      if (isFolder(signature) && posix.basename(path) === '.git' && !isCovered(path, spared)) result.repositories.push(path)
      if (isInGitFolder(path) || (isFolder(signature) && knownFolders.has(path))) continue
      if (known.has(path)) result.files.set(path, signature)
      else if (!isOwnPath(path)) unknown.push([path, signature])
    }
    const ignoreFiles = unknown.filter(isIgnoreFile)
    if (editedIgnoreFiles === 'apply') ignoreFiles.push(...ignoreFilesIfEdited(found, known))
    const read = await readFiles(session, ignoreFiles, (path, content) => boxIgnoreFiles.set(path, content.toString()))
    result.problem ??= problem ?? read.problem
    const names = unknown.map(([path, signature]) => (isFolder(signature) ? `${path}/` : path))
    const [byBox, ...byTree] = await Promise.all([
      ignoredInBox(root, boxIgnoreFiles, environment, names),
      ignoredIn(root, environment, names),
      excludedBy(excludes, environment, names),
    ])
    const stillListed = new Set(rules ? await newlyIgnored(tree, rules, byTree.flat()) : [])
    for (const name of [...byBox, ...byTree.flat().filter((one) => !stillListed.has(one))]) result.ignored.add(name.replace(/\/$/, ''))
    const wanted = unknown.filter(([path]) => !result.ignored.has(path))
    for (const [path, signature] of wanted) {
      if ((isRegular(signature) || isLink(signature)) && !isCovered(path, spared)) result.files.set(path, signature)
      else if (!isFolder(signature)) result.unreturnable.set(path, signature)
    }
    next = wanted.filter(([, signature]) => isFolder(signature)).map(([path]) => path)
  }
  return result
}
