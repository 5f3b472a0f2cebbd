/**
 * `--sync-git`: builds a minimal `.git` for the box, with the commits and tags that lead to HEAD, the files of HEAD and the index. Nothing
 * is copied from the real one, so no remote, credential, hook, setting, stash, other branch or older file can leave this machine.
 */
import { existsSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { Environment } from '../context.ts'
import { type Git, gitIn } from './git.ts'
import { localFile, type WorkTree } from './work-tree.ts'

const fields = (text: string, separator = '\0'): string[] => text.split(separator).filter(Boolean)

/** Git must not write an index that depends on local settings or on other files. */
const plainIndex = ['core.splitIndex', 'core.fsmonitor', 'core.untrackedCache', 'core.sparseCheckout', 'index.sparse', 'index.skipHash']
  .map((name) => `${name}=false`)
  .concat('index.version=2', 'core.hooksPath=/dev/null')
  .flatMap((setting) => ['-c', setting])

const config = (objectFormat: string): string =>
  objectFormat === 'sha256'
    ? '[core]\nrepositoryformatversion = 1\n[extensions]\nobjectformat = sha256\n[gc]\nauto = 0\n'
    : '[core]\nrepositoryformatversion = 0\n[gc]\nauto = 0\n'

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

/** Adds the files of that `.git` to the tree. @param folder keeps them between syncs, so that only new objects are packed and sent */
export const addGitFolder = async (tree: WorkTree, folder: string, environment: Environment): Promise<void> => {
  const env = { ...environment, GIT_NO_REPLACE_OBJECTS: '1' }
  const git = gitIn(tree.root, env)
  // These two fail without a commit, and on a detached HEAD.
  const optional = async (...words: string[]): Promise<string> => (await git(words).catch(() => '')).trim()
  const [head, branch, about, staged] = await Promise.all([
    optional('rev-parse', '-q', '--verify', 'HEAD'),
    optional('symbolic-ref', '-q', 'HEAD'),
    git(['rev-parse', '--show-object-format', '--git-path', 'shallow']),
    git(['ls-files', '-z', '--stage']),
  ])
  const [objectFormat = '', shallow = ''] = about.split('\n')
  const { objects, tags, files } = await readHistory(git, head)
  const sparse = new Set(tree.absent.sparse)
  for (const entry of [...files, ...fields(staged)]) {
    const [, mode, id = '', path = ''] = /^(\d+) (?:\w{4,6} )?(\w+)[^\t]*\t(.*)$/s.exec(entry) ?? []
    // A submodule's commit is in another repository, and a partial clone would have to fetch what is not checked out.
    if (mode !== '160000' && !sparse.has(path)) objects.push(id)
  }

  const [out, packs, packedList] = [join(folder, 'files'), join(folder, 'files/objects/pack'), join(folder, 'packed')]
  mkdirSync(packs, { recursive: true, mode: 0o700 })
  const packed = new Set(existsSync(packedList) ? fields(readFileSync(packedList, 'utf8'), '\n') : [])
  const fresh = [...new Set(objects)].filter((id) => !packed.has(id))
  const temporary = mkdtempSync(join(folder, 'new-'))
  const wanted = new Set<string>()
  const write = (path: string, content: string | Buffer): void => {
    const file = join(out, path)
    wanted.add(path)
    if (existsSync(file) && readFileSync(file).equals(Buffer.from(content))) return
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(join(temporary, 'file'), content)
    renameSync(join(temporary, 'file'), file)
  }
  try {
    if (fresh.length > 0) {
      await git(['pack-objects', '-q', join(packs, 'pack')], `${fresh.join('\n')}\n`)
      writeFileSync(packedList, `${fresh.join('\n')}\n`, { flag: 'a' })
    }
    const index = join(temporary, 'index')
    const indexGit = gitIn(tree.root, { ...env, GIT_INDEX_FILE: index })
    await indexGit([...plainIndex, 'update-index', '-z', '--index-info'], staged)
    const skipped = fields(staged).flatMap((entry) => [entry.slice(entry.indexOf('\t') + 1)].filter((path) => sparse.has(path)))
    if (skipped.length > 0) await indexGit([...plainIndex, 'update-index', '-z', '--skip-worktree', '--stdin'], `${skipped.join('\0')}\0`)
    if (existsSync(index)) write('index', readFileSync(index))
    write('HEAD', branch === '' ? `${head}\n` : `ref: ${branch}\n`)
    write('config', config(objectFormat))
    write('packed-refs', tags)
    write('branch', `${head}\n`)
    // Git needs both folders.
    for (const path of ['refs/.keep', 'objects/info/packs']) write(path, '')
    if (existsSync(resolve(tree.root, shallow))) write('shallow', readFileSync(resolve(tree.root, shallow)))
  } finally {
    rmSync(temporary, { recursive: true })
  }
  for (const name of readdirSync(packs)) if (/^pack-\w+\.(pack|idx)$/.test(name)) wanted.add(`objects/pack/${name}`)
  const add = (path: string, source: string): unknown =>
    tree.files.set(`.git/${path}`, { ...localFile(lstatSync(source), Date.now()), source })
  // The branch is a loose ref, which replaces the one that a commit in the box has left.
  for (const path of wanted)
    if (path !== 'branch' || (head !== '' && branch !== '')) add(path === 'branch' ? branch : path, join(out, path))
}
