/**
 * Notices changes in the folders of a work tree that git does not ignore. On Linux each has its own watch, because a recursive one would
 * also walk `node_modules`. macOS gets one recursive watch: there, each closed watch rebuilds a shared stream, and all fail above 4,096.
 */
import { lstatSync, readdirSync, watch } from 'node:fs'
import { join, posix } from 'node:path'
import { parentOf } from '../../model/repo/sync.ts'
import { isWithin } from '../transfer/paths.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { isOwnPath } from '../tree/box-list.ts'
import { excludedBy, ignoredIn } from '../tree/ignore.ts'

export interface FolderEvents {
  /** @param path a file or folder that may have changed; empty for the whole tree */
  onChange: (path: string) => void
  /** A folder cannot be watched, as when the system's watches have run out. */
  onProblem: (error: Error) => void
}

export interface FolderWatch {
  /** Watches the folders at and below these paths anew, because they may be new or replaced. Call it before reading them. */
  refresh(paths: readonly string[]): Promise<void>
  /** Also watches these folders, which may be ignored but have tracked files. */
  include(folders: Iterable<string>): void
  close(): void
}

interface Watcher {
  close(): void
}

/** Stands for a folder that the recursive watch covers. */
const covered: Watcher = { close() {} }

const isGone = ({ code }: NodeJS.ErrnoException): boolean => code === 'ENOENT' || code === 'ENOTDIR'

export const watchFolders = (
  { root, environment, excludes }: WorkTree,
  { onChange, onProblem }: FolderEvents,
  platform = process.platform,
): FolderWatch => {
  const watchers = new Map<string, Watcher>()
  const isWanted = (path: string): boolean => posix.basename(path) !== '.git' && !isOwnPath(path)
  const attempt = <T>(work: () => T): T | undefined => {
    try {
      return work()
    } catch (error) {
      if (!isGone(error as NodeJS.ErrnoException)) onProblem(error as Error)
      return undefined
    }
  }
  const start = (folder: string, options: { recursive: boolean }): Watcher | undefined => {
    const onEvent = (_kind: string, name: string | null): void => {
      const path = name ? posix.join(folder, name) : folder
      const isInIgnoredFolder = options.recursive && !watchers.has(parentOf(path))
      if (isWanted(path) && !isInIgnoredFolder) onChange(path)
    }
    return attempt(() => watch(join(root, folder), options, onEvent).on('error', onProblem))
  }
  const isRecursive = platform === 'darwin'
  const wholeTree = isRecursive ? start('', { recursive: true }) : undefined
  /** The earlier watch ends only after the new one has begun, so that no event is lost. */
  const open = (folder: string): void => {
    const watcher = isRecursive ? covered : start(folder, { recursive: false })
    watchers.get(folder)?.close()
    if (watcher) watchers.set(folder, watcher)
    else watchers.delete(folder)
  }
  const isFolder = (path: string): boolean => attempt(() => lstatSync(join(root, path)).isDirectory()) === true
  const foldersIn = (folder: string): string[] =>
    (attempt(() => readdirSync(join(root, folder), { withFileTypes: true })) ?? [])
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => posix.join(folder, name))
      .filter(isWanted)
  const withoutIgnored = async (folders: string[]): Promise<string[]> => {
    const names = folders.filter((folder) => folder !== '').map((folder) => `${folder}/`)
    const matches = await Promise.all([ignoredIn(root, environment, names), excludedBy(excludes, environment, names)])
    const ignored = new Set(matches.flat())
    return folders.filter((folder) => !ignored.has(`${folder}/`))
  }
  return {
    async refresh(paths) {
      const tops = paths.filter((path) => path === '' || watchers.has(path))
      const outdated = new Set([...watchers.keys()].filter((folder) => tops.some((top) => top === '' || isWithin(folder, top))))
      for (let next = paths.filter(isFolder); next.length > 0;) {
        const wanted = await withoutIgnored(next)
        for (const folder of wanted) {
          open(folder)
          outdated.delete(folder)
        }
        next = wanted.flatMap(foldersIn)
      }
      for (const folder of outdated) {
        watchers.get(folder)?.close()
        watchers.delete(folder)
      }
    },
    include(folders) {
      for (const folder of folders) if (!watchers.has(folder)) open(folder)
    },
    close() {
      wholeTree?.close()
      for (const watcher of watchers.values()) watcher.close()
    },
  }
}
