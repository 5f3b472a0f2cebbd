/** Records which checkout and branch the edits in a box belong to, for `--sync-back`. */
import { completeForeignFiles, decideForeignFiles, decideTakeOver, type ForeignFiles, type Head } from '../../model/repo/return-check.ts'
import { othersSince } from '../../model/repo/sharing.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { relationTo } from './head.ts'
import { findUnlistable, listTree } from './read-box.ts'
import type { Pairing, Turn } from './turn.ts'

/**
 * When a checkout or an unrelated branch takes the box over, this notes the files that are there, so that `--sync-back` leaves them.
 * @returns why another checkout's files could not be listed; `--sync-back` is then refused until a later sync lists them
 */
export const takeOver = async ({ session, record, pairing }: Turn, tree: WorkTree, head: Head): Promise<string | null> => {
  const { history, others, own, isWatched, job } = await session.facts
  const scope = pairing.partial ? 'partial' : 'whole'
  const relation = record.head ? await relationTo(tree, record.head, head) : 'same'
  // Like a watch, a declared server serves the new branch.
  const writers = own.filter((kind) => kind !== 'detached' || job?.purpose?.role !== 'server')
  // The box does not list a run that did not sync, but a spared file shows that one is running.
  const runningCommands = writers.length + Math.min(record.spared.length, 1)
  const { branch, mixedWith } = decideTakeOver(record, { scope, relation, runningCommands, isWatched })
  if (branch !== 'stays') record.head = head
  if (branch === 'changes') record.switches = (record.switches ?? 0) + 1
  record.mixedWith = mixedWith
  if (others.length === 0 && pairing.isUnused && history.length === 0) {
    record.foreign = []
    record.unlisted = undefined
    return null
  }
  const wasShared = record.foreign === null || othersSince(record, history) !== 'nothing'
  const whenIdle = wasShared ? 'earlier' : 'none'
  const earlier: ForeignFiles = { foreign: record.foreign ?? [], unlisted: record.unlisted }
  const action = decideForeignFiles({ scope, branch, otherCheckouts: others.length > 0 ? 'running' : whenIdle, unlisted: earlier.unlisted })
  if (action === 'keep') return null
  record.foreign = null
  if (action === 'unknown') return null
  const { files, problem, incomplete } = await listTree(session, tree, record.sent, { editedIgnoreFiles: 'skip' })
  if (problem !== null && wasShared) return problem
  const sharedEdits = new Set(wasShared ? record.spared : [])
  const listed: ForeignFiles = {
    foreign: [...files].filter(([path]) => sharedEdits.has(path) || (!record.sent.has(path) && !tree.files.has(path))),
    unlisted: problem !== null && incomplete.length > 0 ? { folders: await findUnlistable(session, incomplete), problem } : undefined,
  }
  Object.assign(record, action === 'complete' ? completeForeignFiles(earlier, listed) : listed)
  return null
}

export const reportBranchSwitch = ({ isSharedByBranches, info }: Pairing, lastBranch: string, { branch }: Head): void => {
  if (isSharedByBranches && lastBranch !== branch)
    info(`this box last served the branch ${lastBranch}, whose data, processes and ignored files are still there`)
}
