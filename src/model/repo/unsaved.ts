/** Results that a run was asked to bring home, and that may exist only in its box. */
import { capSeconds, defaultIdleSeconds } from '../lease/clocks.ts'
import type { BranchRelation } from './return-check.ts'
import type { Signature } from './sync.ts'

/** The box's working folder, as a path. */
export const wholeTree = '.'

/** The patterns of `--exclude`, and the path and content of each `.gitignore`. */
export interface IgnoreRules {
  excludes: readonly string[]
  files: [string, string][]
}

export interface UnsavedEdits {
  kind: 'edits'
  /** The name of the checkout's folder among the lease's private files. */
  checkout: string
  /** The checkout's root. Version 0.4 did not record it. */
  root?: string
  /** Only version 0.5 wrote this. The sync's record has the branch now. */
  branch?: string | undefined
  /** `reported`: a later sync could not copy them all. `conflict`: a copy of them all is at home, so the next sync ends the entry. */
  state: 'unfinished' | 'reported' | 'conflict'
  /** With `reported`: the paths in the box of which there is no copy. Default: the whole tree. */
  paths?: string[] | undefined
  /** The unsent files that the box had before the command, and why a folder of them could not be listed. */
  before?: { files: [string, Signature][]; problem: string | null } | undefined
  /** The rules that decided which new files are results. Versions up to 0.5 did not record them. */
  rules?: IgnoreRules | undefined
  /** The sync record of a run of version 0.4, which let a parallel sync advance the checkout's own. */
  base?: unknown
}

/** The run whose command produces a download. Versions up to 0.6 did not record it. */
export interface DownloadingRun {
  checkout: string
  /** Its job or program. */
  name: string
  /** After a sync: the id of its client, and the file in the box that its command writes as it begins. */
  client?: string | undefined
  processFile?: string | undefined
  /** It only waits for a detached command, and writes nothing itself. */
  isFollower?: true
  /** It has a watch, so only the download's paths are its results. */
  watches?: boolean
}

export type Unsaved =
  | UnsavedEdits
  /** Paths or patterns, relative to the box's working folder. `absent`: those of them that the box did not have. */
  | { kind: 'download'; paths: string[]; absent?: string[]; run?: DownloadingRun | undefined }
  /** The command's outcome is unknown, so any file may be a result. */
  | { kind: 'unknown' }

/** `at`: when the run last tried to save it, in ms. */
export type UnsavedResult = Unsaved & { at: number }

/** The idle timeout that lets unsaved results outlast a pause; null to leave it. The cap itself stands for a detached command. */
export const idleSecondsForResults = (lease: { idleTimeoutSeconds: number; ttlSeconds: number }): number | null =>
  lease.idleTimeoutSeconds === defaultIdleSeconds && lease.ttlSeconds > defaultIdleSeconds
    ? Math.min(lease.ttlSeconds, capSeconds - 1)
    : null

export const unsavedPaths = (result: Unsaved): string[] => (result.kind === 'unknown' ? undefined : result.paths) ?? [wholeTree]

/** The paths of a download that the box may have. */
export const pathsToDownload = (result: Unsaved): string[] =>
  result.kind === 'download' ? result.paths.filter((path) => !result.absent?.includes(path)) : []

/** Whether the user is expected to fetch this result of an ended run. In CI, no one comes back for a download. */
export const awaitsFetch = (result: Unsaved, { isCi }: { isCi: boolean }): boolean =>
  result.kind === 'edits' || (!isCi && pathsToDownload(result).length > 0)

/** Whether a command's run left the entry, and not a fetch, and no sync has followed. */
export const isOfUnfinishedRun = ({ state, before, branch, base }: UnsavedEdits): boolean =>
  state === 'unfinished' && (before ?? branch ?? base) !== undefined

/** What a copy out of the box leaves unsaved; null if nothing. */
export const leftAfterCopy = (result: Unsaved, wasCopied: (path: string) => boolean): Unsaved | null => {
  const before = unsavedPaths(result)
  const paths = before.filter((path) => !wasCopied(path))
  if (paths.length === 0) return null
  return paths.length === before.length || result.kind === 'unknown' ? result : { ...result, paths }
}

/** What a fetch leaves unsaved; null if nothing. It brings the whole tree, but no archive of replaced edits. */
export const afterFetch = (
  edits: UnsavedEdits,
  state: 'saved' | 'conflict' | 'unfinished',
  isHome: (path: string) => boolean,
): Unsaved | null => {
  if (state === 'saved') return leftAfterCopy(edits, (path) => path === wholeTree || isHome(path))
  return edits.state === 'reported' ? edits : { ...edits, state }
}

/** What a sync leaves unsaved; null if nothing. @param paths those of which it has saved no copy */
export const afterSync = (edits: UnsavedEdits, paths: string[]): UnsavedEdits | null =>
  edits.state === 'conflict' || paths.length === 0 ? null : { ...edits, state: 'reported', paths, base: undefined, branch: undefined }

export interface IgnoringFacts {
  checkout: string
  /** Of the current branch to that of the last sync. */
  relation: BranchRelation
  /** How often the box has gone to another branch. */
  switches: number
}

/** Ignoring a file is how a user drops a result, such as one that is too large to return. Another checkout's or branch's rules drop none. */
export const isIgnoringDeliberate = (unfinished: readonly UnsavedEdits[], { checkout, relation, switches }: IgnoringFacts): boolean => {
  if (relation === 'other') return false
  // An entry that has outlasted a sync may be that of any branch which the box has served.
  return unfinished.every((edits) => edits.checkout === checkout && (switches === 0 || edits.state !== 'reported'))
}

/** The last sync's patterns, without those that would hide results of an earlier command. */
export const excludesForFetch = (synced: readonly string[], unfinished: readonly UnsavedEdits[]): string[] =>
  synced.filter((pattern) => pattern.startsWith('!') || unfinished.every(({ rules }) => rules?.excludes.includes(pattern) ?? true))

/** Those of the box's unsent files that may be unsaved results of these commands. */
export const mayHaveCreated = (unfinished: readonly UnsavedEdits[], files: ReadonlyMap<string, Signature>): Map<string, Signature> => {
  const created = unfinished.flatMap((edits) => {
    const paths = new Set(unsavedPaths(edits))
    const earlier = new Map(edits.before?.files)
    return [...files].filter(([path, signature]) => paths.has(path) || (paths.has(wholeTree) && earlier.get(path) !== signature))
  })
  return new Map(created)
}

const nameOf = (result: Unsaved): string => {
  if (result.kind === 'download') return `the download of ${result.paths.join(', ')}`
  if (result.kind === 'unknown') return 'the files of a run that failed'
  const ending = result.state === 'conflict' ? 'ended in a conflict' : 'had not finished'
  return `the edits of a --sync-back${result.root === undefined ? '' : ` in ${result.root}`} that ${ending}`
}

export const unsavedText = (results: readonly Unsaved[]): string => [...new Set(results.map(nameOf))].join('; ')
