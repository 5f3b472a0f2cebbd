/** Records which checkout and branch the edits in a box belong to, for `--sync-back`. */
import { decideTakeOver, type Head } from '../../model/repo/return-check.ts'
import { othersSince } from '../../model/repo/sharing.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { relationTo } from './head.ts'
import { listTree } from './read-box.ts'
import type { Pairing, Turn } from './turn.ts'

/**
 * When a checkout or an unrelated branch takes the box over, this notes the files that are there, so that `--sync-back` leaves them.
 * @returns why another checkout's files could not be listed; `--sync-back` is then refused until a later sync lists them
 */
export const takeOver = async ({ session, record, pairing }: Turn, tree: WorkTree, head: Head): Promise<string | null> => {
  const { history, others, own, isWatched } = await session.facts
  const { branch, mixedWith } = decideTakeOver(record, {
    scope: pairing.partial ? 'partial' : 'whole',
    relation: record.head ? await relationTo(tree, record.head, head) : 'same',
    // A watch follows the checkout, so its command serves the new branch.
    runningCommands: Math.max(0, own.length - Number(isWatched)),
  })
  if (branch !== 'stays') record.head = head
  record.mixedWith = mixedWith
  if (others.length === 0 && pairing.isUnused && history.length === 0) {
    record.foreign = []
    return null
  }
  if (others.length > 0 || othersSince(record, history) !== 'nothing') record.foreign = null
  // Only a whole sync has saved the results of an unfinished --sync-back, which would otherwise count as foreign.
  if (others.length > 0 || pairing.partial) return null
  if (record.foreign !== null && branch !== 'changes') return null
  const { files, problem } = await listTree(session, tree, record.sent, 'skip')
  if (problem !== null && record.foreign === null) return problem
  record.foreign = [...files].filter(([path]) => !record.sent.has(path) && !tree.files.has(path))
  return null
}

export const reportBranchSwitch = ({ isSharedByBranches, info }: Pairing, lastBranch: string, { branch }: Head): void => {
  if (isSharedByBranches && lastBranch !== branch)
    info(`this box last served the branch ${lastBranch}, whose data, processes and ignored files are still there`)
}
