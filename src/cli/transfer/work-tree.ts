/** Lists the tracked and unignored files of a git work tree, without following links. */
import { execFileSync } from 'node:child_process'
import { existsSync, lstatSync } from 'node:fs'
import { join } from 'node:path'
import { type FileFacts, parentsOf } from '../../model/sync.ts'
import { usageError } from '../support/errors.ts'
import type { Io } from '../support/io.ts'

export interface WorkTree {
  root: string
  /** The caller's folder below the root; empty at the root. */
  prefix: string
  files: Map<string, FileFacts>
}

const git = (folder: string, env: Io['environment'], ...words: string[]): string => {
  try {
    return execFileSync('git', words, { cwd: folder, env, encoding: 'utf8', maxBuffer: Infinity, stdio: 'pipe' })
  } catch (error) {
    const { code, stderr } = error as { code?: string; stderr?: string }
    if (code === 'ENOENT') throw usageError('--sync needs git, which was not found; install it')
    const why = stderr?.split('\n')[0]?.replace(/^fatal: /, '') ?? ''
    throw usageError(`--sync needs a git work tree, and git failed in ${folder}: ${why}. Change to a repository, or run "git init"`)
  }
}

/** Includes submodules and nested repositories, each by its own ignore rules. */
const listFiles = (root: string, below: string, env: Io['environment'], files: WorkTree['files']): void => {
  const folders = new Map<string, boolean>()
  const isFolder = (path: string): boolean => {
    if (!folders.has(path)) folders.set(path, lstatSync(join(root, path), { throwIfNoEntry: false })?.isDirectory() === true)
    return folders.get(path) === true
  }
  const names = git(join(root, below), env, 'ls-files', '-z', '--cached', '--others', '--exclude-standard').split('\0')
  for (const name of new Set(names.filter(Boolean))) {
    const path = join(below, name).replace(/\/$/, '')
    // Git still lists the tracked files of a folder that was replaced by a link.
    if (!parentsOf(path).every(isFolder)) continue
    const stat = lstatSync(join(root, path), { throwIfNoEntry: false })
    if (stat === undefined && path.includes('\uFFFD'))
      throw usageError(`--sync cannot send ${path}: its name is not UTF-8. Rename or ignore it`)
    if (stat?.isDirectory() && existsSync(join(root, path, '.git'))) {
      // In a git hook these variables name the outer repository.
      const { GIT_DIR: _folder, GIT_WORK_TREE: _tree, GIT_INDEX_FILE: _index, ...rest } = env
      listFiles(root, path, rest, files)
    } else if (stat?.isFile() || stat?.isSymbolicLink())
      files.set(path, { size: stat.size, modified: Math.floor(stat.mtime.getTime() / 1000), version: `${stat.ino} ${stat.ctimeMs}` })
  }
}

export const byteSize = (bytes: number): string => {
  const power = Math.min(3, Math.floor(Math.log10(Math.max(1, bytes)) / 3))
  return `${Number((bytes / 1000 ** power).toFixed(1))} ${['B', 'kB', 'MB', 'GB'][power]}`
}

/** @throws a usage error outside a work tree, or if the files exceed `limitBytes` */
export const readWorkTree = ({ folder, environment }: Pick<Io, 'folder' | 'environment'>, limitBytes: number): WorkTree => {
  const ask = (option: string): string => git(folder, environment, 'rev-parse', option).replace(/\/?\n$/, '')
  const tree: WorkTree = { root: ask('--show-toplevel') || '/', prefix: ask('--show-prefix'), files: new Map() }
  listFiles(tree.root, '', environment, tree.files)
  const total = [...tree.files.values()].reduce((sum, { size }) => sum + size, 0)
  if (total <= limitBytes) return tree
  const largest = [...tree.files].toSorted(([, a], [, b]) => b.size - a.size).slice(0, 3)
  throw usageError(
    `--sync would send ${byteSize(total)}, which is above the limit of ${byteSize(limitBytes)}. The largest files are ` +
      `${largest.map(([path, { size }]) => `${path} (${byteSize(size)})`).join(', ')}. Add files to .gitignore, or raise --sync-limit`,
  )
}
