/**
 * `--sync-git`: builds a partial clone for the box, with the commits, trees and tags that lead to HEAD, the files of HEAD and the index,
 * and the default branch with its files, except excluded ones. Nothing is copied from the real `.git`, so no URL, credential, hook,
 * setting, stash, other branch or other file content can leave this machine.
 */
import { existsSync, lstatSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { Environment } from '../context.ts'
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

/**
 * Adds the files of that `.git` to the tree.
 * @param folder keeps them between syncs
 * @param limitBytes the history is added as far as the tree stays within this; 0 skips it
 * @returns warnings
 */
export const addGitFolder = async (tree: WorkTree, folder: string, environment: Environment, limitBytes: number): Promise<string[]> => {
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
  const sparse = new Set(tree.absent.sparse)
  for (const entry of [...files, ...fields(staged)]) {
    const [, mode, id = '', path = ''] = /^(\d+) (?:\w{4,6} )?(\w+)[^\t]*\t(.*)$/s.exec(entry) ?? []
    // A submodule's commit is in another repository, and a partial clone would have to fetch what is not checked out.
    if (mode !== '160000' && !sparse.has(path)) objects.push(id)
  }

  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const temporary = mkdtempSync(join(folder, 'new-'))
  // Git writes a pack into its object folder and then renames it, which fails across file systems.
  const alternate = JSON.stringify(resolve(tree.root, objectFolder))
  const packingGit = gitIn(tree.root, { ...env, GIT_OBJECT_DIRECTORY: temporary, GIT_ALTERNATE_OBJECT_DIRECTORIES: alternate })
  const add = ({ path, source }: GitFile): void =>
    void tree.files.set(`.git/${path}`, { ...localFile(lstatSync(source), Date.now()), source })
  /** @param name where it is kept. A ref's own path could be the folder of a later ref. */
  const store = (path: string, content: string | Buffer, name = path): GitFile => {
    const source = join(folder, 'files', name)
    if (existsSync(source) && readFileSync(source).equals(Buffer.from(content))) return { path, source }
    mkdirSync(dirname(source), { recursive: true })
    writeFileSync(join(temporary, 'file'), content)
    renameSync(join(temporary, 'file'), source)
    return { path, source }
  }
  const write = (path: string, content: string | Buffer): void => add(store(path, content))
  try {
    await packNewObjects(packingGit, objects, folder)
    packFiles(folder).forEach(add)
    const index = join(temporary, 'index')
    const indexGit = gitIn(tree.root, { ...env, GIT_INDEX_FILE: index })
    await indexGit([...plainIndex, 'update-index', '-z', '--index-info'], staged)
    const skipped = fields(staged).flatMap((entry) => [entry.slice(entry.indexOf('\t') + 1)].filter((path) => sparse.has(path)))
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
