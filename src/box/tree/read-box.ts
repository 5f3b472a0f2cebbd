/** Lists and reads the files of the tree in a box. */
import { posix } from 'node:path'
import { foldersOf, isCovered, isFolder, isLink, isRegular, modeOf, parentOf, type Signature, sizeOf } from '../../model/repo/sync.ts'
import { hashContent } from '../transfer/archive.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { isOwnPath, parseStat } from './box-list.ts'
import { ignoredBy, ignoredIn } from './ignore.ts'
import type { SyncSession } from './session.ts'

const batchBytes = 16e6

/**
 * Hashes regular files and links. Each is checked against its signature after it was read.
 * @returns no hash for a file that changed or could not be read, and the reason as `problem`
 */
export const readFiles = async (
  session: SyncSession,
  files: Iterable<[string, Signature]>,
  onFile: (path: string, content: Buffer, mode: number) => void = () => {},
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
      hashes.set(path, hashContent(key === 'links' ? 'link' : modeOf(signature), content))
      if (key !== 'links') onFile(path, content, modeOf(signature))
    }
  }
  return { hashes, problem }
}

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

export interface BoxTree {
  /** The known paths that exist, and the other files and links that a sync would send if they were in the checkout. */
  files: Map<string, Signature>
  folders: Set<string>
  /** The `.git` folders. Nothing inside them is listed. */
  repositories: string[]
  /** Why the listing is incomplete, so that a missing path may exist. */
  problem: string | null
}

/** Lists the folders of the known paths, and descends only into new folders that are not ignored. */
export const listTree = async (session: SyncSession, tree: WorkTree, known: ReadonlyMap<string, unknown>): Promise<BoxTree> => {
  const { root, environment, excludes, absent } = tree
  const result: BoxTree = { files: new Map(), folders: new Set(), repositories: [], problem: null }
  const knownFolders = new Set([...foldersOf(known.keys())].filter((path) => !isInGitFolder(path)))
  const spared = new Set([...absent.sparse, ...absent.submodules])
  const excludeFile = new Map(excludes.length === 0 ? [] : [['.gitignore', excludes.join('\n')]])
  // Caches such as .pytest_cache bring their own ignore file. These can only exclude more.
  const newIgnoreFiles = new Map<string, string>()
  for (let next = ['', ...knownFolders]; next.length > 0;) {
    const { found, problem } = await listFolders(session, next)
    const unknown: [string, Signature][] = []
    for (const [path, signature] of found) {
      if (isFolder(signature)) result.folders.add(path)
      if (isFolder(signature) && posix.basename(path) === '.git') result.repositories.push(path)
      if (isInGitFolder(path) || (isFolder(signature) && knownFolders.has(path))) continue
      if (known.has(path)) result.files.set(path, signature)
      else if (!isOwnPath(path) && !isCovered(path, spared)) unknown.push([path, signature])
    }
    const ignoreFiles = unknown.filter(([path]) => posix.basename(path) === '.gitignore')
    const read = await readFiles(session, ignoreFiles, (path, content) => newIgnoreFiles.set(path, content.toString()))
    result.problem ??= problem ?? read.problem
    const names = unknown.map(([path, signature]) => (isFolder(signature) ? `${path}/` : path))
    const matches = await Promise.all([
      ignoredIn(root, environment, names),
      ignoredBy(excludeFile, environment, names),
      ignoredBy(newIgnoreFiles, environment, names),
    ])
    const ignored = new Set(matches.flat().map((name) => name.replace(/\/$/, '')))
    const wanted = unknown.filter(([path]) => !ignored.has(path))
    for (const [path, signature] of wanted) if (isRegular(signature) || isLink(signature)) result.files.set(path, signature)
    next = wanted.filter(([, signature]) => isFolder(signature)).map(([path]) => path)
  }
  return result
}
