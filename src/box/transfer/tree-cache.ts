/**
 * Spares a large work tree the `lstat` of each tracked file, by keeping the results of an earlier read for as long as git's index is the same.
 *
 * `git diff-files` names every file whose inode, size, times or mode differ from the index, whatever its content. A file that it named
 * neither then nor now has not changed in between. Git compares whole seconds, so a file that was new at the time is not kept; nor is one
 * that git does not check, because of `assume-unchanged` or `skip-worktree`.
 */
import { copyFileSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import type { Environment } from '../context.ts'
import { gitIn } from './git.ts'
import type { LocalFile } from './local-file.ts'

/** The work tree that is being read. */
export interface Tree {
  root: string
  /** With which the tree is read. */
  environment: Environment
  excludes: readonly string[]
  files: Map<string, LocalFile>
}

export interface TreeCache {
  /** An absolute path. */
  file: string
  /** Git's index. */
  index: string
}

export interface TrackedReader {
  /** @returns the entries of the index, as lines of `git ls-files -v` */
  list(): Promise<string[]>
  /** Puts the files of these entries into the tree. */
  read(entries: readonly string[]): Promise<void>
}

/** Columns parse faster than rows. */
interface Stored {
  key: string
  paths: string[]
  sizes: number[]
  times: (number | null)[]
  versions: string[]
  /** The other entries of the index. */
  entries: string[]
}

/** Starts the entry of a file that git checks. */
const checkedTag = 'H '

/** With fewer files, another start of git costs more than it saves. */
const leastFiles = 1000

/** Undefined if there is no index. */
const keyOf = ({ index }: TreeCache, { excludes }: Tree): string | undefined => {
  const stat = statSync(index, { bigint: true, throwIfNoEntry: false })
  return stat && [stat.ino, stat.size, stat.mtimeNs, stat.ctimeNs, JSON.stringify(excludes)].join(' ')
}

/** Git hashes and filters the files that are as new as its index, such as all of a new clone. So it gets a copy without a time. */
const indexCopy = ({ file }: TreeCache): string => `${file}.index`

const changedPaths = async (cache: TreeCache, { root, environment }: Tree): Promise<Set<string>> => {
  // Git takes a missing index for an empty one.
  statSync(indexCopy(cache))
  // diff-files skips a file that it cannot check, and only prints a warning.
  const git = gitIn(root, { ...environment, GIT_INDEX_FILE: indexCopy(cache) }, 'silent')
  const strictly = ['-c', 'core.trustctime=true', '-c', 'core.checkStat=default']
  const output = await git([...strictly, 'diff-files', '-z', '--name-only', '--ignore-submodules=dirty'])
  return new Set(output.split('\0'))
}

/** @returns null if the cache is outdated. @throws if it is missing or damaged, or git fails */
const load = async (cache: TreeCache, tree: Tree, key: string): Promise<{ stored: Stored; changed: Set<string> } | null> => {
  const text = readFileSync(cache.file, 'utf8')
  if (!text.startsWith(`{"key":${JSON.stringify(key)},`)) return null
  const parse = async (): Promise<Stored> => JSON.parse(text) as Stored
  const [changed, stored] = await Promise.all([changedPaths(cache, tree), parse()])
  return { stored, changed }
}

/** Puts the unchanged files into the tree. @returns the entries that remain to be read */
const restore = ({ paths, sizes, times, versions, entries }: Stored, changed: ReadonlySet<string>, { files }: Tree): string[] => {
  paths.forEach((path, at) => {
    if (changed.has(path)) entries.push(checkedTag + path)
    // In the order of `localFile`, whose sizes are floats, V8 would convert all of these objects.
    else files.set(path, { version: versions[at], size: sizes[at], modifiedMs: times[at] } as LocalFile)
  })
  return entries
}

const fileToKeep = (entry: string, { files }: Tree, changed: ReadonlySet<string>): LocalFile | undefined => {
  const path = entry.slice(checkedTag.length)
  const file = entry.startsWith(checkedTag) && !changed.has(path) ? files.get(path) : undefined
  return file?.version ? file : undefined
}

/** Git is asked after the files were read, so that one which changed meanwhile is not kept. */
const save = async (cache: TreeCache, tree: Tree, key: string, entries: readonly string[]): Promise<void> => {
  for (const file of [cache.file, indexCopy(cache)]) rmSync(file, { force: true })
  copyFileSync(cache.index, indexCopy(cache))
  utimesSync(indexCopy(cache), 0, 0)
  if (keyOf(cache, tree) !== key) return
  const changed = await changedPaths(cache, tree)
  const stored: Stored = { key, paths: [], sizes: [], times: [], versions: [], entries: [] }
  for (const entry of entries) {
    const file = fileToKeep(entry, tree, changed)
    if (!file) {
      stored.entries.push(entry)
      continue
    }
    stored.paths.push(entry.slice(checkedTag.length))
    stored.sizes.push(file.size)
    stored.times.push(file.modifiedMs)
    stored.versions.push(file.version)
  }
  writeFileSync(cache.file, JSON.stringify(stored), { mode: 0o600 })
}

/** Puts the outermost repository's tracked files into the tree. A cache that cannot be read or written only costs time. */
export const readTracked = async (cache: TreeCache, tree: Tree, reader: TrackedReader): Promise<void> => {
  const key = keyOf(cache, tree)
  if (key === undefined) return reader.read(await reader.list())
  const known = await load(cache, tree, key).catch(() => null)
  const entries = known ? restore(known.stored, known.changed, tree) : await reader.list()
  await reader.read(entries)
  const changed = known?.changed ?? new Set<string>()
  const spared = entries.filter((entry) => fileToKeep(entry, tree, changed))
  if (spared.length < leastFiles) return
  const all = known ? await reader.list() : entries
  await save(cache, tree, key, all).catch(() => {})
}
