/**
 * Spares a large work tree the `lstat` of each tracked file, by keeping the results of an earlier read for as long as git's index is the same.
 *
 * `git diff-files` names every file whose inode, size, times or mode differ from the index, whatever its content. A file that it named
 * neither then nor now has not changed in between. Git compares whole seconds, so a file that was new at the time is not kept; nor is one
 * that git does not check, because of `assume-unchanged` or `skip-worktree`.
 */
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import type { Git } from './git.ts'
import type { LocalFile, WorkTree } from './work-tree.ts'

export interface TreeCache {
  file: string
  /** Git's index. */
  index: string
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

/** An entry is a line of `git ls-files -v`. This tag marks the files that git checks. */
const checkedTag = 'H '

/** With fewer files, another start of git costs more than it saves. */
const leastFiles = 1000

/** Undefined if there is no index. */
const keyOf = ({ index }: TreeCache, { excludes }: WorkTree): string | undefined => {
  const stat = statSync(index, { bigint: true, throwIfNoEntry: false })
  return stat && [stat.ino, stat.size, stat.mtimeNs, stat.ctimeNs, JSON.stringify(excludes)].join(' ')
}

/** @returns null if git fails */
const changedPaths = (git: Git): Promise<Set<string> | null> => {
  const strictly = ['-c', 'core.trustctime=true', '-c', 'core.checkStat=default']
  return git([...strictly, 'diff-files', '-z', '--name-only', '--ignore-submodules=dirty']).then(
    (output) => new Set(output.split('\0')),
    () => null,
  )
}

/** @returns null if the cache is missing, damaged or outdated, or git fails */
const load = async (file: string, key: string, git: Git): Promise<{ stored: Stored; changed: Set<string> } | null> => {
  try {
    const text = readFileSync(file, 'utf8')
    if (!text.startsWith(`{"key":${JSON.stringify(key)},`)) return null
    const asking = changedPaths(git)
    const stored = JSON.parse(text) as Stored
    const changed = await asking
    return changed && { stored, changed }
  } catch {
    return null
  }
}

/** Puts the unchanged files into `files`. @returns the entries that remain to be read */
const restore = (stored: Stored, changed: ReadonlySet<string>, files: WorkTree['files']): string[] => {
  const { paths, sizes, times, versions, entries } = stored
  paths.forEach((path, at) => {
    if (changed.has(path)) entries.push(checkedTag + path)
    else files.set(path, { size: sizes[at], modifiedMs: times[at], version: versions[at] } as LocalFile)
  })
  return entries
}

const keepable = (entry: string, { files }: WorkTree, changed: ReadonlySet<string>): LocalFile | undefined => {
  const path = entry.slice(checkedTag.length)
  const file = entry.startsWith(checkedTag) && !changed.has(path) ? files.get(path) : undefined
  return file?.version ? file : undefined
}

const save = (file: string, key: string, entries: readonly string[], keep: (entry: string) => LocalFile | undefined): void => {
  const stored: Stored = { key, paths: [], sizes: [], times: [], versions: [], entries: [] }
  for (const entry of entries) {
    const kept = keep(entry)
    if (!kept) {
      stored.entries.push(entry)
      continue
    }
    stored.paths.push(entry.slice(checkedTag.length))
    stored.sizes.push(kept.size)
    stored.times.push(kept.modifiedMs)
    stored.versions.push(kept.version)
  }
  try {
    writeFileSync(file, JSON.stringify(stored), { mode: 0o600 })
  } catch {
    // The next sync reads every file again.
  }
}

export interface TrackedReader {
  git: Git
  list(): Promise<string[]>
  /** Puts the files of these entries into the tree. */
  read(entries: readonly string[]): Promise<void>
}

/** Puts the tracked files of the outermost repository into the tree, and renews the cache if that would spare many reads. */
export const readTracked = async (cache: TreeCache, tree: WorkTree, reader: TrackedReader): Promise<void> => {
  const key = keyOf(cache, tree)
  if (key === undefined) return reader.read(await reader.list())
  const isSameIndex = (): boolean => keyOf(cache, tree) === key
  const loaded = await load(cache.file, key, reader.git)
  const known = isSameIndex() ? loaded : null
  const entries = known ? restore(known.stored, known.changed, tree.files) : await reader.list()
  await reader.read(entries)
  const changedBefore = known?.changed ?? new Set<string>()
  if (entries.filter((entry) => keepable(entry, tree, changedBefore)).length < leastFiles) return
  const all = known ? await reader.list() : entries
  // Git is asked after the reads, so that a file which changed during them is not kept.
  const changed = await changedPaths(reader.git)
  if (changed && isSameIndex()) save(cache.file, key, all, (entry) => keepable(entry, tree, changed))
}
