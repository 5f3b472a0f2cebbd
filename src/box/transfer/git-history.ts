/** The part of the box's `.git` that is sent only if it fits: the default branch, and the trees of earlier commits. */
import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sha256 } from '../../lib/sha256.ts'
import { excludedBy } from '../tree/ignore.ts'
import { fields, type GitFile, packFiles, packNewObjects, readIfExists } from './git-packs.ts'
import type { Git } from './git.ts'
import type { WorkTree } from './work-tree.ts'

export interface DefaultBranch {
  remote: string
  ref: string
  commit: string
}

/** Prefers `origin`. A CI checkout does not record the remote's HEAD, so `main` and `master` stand in for it. */
export const readDefaultBranch = async (git: Git): Promise<DefaultBranch | undefined> => {
  const patterns = ['HEAD', 'main', 'master'].map((name) => `refs/remotes/*/${name}`)
  const found = fields(await git(['for-each-ref', '--format=%(objectname) %(refname) %(symref)', ...patterns]), '\n').map((line) => {
    const [commit = '', name = '', target] = line.split(' ')
    return { remote: name.split('/')[2] ?? '', ref: target || name, commit }
  })
  return found.find(({ remote }) => remote === 'origin') ?? found[0]
}

/** The local branch with the name of the remote's default, or else `main` or `master`. */
export const readLocalDefault = async (
  git: Git,
  upstream: DefaultBranch | undefined,
): Promise<{ ref: string; commit: string } | undefined> => {
  const names = upstream ? [upstream.ref.split('/').slice(3).join('/')] : []
  const refs = [...names, 'main', 'master'].map((name) => `refs/heads/${name}`)
  const found = fields(await git(['for-each-ref', '--format=%(objectname) %(refname)', ...refs]), '\n').map((line) => {
    const [commit = '', ref = ''] = line.split(' ')
    return { ref, commit }
  })
  return refs.flatMap((ref) => found.filter((one) => one.ref === ref))[0]
}

export interface History {
  git: Git
  /** Has the packs that are always sent. */
  folder: string
  /** HEAD, then the remote and the local default branch. */
  tips: string[]
  /** The content of `.git/shallow`. */
  shallow: string
  tree: WorkTree
}

/** A partial clone lists what it lacks with a `?`, instead of fetching it. */
const listTrees = async (git: Git, ...revisions: string[]): Promise<string[]> =>
  fields(await git(['rev-list', '--objects', '--filter=blob:none', '--missing=print', '--ignore-missing', ...revisions, '--']), '\n')

const recentCommits = 20

const mergeBases = async (git: Git, [head = '', ...others]: string[]): Promise<string[]> => {
  const bases = await Promise.all(others.map((tip) => git(['merge-base', head, tip]).catch(() => '')))
  return fields(bases.join(''), '\n')
}

const listRecent = async ({ git, tips }: History): Promise<string[]> => {
  const bases = await mergeBases(git, tips)
  const commits = fields(await git(['rev-list', ...tips, '--']), '\n')
  const trees = await Promise.all([...tips, ...bases].map((tip) => listTrees(git, `--max-count=${recentCommits}`, tip)))
  return [...commits, ...trees.flat()]
}

type ChoosePaths = (tree: WorkTree, paths: string[]) => Promise<string[]>

/** Git reads these files to compare the work tree with a commit, even if it prints only names. */
const sentPaths: ChoosePaths = ({ files }, paths) => Promise.resolve(paths.filter((path) => files.has(path)))

/** A full diff, a merge and a rebase also read the files that the work tree lacks. */
const unexcludedPaths: ChoosePaths = async ({ excludes, environment, absent }, paths) => {
  const withheld = new Set([...absent.sparse, ...(await excludedBy(excludes, environment, paths))])
  return paths.filter((path) => !withheld.has(path))
}

