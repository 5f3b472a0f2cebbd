/** Repositories for tests, in folders of their own. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { memoryTree, type FileTree } from '../../src/swarm/file-tree.ts'
import { openRepository } from '../../src/swarm/git/repository.ts'
import { removeFolder } from './remove-folder.ts'

export interface TestRepository {
  folder: string
  git: (...args: string[]) => string
  /** Writes files and commits them; gives the commit. */
  commit: (files: Record<string, string>, links?: Record<string, string>) => string
}

export const scratchFolder = (): { folder: string; remove: () => void } => {
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-git-'))
  return { folder, remove: () => removeFolder(folder) }
}

/** The files of each commit that `commit` made, unless it has symlinks. */
const trees = new Map<string, FileTree>()

const remember = (folder: string, commit: string): void => {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true })
  if (entries.some((one) => one.isSymbolicLink())) return
  const paths = entries.filter((one) => one.isFile()).map((one) => relative(folder, join(one.parentPath, one.name)))
  const tracked = paths.filter((path) => !path.startsWith('.git/'))
  trees.set(commit, memoryTree(folder, new Map(tracked.map((path) => [path, readFileSync(join(folder, path))]))))
}

const branchOf = (folder: string, branch: string): string => {
  const file = join(folder, '.git/refs/heads', branch)
  return existsSync(file) ? readFileSync(file, 'utf8').trim() : ''
}

/** Serves a branch of a test repository without starting git. Anything else, such as a tag or a missing repository, goes to git. */
export const openTestRepository: typeof openRepository = (options) => {
  const real = openRepository(options)
  return {
    async fetch(revision, signal) {
      const commit = branchOf(options.url, revision)
      const tree = trees.get(commit)
      return tree === undefined ? real.fetch(revision, signal) : { ok: true, commit, tree, fetched: false }
    },
  }
}

export const makeRepository = (folder: string): TestRepository => {
  mkdirSync(folder, { recursive: true })
  const git = (...args: string[]): string => {
    const who = { GIT_AUTHOR_NAME: 't', GIT_AUTHOR_EMAIL: 't@example.org', GIT_COMMITTER_NAME: 't', GIT_COMMITTER_EMAIL: 't@example.org' }
    const environment = { ...process.env, ...who, GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_NOSYSTEM: '1' }
    return execFileSync('git', ['-c', 'protocol.file.allow=always', '-c', 'maintenance.auto=false', ...args], {
      cwd: folder,
      env: environment,
      encoding: 'utf8',
      stdio: 'pipe',
    }).trim()
  }
  git('init', '--quiet', '--initial-branch=main')
  return {
    folder,
    git,
    commit: (files, links = {}) => {
      for (const [path, text] of Object.entries(files)) {
        mkdirSync(dirname(join(folder, path)), { recursive: true })
        writeFileSync(join(folder, path), text)
      }
      for (const [path, target] of Object.entries(links)) symlinkSync(target, join(folder, path))
      git('add', '-A')
      git('commit', '--quiet', '--allow-empty', '-m', 'x')
      const branch = readFileSync(join(folder, '.git/HEAD'), 'utf8').trim().replace('ref: refs/heads/', '')
      const commit = branchOf(folder, branch) || git('rev-parse', 'HEAD')
      remember(folder, commit)
      return commit
    },
  }
}
