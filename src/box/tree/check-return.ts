/** Checks a return against the record of its sync: the branch, and the base that was sent. */
import { someOf } from '../../lib/counted.ts'
import { checkBase, findDoubt } from '../../model/repo/return-check.ts'
import type { UnsavedEdits } from '../../model/repo/unsaved.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { readHead, relationTo } from './head.ts'
import type { SyncRecord } from './record.ts'

export interface Conflict {
  paths: string[]
  why: string
  advice: string
  /** No retry can resolve it. */
  isFinal?: boolean
  /** The box's archives that have some of the edits. */
  archives?: string[]
}

export interface ReturnFacts {
  tree: WorkTree
  /** The record as the caller's sync left it, and as it is stored now. A caller without a sync has only the stored one. */
  synced: SyncRecord
  stored: SyncRecord
  /** `run`: the edits are those of the command that has just ended, so any switch is a conflict. */
  edits: 'run' | 'earlier'
  unfinished: readonly UnsavedEdits[]
}

const mergeAdvice = 'Merge those copies by hand'
const serverAdvice = 'If that command is a server, restart it as a job with "watch: true", which avoids this conflict'

const findLeftBranch = async ({ tree, synced, edits, unfinished }: ReturnFacts): Promise<string | undefined> => {
  const { head } = synced
  // Version 0.5 recorded a branch only for an unfinished --sync-back.
  const branch = head?.branch ?? unfinished.findLast((one) => one.branch !== undefined)?.branch
  if (branch === undefined) return undefined
  const current = await readHead(tree)
  if (current.branch === branch) return undefined
  const isContinued = head !== undefined && edits === 'earlier' && (await relationTo(tree, head, current)) === 'continued'
  return isContinued ? undefined : branch
}

/** Call it just before the checkout changes. @param edited the paths that would change */
export const checkReturn = async (facts: ReturnFacts, edited: string[]): Promise<Conflict | null> => {
  const base = checkBase(facts.synced, facts.stored)
  const replacements = base.kind === 'replaced' ? base.replacements : []
  const paths = [...new Set([...edited, ...replacements.flatMap((one) => one.paths)])].toSorted()
  if (paths.length === 0) return null
  if (base.kind === 'replaced')
    return {
      paths,
      why: `a conflict: a later sync of this checkout has replaced the edits to ${someOf(paths)}, or the files that they were based on`,
      advice: 'Merge them by hand, or sync and repeat the command',
      archives: [...new Set(replacements.flatMap(({ archive }) => archive ?? []))],
    }
  const doubt = facts.edits === 'earlier' ? findDoubt(facts.synced, paths) : null
  if (doubt !== null) {
    const why =
      doubt.kind === 'command'
        ? `the edits to ${someOf(paths)} may belong to ${doubt.branch}, which had a running command when another branch was synced`
        : `${someOf(doubt.paths)} may belong to an earlier branch, whose files could not all be listed (${doubt.problem})`
    const advice = doubt.kind === 'command' ? `${mergeAdvice}. ${serverAdvice}` : mergeAdvice
    return { paths, why: `a conflict: ${why}`, advice, isFinal: true }
  }
  const branch = await findLeftBranch(facts)
  if (branch !== undefined)
    return {
      paths,
      why: `a conflict: the edits to ${someOf(paths)} were made on ${branch}, which is no longer checked out`,
      advice: 'Switch back first',
    }
  if (base.kind === 'current') return null
  return {
    paths,
    why: `a conflict: another branch was synced meanwhile, so the edits to ${someOf(paths)} may belong to it`,
    advice: mergeAdvice,
    isFinal: true,
  }
}
