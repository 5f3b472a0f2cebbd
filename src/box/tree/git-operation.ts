/** Clears an unfinished rebase, merge, cherry-pick, revert, bisect or am in the box, whose HEAD and index `--sync-git` replaces. */
import { readFileSync } from 'node:fs'
import { foldersOf, isFolder, type Signature, type SyncSteps } from '../../model/repo/sync.ts'
import { gitIn } from '../transfer/git.ts'
import { sourceOf } from '../transfer/work-tree.ts'
import { listFolders } from './read-box.ts'
import type { SyncSession } from './session.ts'
import type { Survey } from './survey.ts'

const stateFiles = /^\.git\/((MERGE|BISECT)_[A-Z_]+|(REBASE|CHERRY_PICK|REVERT)_HEAD|SQUASH_MSG)$/
const stateFolders = /^\.git\/(rebase-merge|rebase-apply|sequencer|refs\/bisect|refs\/rewritten)(\/|$)/

const isState = (path: string): boolean => stateFiles.test(path) || stateFolders.test(path)

const listState = async (session: SyncSession): Promise<[string, Signature][]> => {
  const state: [string, Signature][] = []
  for (let next = ['.git', '.git/refs']; next.length > 0;) {
    const { found, problem } = await listFolders(session, next)
    if (problem !== null) throw new Error(`cannot list .git in the box: ${problem}`)
    const entries = [...found].filter(([path]) => isState(path))
    state.push(...entries)
    next = entries.filter(([, signature]) => isFolder(signature)).map(([path]) => path)
  }
  return state
}

const isBranchRef = (path: string): boolean => /^\.git\/refs\/(heads|remotes)\//.test(path) && !path.endsWith('/HEAD')

/** The default branch's files that the operation checked out and the work tree lacks. Left untracked, they would block the next one. */
const listCheckedOut = async (session: SyncSession, { tree }: Survey, { left }: SyncSteps): Promise<[string, Signature][]> => {
  const git = gitIn(tree.root, tree.environment)
  const commits = new Set([...tree.files.keys()].filter(isBranchRef).map((path) => readFileSync(sourceOf(tree, path), 'utf8').trim()))
  const listings = await Promise.all([...commits].map((commit) => git(['ls-tree', '-r', '-z', '--name-only', '--full-tree', commit])))
  // The index also has the excluded files, which `cp` may have put into the box.
  const known = new Set([...(await git(['ls-files', '-z'])).split('\0'), ...tree.files.keys(), ...left, ''])
  const paths = [...new Set(listings.join('').split('\0'))].filter((path) => !known.has(path))
  const wanted = new Set(paths)
  // A listing does not follow a link in a folder's place.
  const { found } = await listFolders(session, ['', ...foldersOf(paths)])
  return [...found].filter(([path, signature]) => wanted.has(path) && !isFolder(signature))
}

/**
 * Adds the deletion of the operation's state and files to `steps`, unless a command is running, which may be in the middle of that operation.
 * As for any change to `.git`, the sync first archives the commits that were made in the box, and so it does those files.
 */
export const clearGitOperation = async (session: SyncSession, found: Survey, steps: SyncSteps): Promise<void> => {
  const { tree, onBox } = found
  const { own, others } = await session.facts
  if (!tree.files.has('.git/HEAD') || !isFolder(onBox.get('.git')) || own.length + others.length > 0) return
  const state = await listState(session)
  const hasMoved = state.length > 0 || steps.send.some((path) => (path === '.git/HEAD' || isBranchRef(path)) && onBox.get(path))
  const checkedOut = hasMoved ? await listCheckedOut(session, found, steps) : []
  // Reversed, each folder comes after its content.
  for (const [path, signature] of [...state.toReversed(), ...checkedOut]) {
    steps.left.push(path)
    if (isFolder(signature)) steps.emptied.push(path)
    else {
      steps.remove.push(path)
      steps.replaced.set(path, signature)
    }
  }
}

export const gitOperationNotes = ({ remove }: SyncSteps): string[] =>
  remove.some(isState) ? ['cleared the state of an earlier git operation in the box, such as a failed rebase or merge'] : []
