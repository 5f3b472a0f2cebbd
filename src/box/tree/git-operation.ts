/** Clears an unfinished rebase, merge, cherry-pick, revert, bisect or am in the box, whose HEAD and index `--sync-git` replaces. */
import { isFolder, type Signature, type SyncSteps } from '../../model/repo/sync.ts'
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

/**
 * Adds the deletion of the operation's state to `steps`, unless a command is running, which may be in the middle of that operation.
 * As for any change to `.git`, the sync first archives the commits that were made in the box.
 */
export const clearGitOperation = async (session: SyncSession, { tree, onBox }: Survey, steps: SyncSteps): Promise<void> => {
  const { own, others } = await session.facts
  if (!tree.files.has('.git/HEAD') || !isFolder(onBox.get('.git')) || own.length + others.length > 0) return
  // Reversed, each folder comes after its content.
  for (const [path, signature] of (await listState(session)).toReversed()) {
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
