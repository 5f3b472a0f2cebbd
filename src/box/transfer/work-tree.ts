/** Lists the tracked and unignored files of a git work tree, without following links. */
import { existsSync, lstatSync, realpathSync, type Stats } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { isChildOf, parentOf } from '../../model/repo/sync.ts'
import { invalidSync } from '../errors.ts'
import type { Environment } from '../context.ts'
import { type Git, gitIn, withoutRepository } from './git.ts'
import { localFile } from './local-file.ts'
import { mayBeSecret } from './secrets.ts'
import { readTracked, type TreeCache, type Tree } from './tree-cache.ts'

export interface WorkTree extends Tree {
  /** What its `.git` leaves out. */
  warnings?: string[]
  /** The caller's folder below the root; empty at the root. */
  prefix: string
  /** Tracked paths that are not checked out. */
  absent: { sparse: string[]; submodules: string[] }
  /** Those of the files that are untracked and may be secrets by their name. */
  suspects: string[]
}

export const sourceOf = ({ root, files }: WorkTree, path: string): string => files.get(path)?.source ?? `${root}/${path}`

/** The patterns as a repository at `below` reads them. One with a slash before its end is relative to the outer root. */
const excludeOptions = (patterns: readonly string[], below: string): string[] =>
  patterns.flatMap((pattern) => {
    if (below === '' || !/\/./.test(pattern) || pattern.startsWith('**/')) return [`--exclude=${pattern}`]
    const path = pattern.replace(/^\//, '')
    return path.startsWith(below) ? [`--exclude=/${path.slice(below.length)}`] : []
  })

interface Listing {
  /** The files and folders to list. Default: all. */
  only?: readonly string[] | undefined
  cache?: TreeCache | undefined
}

/**
 * Includes submodules and nested repositories, each by its own ignore rules.
 * @param below empty, or a folder with a final slash
 */
const listFiles = async (tree: WorkTree, below: string, env: Environment, { only = [], cache }: Listing = {}): Promise<void> => {
  const inRepository = gitIn(join(tree.root, below), env)
  const git: Git = (words) => inRepository(only.length === 0 ? words : ['--literal-pathspecs', ...words, '--', ...only])
  const excludes = excludeOptions(tree.excludes, below)
  const excluded = new Set(excludes.length === 0 ? [] : (await git(['ls-files', '-z', '--cached', '--ignored', ...excludes])).split('\0'))
  const statOf = (path: string): Stats | undefined => lstatSync(`${tree.root}/${path}`, { throwIfNoEntry: false })
  const folders = new Map([['', true]])
  const isFolder = (path: string): boolean => {
    let known = folders.get(path)
    if (known === undefined) folders.set(path, (known = isFolder(parentOf(path)) && statOf(path)?.isDirectory() === true))
    return known
  }
  const [nested, notFiles, nowMs] = [new Set<string>(), new Set<string>(), Date.now()]
  // Without the setting, a sparse checkout hides the skip-worktree flag of a file for as long as the file exists.
  const lsFiles = ['-c', 'sparse.expectFilesOutsideOfPatterns=true', 'ls-files', '-z', '-v']
  const list = async (...which: string[]): Promise<string[]> => (await git([...lsFiles, ...which])).split('\0').slice(0, -1)
  const read = async (lines: readonly string[]): Promise<void> => {
    for (let at = 0, parent = ''; at < lines.length; at += 1) {
      // The box is listed meanwhile, and its streams need the event loop.
      if (at % 1000 === 999) await nextTurn()
      const line = lines[at] as string
      if (excluded.size > 0 && excluded.has(line.slice(2))) continue
      const path = below + line.slice(2, line.endsWith('/') ? -1 : undefined)
      // Git still lists the tracked files of a folder that was replaced by a link.
      if (!isChildOf(path, parent)) parent = parentOf(path)
      const stat = isFolder(parent) ? statOf(path) : undefined
      if (line.startsWith('?') && stat?.isFile() && mayBeSecret(path)) tree.suspects.push(path)
      if (stat?.isFile() || stat?.isSymbolicLink()) tree.files.set(path, localFile(stat, nowMs))
      else if (stat === undefined && path.includes('\uFFFD'))
        throw invalidSync(`cannot send ${path}: its name is not UTF-8. Rename or ignore it`)
      else if (stat?.isDirectory() && existsSync(join(tree.root, path, '.git'))) nested.add(path)
      else if (/^s/i.test(line)) tree.absent.sparse.push(path)
      else notFiles.add(path)
    }
  }
  const untracked = list('--others', '--exclude-standard', ...excludes).then(read)
  const tracked = cache ? readTracked(cache, tree, { list: () => list('--cached'), read }) : list('--cached').then(read)
  await Promise.all([tracked, untracked])
  if (notFiles.size > 0 && existsSync(join(tree.root, below, '.gitmodules')))
    for (const [, name = ''] of (await git(['ls-files', '-z', '--stage'])).matchAll(/(?<=^|\0)160000 [^\t]+\t([^\0]+)/g))
      if (notFiles.has(below + name)) tree.absent.submodules.push(below + name)
  for (const path of nested) await listFiles(tree, `${path}/`, withoutRepository(env))
}

export const byteSize = (bytes: number): string => {
  const power = Math.min(3, Math.floor(Math.log10(Math.max(1, bytes)) / 3))
  return `${Number((bytes / 1000 ** power).toFixed(1))} ${['B', 'kB', 'MB', 'GB'][power]}`
}

/** @throws BoxError invalid_input if the files exceed `limitBytes` */
export const checkSize = ({ files }: WorkTree, limitBytes: number): void => {
  let total = 0
  for (const { size } of files.values()) total += size
  if (total <= limitBytes) return
  const largest = [...files].toSorted(([, a], [, b]) => b.size - a.size).slice(0, 3)
  throw invalidSync(
    `would send ${byteSize(total)}, which is above the limit of ${byteSize(limitBytes)}. The largest files are ` +
      `${largest.map(([path, { size }]) => `${path} (${byteSize(size)})`).join(', ')}. Add files to .gitignore or `,
    { flags: '--exclude, or raise --sync-limit', options: 'exclude, or raise syncLimit in .leasehold.yml' },
  )
}

/** Git separates the two paths by a line break, so the index is unknown if a path contains one. */
const locate = async (git: Git): Promise<{ root: string; index?: string }> => {
  const [root, index, ...rest] = (await git(['rev-parse', '--show-toplevel', '--git-path', 'index'])).split('\n')
  if (root && index && rest.length === 1) return { root, index }
  return { root: (await git(['rev-parse', '--show-toplevel'])).replace(/\n$/, '') }
}

/**
 * @param cacheFile where to keep the results for the next read
 * @throws BoxError invalid_input outside a work tree, or if the files exceed `limitBytes`
 */
export const readWorkTree = async (
  { folder, environment }: { folder: string; environment: Environment },
  limitBytes: number,
  excludes: readonly string[] = [],
  cacheFile?: string,
): Promise<WorkTree> => {
  const { root, index } = await locate(gitIn(folder, environment))
  const prefix = relative(realpathSync.native(root), realpathSync.native(folder))
  const isOutside = prefix === '..' || prefix.startsWith('../')
  const tree: WorkTree = {
    root,
    prefix: isOutside ? '' : prefix,
    files: new Map(),
    environment,
    excludes,
    absent: { sparse: [], submodules: [] },
    suspects: [],
  }
  const cache = cacheFile && index ? { file: resolve(cacheFile), index: resolve(realpathSync.native(folder), index) } : undefined
  await listFiles(tree, '', environment, { cache })
  checkSize(tree, limitBytes)
  return tree
}

/** Reads a work tree again, without a size limit. @param only some of its files and folders. Their nested repositories are read whole */
export const rereadWorkTree = async ({ root, environment, excludes }: WorkTree, only?: readonly string[]): Promise<WorkTree> => {
  const tree: WorkTree = { root, prefix: '', files: new Map(), environment, excludes, absent: { sparse: [], submodules: [] }, suspects: [] }
  const outermostRepository = (path: string): string | undefined =>
    path === '' ? undefined : (outermostRepository(parentOf(path)) ?? (existsSync(join(root, path, '.git')) ? path : undefined))
  await listFiles(tree, '', environment, { only: only?.map((path) => outermostRepository(path) ?? path) })
  return tree
}
