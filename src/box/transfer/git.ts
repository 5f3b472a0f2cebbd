/** Runs git for `--sync`. */
import { execFile } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { invalidSync } from '../errors.ts'
import type { Environment } from '../context.ts'

/** The GitHub Action sets this to the job's workspace. In a job container that belongs to another user, which git would refuse. */
export const workspaceVariable = '_lh_workspace'

export type Git = (words: string[], input?: string) => Promise<string>

/** Which results count as a success: status 0, status 0 with nothing on stderr, or also status 1, for "no match". */
export type GitSuccess = 'zero' | 'silent' | 'zero-or-one'

/** Every version of git trusts a repository that is named explicitly. */
const trusting = (folder: string, workspace: string | undefined): string[] => {
  for (let at = folder; workspace && `${at}/`.startsWith(`${workspace}/`); at = dirname(at))
    if (existsSync(join(at, '.git'))) return [`--git-dir=${join(at, '.git')}`, `--work-tree=${at}`]
  return []
}

const failure = (folder: string, stderr: string): Error => {
  const why = stderr
    .replaceAll(/^fatal: /gm, '')
    .trim()
    .replaceAll(/\s*\n\s*/g, ' ')
  return invalidSync(
    /not a git repository/.test(why)
      ? `needs a git work tree, and ${folder} is not in one. Change to a repository, or run "git init"`
      : `needs a git work tree, and git failed in ${folder}: ${why}`,
  )
}

/** For another repository than the caller's: in a git hook, these variables name the hook's. */
export const withoutRepository = (environment: Environment): Environment => {
  const { GIT_DIR: _folder, GIT_WORK_TREE: _tree, GIT_INDEX_FILE: _index, ...rest } = environment
  return rest
}

/** The result throws BoxError invalid_input with git's own message. */
export const gitIn =
  (folder: string, environment: Environment, success: GitSuccess = 'zero'): Git =>
  (words, input) =>
    new Promise((resolve, reject) => {
      const options = { cwd: folder, env: { ...environment, LC_ALL: 'C' }, maxBuffer: Infinity }
      // An unpacked archive brings its own .git/config, in which this key names a program.
      const safely = ['-c', 'core.fsmonitor=false', ...trusting(folder, environment[workspaceVariable])]
      execFile('git', [...safely, ...words], options, (error, stdout, stderr) => {
        if (success === 'silent' && stderr !== '') reject(failure(folder, stderr))
        else if (error === null || (error.code === 1 && success === 'zero-or-one')) resolve(stdout)
        else reject(error.code === 'ENOENT' ? invalidSync('needs git, which was not found; install it') : failure(folder, stderr))
      })
        .stdin?.on('error', () => {})
        .end(input)
    })

interface Checkout {
  folder: string
  environment: Environment
}

/** The branch of a rebase that has stopped, which detaches HEAD. Empty if there is none. */
export const rebasedBranch = async ({ folder, environment }: Checkout): Promise<string> => {
  const gitFolder = (await gitIn(folder, environment)(['rev-parse', '--absolute-git-dir'])).trimEnd()
  const file = ['rebase-merge', 'rebase-apply'].map((state) => join(gitFolder, state, 'head-name')).find((one) => existsSync(one))
  return (file && /^refs\/heads\/(.+)/.exec(readFileSync(file, 'utf8'))?.[1]) ?? ''
}

/** With its line break. Empty on a detached HEAD, except during a rebase. */
export const currentBranch = async (checkout: Checkout): Promise<string> => {
  const current = await gitIn(checkout.folder, checkout.environment)(['branch', '--show-current'])
  if (current !== '') return current
  const rebased = await rebasedBranch(checkout)
  return rebased && `${rebased}\n`
}
