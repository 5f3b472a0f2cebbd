/** The box's list of a job's files that syncs have replaced, and what a download or a fetch says about them. */
import { someOf } from '../../lib/counted.ts'
import { copyUnsavedAdvice } from '../tree/unsaved-edits.ts'

export interface Overwritten {
  path: string
  /** The box's archive with the earlier file. A restored deletion has none. */
  archive: string | undefined
  /** `later`: it changed after the job's end, as by a formatter or by a worker that left the session. Only `logs --download` counts those. */
  kind: keyof typeof prefixes
}

/** The list has each archive, followed by its files. */
const prefixes = { file: './', later: '+', deletion: '-' }
const kinds = ['file', 'later', 'deletion'] as const

export const formatOverwritten = (archive: string | undefined, paths: Record<Overwritten['kind'], readonly string[]>): string[] => {
  const names = kinds.flatMap((kind) => paths[kind].map((path) => `${prefixes[kind]}${path}\0`))
  return archive === undefined ? names : [`${archive}\0`, ...names]
}

export const parseOverwritten = (names: readonly string[]): Overwritten[] => {
  const files: Overwritten[] = []
  let archive = ''
  for (const name of names) {
    const kind = kinds.find((one) => name.startsWith(prefixes[one]))
    if (kind === undefined) archive = name
    else files.push({ path: name.slice(prefixes[kind].length), archive: kind === 'deletion' ? undefined : archive, kind })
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
  const problem = `a sync replaced ${someOf([...names])}, which changed in the box after ${job} began, so its results may be incomplete`
  if (archives.length === 0) return { why: problem, archives }
  return { why: `${problem}. The box has archives of the earlier files. ${copyUnsavedAdvice(lease, archives)}`, archives }
}
