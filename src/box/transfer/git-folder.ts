/**
 * `--sync-git`: builds a partial clone for the box, with the commits, trees and tags that lead to HEAD, and the files of HEAD, the index and
 * the default branch, except excluded ones. Nothing is copied from the real `.git`, so no URL, credential, hook,
 * setting, stash, other branch or other file content can leave this machine.
 */
import { existsSync, lstatSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { sha256 } from '../../lib/sha256.ts'
import type { Environment } from '../context.ts'
import { excludedBy } from '../tree/ignore.ts'
import { historyFiles, readDefaultBranch, readLocalDefault } from './git-history.ts'
import { fields, type GitFile, packFiles, packNewObjects, readIfExists } from './git-packs.ts'
import { type Git, gitIn } from './git.ts'
import { localFile } from './local-file.ts'
import type { WorkTree } from './work-tree.ts'

/** Git must not write an index that depends on local settings or on other files. */
const plainIndex = ['core.splitIndex', 'core.fsmonitor', 'core.untrackedCache', 'core.sparseCheckout', 'index.sparse', 'index.skipHash']
  .map((name) => `${name}=false`)
  .concat('index.version=2', 'core.hooksPath=/dev/null')
  .flatMap((setting) => ['-c', setting])

/** Git asks this remote for absent objects, and quotes its path when that fails. The name `origin` stays free for the box's own use. */
const promisor = '[remote "leasehold"]\npromisor = true\nskipFetchAll = true\nurl = /dev/null/not-sent-by-leasehold\n'

/** Detecting a rename between commits needs the content of deleted files, which is not sent. */
const renames = '[diff]\nrenames = false\n[status]\nrenames = true\n'

const config = (objectFormat: string): string => {
  const format = objectFormat === 'sha256' ? '1\n[extensions]\nobjectformat = sha256' : '0'
  return `[core]\nrepositoryformatversion = ${format}\n[gc]\nauto = 0\n${renames}${promisor}`
}

const readHistory = async (git: Git, head: string): Promise<{ objects: string[]; tags: string; files: string[] }> => {
  if (head === '') return { objects: [], tags: '', files: [] }
  const [commits, top, files, tags] = await Promise.all([
    git(['rev-list', head]),
    git(['rev-parse', `${head}^{tree}`]),
    git(['ls-tree', '-r', '-t', '-z', '--full-tree', head]),
    git(['for-each-ref', `--merged=${head}`, '--format=%(objectname) %(refname)', 'refs/tags']),
  ])
  return { objects: fields(commits + top + tags.replaceAll(/ .*/g, ''), '\n'), tags, files: fields(files) }
}

/** A line of `git ls-tree` or `git ls-files --stage`. */
interface Entry {
  line: string
  mode: string
  id: string
  path: string
}

const parseEntry = (line: string): Entry => {
  const [, mode = '', id = '', path = ''] = /^(\d+) (?:\w{4,6} )?(\w+)[^\t]*\t(.*)$/s.exec(line) ?? []
  return { line, mode, id, path }
}

const isTree = ({ mode }: Entry): boolean => mode === '040000'

/** @returns the objects to send, the entries of the box's index, and the paths whose content stays here */
const chooseContent = async (
  tree: WorkTree,
  inHead: Entry[],
  staged: Entry[],
): Promise<{ ids: string[]; index: Entry[]; withheld: Set<string> }> => {
  const entries = [...inHead, ...staged]
  const unsent = entries.filter((entry) => !isTree(entry) && !tree.files.has(entry.path)).map(({ path }) => path)
  const excluded = new Set(await excludedBy(tree.excludes, tree.environment, [...new Set(unsent)]))
  const withheld = new Set([...tree.absent.sparse, ...excluded])
  // A submodule's commit is in another repository, and a partial clone would have to fetch what is not checked out.
  const sent = entries.filter((entry) => isTree(entry) || (entry.mode !== '160000' && !withheld.has(entry.path)))
  // Git could not show a staged change without its content, so an excluded file stays as it is in HEAD.
  const unchanged = inHead.filter((entry) => !isTree(entry) && excluded.has(entry.path))
  const index = [...unchanged, ...staged.filter(({ path }) => !excluded.has(path))]
  return { ids: sent.map(({ id }) => id), index, withheld }
}

/**
 * Adds the files of that `.git` to the tree.
 * @param cache keeps them between syncs
 * @param limitBytes the history is added as far as the tree stays within this; 0 skips it
 * @returns warnings
 */
export const addGitFolder = async (tree: WorkTree, cache: string, environment: Environment, limitBytes: number): Promise<string[]> => {
  // Each set of exclusions has its own packs, so that a file which is excluded later is not sent from an earlier pack.
  const folder = tree.excludes.length === 0 ? cache : join(cache, `excluding-${sha256(tree.excludes.join('\n'))}`)
  const env = { ...environment, GIT_NO_REPLACE_OBJECTS: '1' }
  const git = gitIn(tree.root, env)
  // These two fail without a commit, and on a detached HEAD.
  const optional = async (...words: string[]): Promise<string> => (await git(words).catch(() => '')).trim()
  const [head, branch, about, staged, upstream] = await Promise.all([
    optional('rev-parse', '-q', '--verify', 'HEAD'),
    optional('symbolic-ref', '-q', 'HEAD'),
    git(['rev-parse', '--show-object-format', '--git-path', 'shallow', '--git-path', 'objects']),
    git(['ls-files', '-z', '--stage']),
    readDefaultBranch(git),
  ])
  const [objectFormat = '', shallowFile = '', objectFolder = ''] = about.split('\n')
  const shallow = readIfExists(resolve(tree.root, shallowFile))
  const { objects, tags, files } = await readHistory(git, head)
  const content = await chooseContent(tree, files.map(parseEntry), fields(staged).map(parseEntry))

  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const temporary = mkdtempSync(join(folder, 'new-'))
  // Git writes a pack into its object folder and then renames it, which fails across file systems.
  const alternate = JSON.stringify(resolve(tree.root, objectFolder))
  const packingGit = gitIn(tree.root, { ...env, GIT_OBJECT_DIRECTORY: temporary, GIT_ALTERNATE_OBJECT_DIRECTORIES: alternate })
  const add = ({ path, source }: GitFile): void =>
    void tree.files.set(`.git/${path}`, { ...localFile(lstatSync(source), Date.now()), source })
  /** @param name where it is kept. A ref's own path could be the folder of a later ref. */
  const store = (path: string, bytes: string | Buffer, name = path): GitFile => {
    const source = join(folder, 'files', name)
    if (existsSync(source) && readFileSync(source).equals(Buffer.from(bytes))) return { path, source }
    mkdirSync(dirname(source), { recursive: true })
    writeFileSync(join(temporary, 'file'), bytes)
    renameSync(join(temporary, 'file'), source)
    return { path, source }
  }
  const write = (path: string, bytes: string | Buffer): void => add(store(path, bytes))
  try {
    await packNewObjects(packingGit, [...objects, ...content.ids], folder)
    packFiles(folder).forEach(add)
    const index = join(temporary, 'index')
    const indexGit = gitIn(tree.root, { ...env, GIT_INDEX_FILE: index })
    await indexGit([...plainIndex, 'update-index', '-z', '--index-info'], content.index.map(({ line }) => `${line}\0`).join(''))
    const indexed = content.withheld.size === 0 ? [] : fields(await indexGit([...plainIndex, 'ls-files', '-z', '--stage'])).map(parseEntry)
    const skipped = indexed.map(({ path }) => path).filter((path) => content.withheld.has(path))
    if (skipped.length > 0) await indexGit([...plainIndex, 'update-index', '-z', '--skip-worktree', '--stdin'], `${skipped.join('\0')}\0`)
    if (existsSync(index)) write('index', readFileSync(index))
    write('HEAD', branch === '' ? `${head}\n` : `ref: ${branch}\n`)
    write('config', config(objectFormat))
    write('packed-refs', tags)
    // Git needs both folders.
    for (const path of ['refs/.keep', 'objects/info/packs']) write(path, '')
    if (shallow !== '') write('shallow', shallow)
    if (head === '') return []
    // The branch is a loose ref, which replaces the one that a commit in the box has left.
    if (branch !== '') add(store(branch, `${head}\n`, 'branch'))

    const roomBytes = [...tree.files.values()].reduce((left, { size }) => left - size, limitBytes)
    if (roomBytes < 0) return []
    const tips = [head]
    const refs: GitFile[] = []
    if (upstream) {
      tips.push(upstream.commit)
      refs.push(store(`refs/remotes/${upstream.remote}/HEAD`, `ref: ${upstream.ref}\n`, 'remote-head'))
      refs.push(store(upstream.ref, `${upstream.commit}\n`, 'remote-branch'))
    }
    const local = await readLocalDefault(git, upstream)
    if (local && local.ref !== branch) {
      tips.push(local.commit)
      refs.push(store(local.ref, `${local.commit}\n`, 'local-branch'))
    }
    const history = await historyFiles({ git: packingGit, folder, tips, shallow, tree }, refs, roomBytes)
    history.files.forEach(add)
    return history.warnings
  } finally {
    rmSync(temporary, { recursive: true })
  }
}
