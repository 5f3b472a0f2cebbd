/** The box's list of a job's files that syncs have replaced, and what a download or a fetch says about them. */
import { someOf } from '../transfer/report.ts'
import { copyUnsavedAdvice } from '../tree/unsaved-edits.ts'

export interface Overwritten {
  path: string
  /** The box's archive with the earlier file. A restored deletion has none. */
  archive: string | undefined
}

/** The list has each archive, followed by its files. Versions up to 0.8 take a deletion for an archive without files. */
const prefixes = { file: './', deletion: '-' }

export const formatOverwritten = (archive: string | undefined, files: readonly string[], deleted: readonly string[]): string[] => {
  const archived = files.length === 0 ? [] : [archive, ...files.map((path) => prefixes.file + path)]
  return [...archived, ...deleted.map((path) => prefixes.deletion + path)].map((name) => `${name}\0`)
}

export const parseOverwritten = (names: readonly string[]): Overwritten[] => {
  const files: Overwritten[] = []
  let archive = ''
  for (const name of names) {
    if (name.startsWith(prefixes.file)) files.push({ path: name.slice(prefixes.file.length), archive })
    else if (name.startsWith(prefixes.deletion)) files.push({ path: name.slice(prefixes.deletion.length), archive: undefined })
    else archive = name
  }
  return files
}

/** Why a job's collected results may be incomplete. The caller records the archives as unsaved. */
export interface Incomplete {
  why: string
  archives: string[]
}

/**
 * @param overwritten the listed files among those that the caller collects
 * @param exists whether the box still has an archive, because it keeps only the latest
 * @returns null if the results are complete
 */
export const findIncomplete = (
  lease: string,
  job: string,
  overwritten: readonly Overwritten[],
  exists: (archive: string) => boolean = () => true,
): Incomplete | null => {
  if (overwritten.length === 0) return null
  const names = new Set(overwritten.map(({ path, archive }) => (archive === undefined ? `${path} (deleted)` : path)))
  const archives = [...new Set(overwritten.flatMap(({ archive }) => archive ?? []))].filter(exists)
  const problem = `a sync replaced ${someOf([...names])}, which changed in the box while ${job} ran, so its results may be incomplete`
  if (archives.length === 0) return { why: problem, archives }
  return { why: `${problem}. The box has archives of the earlier files. ${copyUnsavedAdvice(lease, archives)}`, archives }
}