/** The default branch's versions of the chosen files, at its tips and where HEAD left it. */
const listBaseFiles = async ({ git, tips, tree }: History, choose: ChoosePaths): Promise<string[]> => {
  const commits = [...new Set([...tips, ...(await mergeBases(git, tips))])].slice(1)
  if (commits.length === 0) return []
  const listing = await git(['rev-list', '--objects', '--missing=print', '--no-walk', ...commits, '--'])
  const missing = new Set(listing.match(/(?<=^\?)\w+/gm))
  // A partial clone would fetch an absent tree.
  const trees = await listTrees(git, '--no-walk', ...commits)
  if (trees.some((line) => line.startsWith('?'))) return trees
  const entries = await Promise.all(commits.map((commit) => git(['ls-tree', '-r', '-z', '--full-tree', commit])))
  const blobs = fields(entries.join('')).flatMap((entry) => {
    const [, id, path = ''] = /^\d+ blob (\w+)\t(.*)$/s.exec(entry) ?? []
    return id === undefined ? [] : [{ id, path }]
  })
  const chosen = new Set(await choose(tree, [...new Set(blobs.map(({ path }) => path))]))
  return blobs.filter(({ path }) => chosen.has(path)).map(({ id }) => (missing.has(id) ? `?${id}` : id))
}

/** Packs what `list` finds, unless the tips are those of its last complete run. @returns whether this clone has all of it */
const packPart = async (
  history: History,
  part: string,
  others: string[],
  list: (done: string[]) => Promise<string[]>,
): Promise<boolean> => {
  const note = join(part, `tips-${sha256(history.shallow)}`)
  const done = fields(readIfExists(note), '\n')
  if (history.tips.join() === done.join()) return true
  const objects = await list(done)
  const present = objects.filter((line) => !line.startsWith('?'))
  await packNewObjects(history.git, present, part, others)
  if (present.length < objects.length) return false
  writeFileSync(note, history.tips.join('\n'))
  return true
}

const sizeOf = (files: GitFile[]): number => files.reduce((sum, { source }) => sum + statSync(source).size, 0)

const leftOut = (what: string): string =>
  `the box's .git lacks ${what}, which would exceed the size limit, so git commands that need them fail; raise --sync-limit or syncLimit`

const notInClone = (what: string, command: string): string => `the box's .git lacks ${what} that this partial clone lacks; run "${command}"`

/** @param refs the files that name the default branch, which are sent only with its commits */
export const historyFiles = async (
  history: History,
  refs: GitFile[],
  roomBytes: number,
): Promise<{ files: GitFile[]; warnings: string[] }> => {
  const { git, folder, tips } = history
  const [recent, older] = [join(folder, 'recent'), join(folder, 'older')]
  await packPart(history, recent, [folder], () => listRecent(history))
  const first = [...packFiles(recent), ...refs]
  if (sizeOf(first) > roomBytes)
    return { files: [], warnings: [leftOut(`${refs.length > 0 ? 'the default branch and ' : ''}the trees of earlier commits`)] }
  const bases = join(folder, 'bases')
  const hasBases = await packPart(history, bases, [folder, recent], () => listBaseFiles(history, sentPaths))
  const second = [...first, ...packFiles(bases)]
  const olderTrees = `the trees before the last ${recentCommits} commits`
  if (sizeOf(second) > roomBytes) return { files: first, warnings: [leftOut(`the default branch's files and ${olderTrees}`)] }
  const rest = join(folder, 'rest')
  const hasRest = await packPart(history, rest, [folder, recent, bases], () => listBaseFiles(history, unexcludedPaths))
  const withRest = [...second, ...packFiles(rest)]
  const restFits = sizeOf(withRest) <= roomBytes
  const third = restFits ? withRest : second
  const warnings = restFits ? [] : [leftOut("the default branch's files that your tree lacks")]
  const hasTrees = await packPart(history, older, [folder, recent], (done) => listTrees(git, ...tips, '--not', ...done))
  const files = [...third, ...packFiles(older)]
  if (sizeOf(files) > roomBytes) return { files: third, warnings: [...warnings, leftOut(olderTrees)] }
  if (!hasTrees) warnings.push(notInClone('the trees', 'git fetch --refetch --filter=blob:none'))
  else if (!hasBases || !hasRest) warnings.push(notInClone("the default branch's files", 'git fetch --refetch --no-filter'))
  return { files, warnings }
}
