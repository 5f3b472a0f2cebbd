/** Asks git which paths are ignored. A folder's path ends in a slash, because it may not exist here. */
import { existsSync, lstatSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { parentOf } from '../../model/repo/sync.ts'
import type { IgnoreRules } from '../../model/repo/unsaved.ts'
import type { Environment } from '../context.ts'
import { gitIn, withoutRepository } from '../transfer/git.ts'
import type { WorkTree } from '../transfer/work-tree.ts'

/** With `./`, git does not take a leading colon for a pathspec's magic. */
const checkIgnore = async (
  folder: string,
  environment: Environment,
  paths: readonly string[],
  settings: string[] = [],
): Promise<string[]> => {
  const git = gitIn(folder, environment, 'zero-or-one')
  const output = await git([...settings, 'check-ignore', '--no-index', '-z', '--stdin'], paths.map((path) => `./${path}\0`).join(''))
  return output
    .split('\0')
    .slice(0, -1)
    .map((path) => path.slice(2))
}

/** Whether a file or a link is where the path needs a folder. */
export const isObstructed = (root: string, path: string): boolean => {
  const parent = parentOf(path)
  return parent !== '' && (isObstructed(root, parent) || lstatSync(join(root, parent), { throwIfNoEntry: false })?.isDirectory() === false)
}

/** The nested repository or submodule that contains the path, with a final slash. Empty for the checkout's own. */
const repositoryOf = (root: string, path: string): string => {
  const parent = parentOf(path.replace(/\/$/, ''))
  if (parent === '') return ''
  return existsSync(join(root, parent, '.git')) ? `${parent}/` : repositoryOf(root, parent)
}

/** Those of the paths that the checkout ignores, each by the rules of its own repository or submodule. */
export const ignoredIn = async (root: string, environment: Environment, paths: readonly string[]): Promise<string[]> => {
  // Git refuses a path below a link, and a link with a final slash.
  const askable = paths
    .map((path) => (isObstructed(root, path) ? path.replace(/\/$/, '') : path))
    .filter((path) => !isObstructed(root, path))
  const ignored: string[][] = []
  for (const [below, own] of Map.groupBy(askable, (path) => repositoryOf(root, path))) {
    const found = await checkIgnore(
      join(root, below),
      below === '' ? environment : withoutRepository(environment),
      own.map((path) => path.slice(below.length)),
    )
    ignored.push(found.map((path) => below + path))
  }
  return ignored.flat()
}

/** Those of the paths that these ignore files match. @param files the content of each `.gitignore`, by its path */
const ignoredBy = async (files: ReadonlyMap<string, string>, environment: Environment, paths: readonly string[]): Promise<string[]> => {
  if (files.size === 0 || paths.length === 0) return []
  const scratch = mkdtempSync(join(tmpdir(), 'leasehold-ignore-'))
  try {
    await gitIn(scratch, withoutRepository(environment))(['init', '-q', '--template='])
    for (const [path, content] of files) {
      mkdirSync(dirname(join(scratch, path)), { recursive: true })
      writeFileSync(join(scratch, path), content)
    }
    return await checkIgnore(scratch, withoutRepository(environment), paths, ['-c', 'core.excludesFile=/dev/null'])
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}

/** Those of the paths that the patterns of `--exclude` match. */
export const excludedBy = (excludes: readonly string[], environment: Environment, paths: readonly string[]): Promise<string[]> =>
  ignoredBy(new Map(excludes.length === 0 ? [] : [['.gitignore', excludes.join('\n').replaceAll(/^#/gm, '\\#')]]), environment, paths)

/** Like `ignoredBy`, but as in git, an ignore file does not apply inside a nested repository or submodule of the checkout. */
export const ignoredInBox = async (
  root: string,
  files: ReadonlyMap<string, string>,
  environment: Environment,
  paths: readonly string[],
): Promise<string[]> => {
  const ignored: string[][] = []
  for (const [repository, own] of Map.groupBy(files, ([path]) => repositoryOf(root, path))) {
    const inside = paths.filter((path) => repositoryOf(root, path) === repository)
    ignored.push(await ignoredBy(new Map(own), environment, inside))
  }
  return ignored.flat()
}

export const isIgnorePath = (path: string): boolean => path === '.gitignore' || path.endsWith('/.gitignore')

export const ignoreRulesOf = ({ root, files, excludes }: WorkTree): IgnoreRules => {
  const paths = [...files.keys()].filter(isIgnorePath)
  const regular = paths.filter((path) => lstatSync(join(root, path), { throwIfNoEntry: false })?.isFile())
  return { excludes, files: regular.map((path) => [path, readFileSync(join(root, path), 'utf8')]) }
}

const matchedBy = async (
  { root, environment }: WorkTree,
  { excludes, files }: IgnoreRules,
  paths: readonly string[],
): Promise<string[]> => {
  const matches = await Promise.all([excludedBy(excludes, environment, paths), ignoredInBox(root, new Map(files), environment, paths)])
  return matches.flat()
}

export interface RuleChange {
  current: IgnoreRules
  earlier: readonly IgnoreRules[]
}

/** Those of the paths that the current rules ignore, and one of the earlier rules did not. */
export const newlyIgnored = async (tree: WorkTree, { current, earlier }: RuleChange, paths: readonly string[]): Promise<string[]> => {
  const others = earlier.filter((rules) => !isDeepStrictEqual(rules, current))
  if (others.length === 0) return []
  const areIgnored = await matchedBy(tree, current, paths)
  const wereIgnored: Set<string>[] = []
  for (const rules of others) wereIgnored.push(new Set(await matchedBy(tree, rules, areIgnored)))
  return areIgnored.filter((path) => wereIgnored.some((ignored) => !ignored.has(path)))
}
