/** Finds commits that were made in a box, and keeps them apart from the checkout's own repository. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { shellWord } from '../../lib/shell-variables.ts'
import { isFolder, isRegular, type Sent } from '../../model/repo/sync.ts'
import { writeWhole } from '../../store/rescued.ts'
import type { Environment } from '../context.ts'
import { gitIn, withoutRepository } from '../transfer/git.ts'
import { listFolders } from './read-box.ts'
import type { SyncSession } from './session.ts'

/** During a rebase, merge or bisect, these files may be all that names a commit or an autostash. */
const operationRefs = /^(MERGE_HEAD|MERGE_AUTOSTASH|BISECT_START|rebase-(merge|apply)(\/(orig-head|autostash))?)$/

/** @param path below `.git` */
const isRefPath = (path: string): boolean =>
  /^(HEAD$|packed-refs$|refs(\/|$)|reftable(\/tables\.list)?$)/.test(path) || operationRefs.test(path)

/** The objects that these ref files name and the repository lacks. A reftable is not parsed, so its name counts as such an object. */
const missingIn = async (repository: string, environment: Environment, refs: string): Promise<string[]> => {
  const ids = [...new Set(refs.match(/^([\da-f]{40,64}|0x[\w-]+\.ref)/gm))]
  if (ids.length === 0) return []
  // A partial clone must not fetch what the box names.
  const git = gitIn(repository, { ...withoutRepository(environment), GIT_ALLOW_PROTOCOL: 'none', GIT_NO_LAZY_FETCH: '1' })
  const answers = await git(['cat-file', '--batch-check=%(objectname)'], `${ids.join('\n')}\n`).catch(() => '')
  const present = new Set(answers.split('\n'))
  return ids.filter((id) => !present.has(id))
}

/** The commits that a `.git` in the box has gained since it was sent, and that the checkout lacks. @throws if its refs cannot be read */
export const commitsInBox = async (
  session: SyncSession,
  { root, environment }: { root: string; environment: Environment },
  gitFolder: string,
  sent: ReadonlyMap<string, Sent>,
): Promise<string[]> => {
  const changed: string[] = []
  for (let next = [gitFolder]; next.length > 0;) {
    const { found, problem } = await listFolders(session, next)
    if (problem !== null) throw new Error(`cannot list ${gitFolder} in the box: ${problem}`)
    const refs = [...found].filter(([path]) => isRefPath(path.slice(gitFolder.length + 1)))
    for (const [path, signature] of refs) if (isRegular(signature) && signature !== sent.get(path)?.signature) changed.push(path)
    next = refs.filter(([, signature]) => isFolder(signature)).map(([path]) => path)
  }
  if (changed.length === 0) return []
  const { output, problem } = await session.query('read', changed)
  if (problem !== null) throw new Error(`cannot read ${gitFolder} in the box: ${problem}`)
  return missingIn(join(root, gitFolder, '..'), environment, output.toString())
}

/** The same for a `.git` that has been downloaded. */
export const commitsInCopy = (copy: string, repository: string, environment: Environment): Promise<string[]> => {
  const names = statSync(copy).isDirectory() ? readdirSync(copy, { recursive: true, encoding: 'utf8' }) : []
  const files = names.filter((name) => isRefPath(name) && statSync(join(copy, name)).isFile())
  return missingIn(repository, environment, files.map((name) => readFileSync(join(copy, name), 'utf8')).join('\n'))
}

/** @param from already quoted */
export const fetchCommand = (from: string): string => `git fetch ${from} '+refs/*:refs/box/*' +HEAD:refs/box/HEAD`

/**
 * Saves a downloaded `.git` as a bare repository. Its hooks and settings are left out, because they could run the box's code here.
 * @returns a warning that says how to fetch the commits
 */
export const saveRepository = (copy: string, folder: string): string => {
  const saved = join(folder, 'box.git')
  const filter = (source: string): boolean => !/^(hooks|config|config\.worktree|commondir)$/i.test(relative(copy, source))
  writeWhole(saved, (to) => cpSync(copy, to, { recursive: true, filter }))
  mkdirSync(join(saved, 'refs'), { recursive: true })
  const config = existsSync(join(copy, 'config')) ? readFileSync(join(copy, 'config'), 'utf8') : ''
  const formats = config.match(/\b(objectformat|refstorage) *= *\w+/gi) ?? []
  writeFileSync(join(saved, 'config'), `[core]\nrepositoryformatversion = 1\nbare = true\n[extensions]\n${formats.join('\n')}\n`)
  return `the box has commits that your repository lacks, so its .git was saved. Fetch them with "${fetchCommand(shellWord(saved))}", then see "git log box/HEAD"`
}
