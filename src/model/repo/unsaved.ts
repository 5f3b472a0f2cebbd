/** Results that a run was asked to bring home, and that may exist only in its box. */
import { notesOf } from '../direct/auto-cleanup.ts'
import type { Claim } from '../direct/claim-file.ts'
import { capSeconds, defaultIdleSeconds } from '../lease/clocks.ts'

export interface UnsavedEdits {
  kind: 'edits'
  /** The name of the checkout's folder among the lease's private files. */
  checkout: string
  /** The checkout's root. Version 0.4 did not record it. */
  root?: string
  /** The branch from which the run synced, until a later sync. */
  branch?: string | undefined
  /** `reported`: a later sync has warned of them. `conflict`: a copy of them all is at home, so the next sync ends the entry. */
  state: 'unfinished' | 'reported' | 'conflict'
  /** The sync record of a run of version 0.4, which let a parallel sync advance the checkout's own. */
  base?: unknown
}

export type Unsaved =
  | UnsavedEdits
  /** Paths or patterns, relative to the box's working folder. */
  | { kind: 'download'; paths: string[] }
  /** The command's outcome is unknown, so any file may be a result. */
  | { kind: 'unknown' }

/** `at`: when the run last tried to save it, in ms. */
export type UnsavedResult = Unsaved & { at: number }

const unsavedMs = 7 * 86_400_000

/** Until when cleanup spares the box, in ms. Only a Docker or process box is spared, because a cloud would bill the week. */
export const unsavedUntil = (claim: Claim, results: readonly UnsavedResult[]): number =>
  notesOf(claim).autoCleanup ? Math.max(...results.map(({ at }) => at)) + unsavedMs : -Infinity

/** The idle timeout that lets a `--sync-back` outlast a pause; null to leave it. The cap itself stands for a detached command. */
export const idleSecondsForEdits = (lease: { idleTimeoutSeconds: number; ttlSeconds: number }): number | null =>
  lease.idleTimeoutSeconds === defaultIdleSeconds && lease.ttlSeconds > defaultIdleSeconds
    ? Math.min(lease.ttlSeconds, capSeconds - 1)
    : null

/** What a copy out of the box leaves unsaved; null if nothing. */
export const leftAfterCopy = (result: Unsaved, wasCopied: (path: string) => boolean): Unsaved | null => {
  if (result.kind !== 'download') return wasCopied('.') ? null : result
  const paths = result.paths.filter((path) => !wasCopied(path))
  if (paths.length === result.paths.length) return result
  return paths.length === 0 ? null : { ...result, paths }
}

const nameOf = (result: Unsaved): string => {
  if (result.kind === 'download') return `the download of ${result.paths.join(', ')}`
  if (result.kind === 'unknown') return 'the files of a run that failed'
  return `the edits of a --sync-back${result.root === undefined ? '' : ` in ${result.root}`} that had not finished`
}

export const unsavedText = (results: readonly Unsaved[]): string => [...new Set(results.map(nameOf))].join('; ')
