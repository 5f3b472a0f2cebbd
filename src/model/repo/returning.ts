/** Decides which of a box's files the command of a `--sync-back` wrote. */
import { foldersOf, isCovered, modifiedMsOf, parentOf, type Signature, sizeOf } from './sync.ts'

/** The box just before the command. */
export interface Baseline {
  /** The unignored files that no sync sent, and those of them that this run's install wrote. */
  earlier: Map<string, Signature>
  installed: Set<string>
  /** The ignored files and folders, whose content was not listed. */
  ignored: ReadonlySet<string>
  /** Why a folder that an earlier command made could not be listed. */
  problem: string | null
  /** By the box's clock, rounded down to the second. */
  startMs: number
}

/**
 * Who wrote a file that no sync sent. `unignored`: the command, at a path that was ignored when it started.
 * @param baseline without one, every file counts as the command's
 */
export const writerOf = (
  path: string,
  signature: Signature,
  baseline: Baseline | undefined,
): 'command' | 'unignored' | 'install' | 'earlier' => {
  if (!baseline) return 'command'
  if (baseline.earlier.get(path) === signature) return baseline.installed.has(path) ? 'install' : 'earlier'
  if (!isCovered(path, baseline.ignored)) return 'command'
  return modifiedMsOf(signature) < baseline.startMs ? 'earlier' : 'unignored'
}

/** Whether an ignored file may be the deleted file of the same name, moved and perhaps edited. */
export const mayBeMoved = (found: Signature, deleted: Signature, baseline: Baseline | undefined): boolean =>
  found === deleted || modifiedMsOf(found) >= (baseline?.startMs ?? modifiedMsOf(deleted))

/** What is known about the unsent files that no command wrote. */
export interface Origins {
  installed: ReadonlyMap<string, Signature>
  /** The size of each file that `cp` put there. */
  copied: ReadonlyMap<string, number>
  /** Older files came with the image. */
  imageUntilMs: number
}

/** Whether an unsent file is still as the install, `cp` or the image left it. */
export const wasPlaced = (path: string, signature: Signature, { installed, copied, imageUntilMs }: Origins): boolean =>
  installed.get(path) === signature || copied.get(path) === sizeOf(signature) || modifiedMsOf(signature) < imageUntilMs

/** The fewest files and folders that have all these paths, and none of the others. */
export const coveringPaths = (paths: readonly string[], others: readonly string[]): string[] => {
  const mixed = foldersOf(others).add('')
  const topOf = (path: string): string => (mixed.has(parentOf(path)) ? path : topOf(parentOf(path)))
  return [...new Set(paths.map(topOf))]
}
