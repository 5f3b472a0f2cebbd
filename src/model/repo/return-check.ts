/** Decides whether a box's edits may return to the checkout as it is now. */
import { isSameFile } from './compare.ts'
import type { SyncEvent } from './sharing.ts'
import { isCovered, type Sent, type Signature } from './sync.ts'

export interface Head {
  /** The branch's name, or the commit of a detached HEAD. */
  branch: string
  /** Empty before the first commit. */
  commit: string
  /** All local branches, which show whether one was made later. */
  branches: string[]
}

/**
 * - `same`: the synced branch is checked out.
 * - `continued`: HEAD is still the synced commit, or its branch was made from that commit since, or is the synced one renamed.
 */
export type BranchRelation = 'same' | 'continued' | 'other'

/** @param reflog the commits at which the current branch has been, the oldest last */
export const compareBranches = (synced: Head, current: Head, reflog: readonly string[]): BranchRelation => {
  if (current.branch === synced.branch) return 'same'
  if (current.commit === synced.commit) return 'continued'
  if (synced.branches.includes(current.branch)) return 'other'
  const wasRenamed = synced.branches.includes(synced.branch) && !current.branches.includes(synced.branch) && reflog.includes(synced.commit)
  return wasRenamed || reflog.at(-1) === synced.commit ? 'continued' : 'other'
}

export interface TakeOverFacts {
  /** `partial`: one step of a watch, which leaves the box's other edits in place. */
  scope: 'whole' | 'partial'
  relation: BranchRelation
  /** How many commands from before the sync may still write, including that of a watch. */
  runningCommands: number
  isWatched: boolean
}

export interface TakeOver {
  /** `stays`: the edits remain those of the synced branch. `changes`: the files that are there do not belong to the current one. */
  branch: 'stays' | 'continues' | 'changes'
  mixedWith: string | undefined
}

/** Which branch the box's edits belong to after a sync. They are mixed until a sync finds that no earlier command is left. */
export const decideTakeOver = (
  { head, mixedWith }: { head?: Head; mixedWith?: string | undefined },
  { scope, relation, runningCommands, isWatched }: TakeOverFacts,
): TakeOver => {
  // A watch follows the checkout, so its command serves the new branch.
  const hasEarlierCommand = runningCommands > (isWatched ? 1 : 0)
  if (scope === 'partial') return { branch: relation === 'other' ? 'stays' : 'continues', mixedWith }
  if (relation === 'other') return { branch: 'changes', mixedWith: hasEarlierCommand ? head?.branch : undefined }
  if (mixedWith !== undefined && !hasEarlierCommand) return { branch: 'changes', mixedWith: undefined }
  return { branch: 'continues', mixedWith }
}

export interface ForeignFileFacts {
  scope: TakeOverFacts['scope']
  branch: TakeOver['branch']
  /** `running`: a command of another checkout may still write. `earlier`: one has synced, or the recorded list is missing. */
  otherCheckouts: 'none' | 'earlier' | 'running'
  unlisted: Unlisted | undefined
}

/** The folders that could not be listed at a branch switch, and may have files of the earlier branch. */
export interface Unlisted {
  folders: string[]
  problem: string
}

export interface ForeignFiles {
  foreign: [string, Signature][]
  unlisted: Unlisted | undefined
}

/** What becomes of the recorded list of the box's files that belong to another checkout or branch. `complete`: add the unlisted folders. */
export const decideForeignFiles = ({
  scope,
  branch,
  otherCheckouts,
  unlisted,
}: ForeignFileFacts): 'keep' | 'list' | 'complete' | 'unknown' => {
  if (otherCheckouts === 'running') return 'unknown'
  // Only a whole sync has saved the results of an unfinished --sync-back, which would otherwise count as foreign.
  if (otherCheckouts === 'earlier') return scope === 'whole' ? 'list' : 'unknown'
  if (branch === 'changes') return 'list'
  return scope === 'whole' && unlisted !== undefined ? 'complete' : 'keep'
}

const inFolders = (paths: readonly string[], unlisted: Unlisted | undefined): string[] => {
  const folders = new Set(unlisted?.folders)
  return paths.filter((path) => isCovered(path, folders))
}

/** Adds a later listing's files of the unlisted folders. Its other files were made after the switch. */
export const completeForeignFiles = (earlier: ForeignFiles, later: ForeignFiles): ForeignFiles => {
  const folders = new Set(earlier.unlisted?.folders)
  const added = later.foreign.filter(([path]) => isCovered(path, folders))
  const foreign = [...new Map([...added, ...earlier.foreign])]
  const remaining = new Set([...inFolders([...folders], later.unlisted), ...inFolders(later.unlisted?.folders ?? [], earlier.unlisted)])
  const unlisted = later.unlisted && remaining.size > 0 ? { ...later.unlisted, folders: [...remaining] } : undefined
  return { foreign, unlisted }
}

export type Doubt = { kind: 'command'; branch: string } | { kind: 'unlisted'; paths: string[]; problem: string }

/** Why the edits of earlier commands may belong to the branch before a switch. Null if they cannot. */
export const findDoubt = (
  { mixedWith, unlisted, sent }: { mixedWith?: string | undefined; unlisted?: Unlisted | undefined; sent: ReadonlyMap<string, Sent> },
  edited: readonly string[],
): Doubt | null => {
  if (mixedWith !== undefined) return { kind: 'command', branch: mixedWith }
  const paths = inFolders(edited, unlisted).filter((path) => !sent.has(path))
  return unlisted && paths.length > 0 ? { kind: 'unlisted', paths, problem: unlisted.problem } : null
}

/** Edits in the box that one sync replaced. */
export interface Replacement {
  id: string
  paths: string[]
  /** The file in the box that has their content. Deletions have none. */
  archive?: string | undefined
}

const mostReplacements = 20
const mostPaths = 100

/** Every sync reads this list, so it is kept short. */
export const withReplacement = (earlier: readonly Replacement[], latest: Replacement): Replacement[] =>
  [...earlier, { ...latest, paths: latest.paths.slice(0, mostPaths) }].slice(-mostReplacements)

interface Base {
  checkout: string
  history: readonly SyncEvent[]
  sent: ReadonlyMap<string, Sent>
  replacements: readonly Replacement[]
  switches?: number
}

export type BaseState = { kind: 'current' | 'switched' } | { kind: 'replaced'; replacements: Replacement[] }

const hasOtherFiles = (a: Base, b: Base): boolean =>
  [...a.sent].some(([path, { hash }]) => !path.startsWith('.git/') && !isSameFile(hash, b.sent.get(path)?.hash ?? null))

/**
 * Whether a later sync of the same checkout has replaced the files that a caller synced or its edits, or was of another branch.
 * A return also changes the stored record, and so does a sync of `.git` alone; neither counts.
 */
export const checkBase = (own: Base, stored: Base): BaseState => {
  const replacements = stored.replacements.filter(({ id }) => !own.replacements.some((one) => one.id === id))
  const isLaterSync = ({ id, checkout, changedFiles }: SyncEvent): boolean =>
    changedFiles && checkout === own.checkout && !own.history.some((one) => one.id === id)
  const wereFilesSent = stored.history.some(isLaterSync) && (hasOtherFiles(own, stored) || hasOtherFiles(stored, own))
  if (wereFilesSent || replacements.length > 0) return { kind: 'replaced', replacements }
  return { kind: own.switches === stored.switches ? 'current' : 'switched' }
}
