/** The part of the box's `.git` that is sent only if it fits: the remote's default branch, and the trees of earlier commits. */
import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sha256 } from '../../lib/sha256.ts'
import { fields, type GitFile, packFiles, packNewObjects, readIfExists } from './git-packs.ts'
import type { Git } from './git.ts'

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

export interface History {
  git: Git
  /** Has the packs that are always sent. */
  folder: string
  /** HEAD, and the default branch if there is one. */
  tips: string[]
  /** The content of `.git/shallow`. */
  shallow: string
}

/** A partial clone lists what it lacks with a `?`, instead of fetching it. */
const listTrees = async (git: Git, ...revisions: string[]): Promise<string[]> =>
  fields(await git(['rev-list', '--objects', '--filter=blob:none', '--missing=print', '--ignore-missing', ...revisions, '--']), '\n')

const recentCommits = 20

const listRecent = async ({ git, tips }: History): Promise<string[]> => {
  const base = tips.length > 1 ? await git(['merge-base', ...tips]).catch(() => '') : ''
  const commits = fields(await git(['rev-list', ...tips, '--']), '\n')
  const trees = await Promise.all([...tips, ...fields(base, '\n')].map((tip) => listTrees(git, `--max-count=${recentCommits}`, tip)))
  return [...commits, ...trees.flat()]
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
  if (history.tips.every((tip) => done.includes(tip))) return true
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
    return { files: [], warnings: [leftOut(`${refs.length > 0 ? "the remote's default branch and " : ''}the trees of earlier commits`)] }
  const isComplete = await packPart(history, older, [folder, recent], (done) => listTrees(git, ...tips, '--not', ...done))
  const files = [...first, ...packFiles(older)]
  if (sizeOf(files) > roomBytes) return { files: first, warnings: [leftOut(`the trees before the last ${recentCommits} commits`)] }
  const partial = `the box's .git lacks the trees that this partial clone lacks; run "git fetch --refetch --filter=blob:none"`
  return { files, warnings: isComplete ? [] : [partial] }
}
