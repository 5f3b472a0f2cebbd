/** Decides which ignored files of a box are a job's results, and which of them are saved already. Times are the box's, in ms. */
import { modifiedMsOf, parentOf, type Signature, sizeOf } from './sync.ts'

/** Tools can rebuild these folders, and do not all mark them with `cacheTag`. */
const cacheNames = new Set([
  'node_modules',
  '.next',
  '.nuxt',
  '.svelte-kit',
  '.turbo',
  '.parcel-cache',
  '__pycache__',
  '.venv',
  'venv',
  '.tox',
  '.nox',
  '.gradle',
])

export const cacheTag = 'CACHEDIR.TAG'

export const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

export const hasCacheName = (folder: string): boolean => cacheNames.has(nameOf(folder))

/**
 * The outermost cache above an ignored path. A cache such as `.pytest_cache` is not ignored itself, but ignores all that it contains.
 * A folder with synced files is no cache.
 */
export const cacheAbove = (path: string, ignored: ReadonlySet<string>, syncedFolders: ReadonlySet<string>): string | undefined => {
  const folder = parentOf(path)
  if (folder === '' || syncedFolders.has(folder)) return undefined
  const isCache = hasCacheName(folder) || ignored.has(`${folder}/${cacheTag}`)
  return cacheAbove(folder, ignored, syncedFolders) ?? (isCache ? folder : undefined)
}

/** Names each kind of cache once, because `__pycache__` is in every package. */
export const cacheLabels = (caches: readonly string[]): string[] =>
  Array.from(Map.groupBy(caches, nameOf), ([name, [only = '', ...others]]) => (others.length === 0 ? only : `**/${name}`)).toSorted()

/** Parses a time of GNU's `stat` in UTC, or of BSD's. NaN if there is none, so that no comparison with it holds. */
export const boxTimeMs = (text = ''): number =>
  /^[\d.]+$/.test(text) ? Math.floor(Number(text) * 1000) : Date.parse(`${text.split(' ').slice(0, 2).join('T')}Z`)

export type Period = [fromMs: number, toMs: number]

export interface JobTimes {
  /** NaN if it is unknown, and then every file may be a result. */
  firstJobMs: number
  /** The installs during which no job ran. */
  installs: readonly Period[]
}

/** Whether an ignored file has changed since the first job began, other than by an install. */
export const mayBeResult = (signature: Signature, changedMs: number, { firstJobMs, installs }: JobTimes): boolean => {
  // Some file systems record only whole seconds.
  const latestMs = changedMs % 1000 === 0 ? changedMs + 999 : changedMs
  if (latestMs < firstJobMs) return false
  const modifiedMs = modifiedMsOf(signature)
  // An install may have changed only the owner or the mode of a job's file.
  const isInstalled = ([fromMs, toMs]: Period): boolean =>
    changedMs >= fromMs && changedMs <= toMs && (modifiedMs >= fromMs || modifiedMs < firstJobMs)
  return !installs.some(isInstalled)
}

/** A file's size and modification time, as exactly as a tar archive has them. */
export type Stamp = string

export const stampOf = (size: number, modifiedMs: number): Stamp => `${size} ${Math.floor(modifiedMs / 1000)}`

/** The files that one download or copy has brought to this computer. Paths are relative to the box's working folder. */
export interface Save {
  stamps: [string, Stamp][]
  /** Just before the files were read. A stopped box has no clock to read. */
  beganMs?: number | undefined
  /** The id of the box's last detached command. */
  commandID: string
  /** The copy's folder in `replaced`, which expires. */
  folder?: string | undefined
}

/** Whether a file that still has the stamp of a save is unchanged. A program can restore a stamp, but not a change time. */
export const isAsSaved = (save: Save, { changedMs, commandID }: { changedMs: number; commandID: string }): boolean =>
  save.beganMs === undefined ? save.commandID === commandID : changedMs < save.beganMs

export const totalBytes = (files: Iterable<[string, Signature]>): number =>
  [...files].reduce((sum, [, signature]) => sum + sizeOf(signature), 0)

export interface Share {
  path: string
  bytes: number
}

/** The size of the files in each of the `tops`, the largest first. A top that is a file counts for its folder, except at the root. */
export const largestShares = (files: ReadonlyMap<string, Signature>, tops: ReadonlySet<string>): Share[] => {
  const topOf = (path: string): string => (tops.has(path) || parentOf(path) === '' ? path : topOf(parentOf(path)))
  const groups = Map.groupBy(files, ([path]) => (tops.has(path) ? parentOf(path) || path : topOf(path)))
  return Array.from(groups, ([path, own]) => ({ path, bytes: totalBytes(own) })).toSorted((a, b) => b.bytes - a.bytes)
}

/** The largest shares, without which the rest fits into `roomBytes`. */
export const sharesOverLimit = (shares: readonly Share[], roomBytes: number): Share[] => {
  let leftBytes = shares.reduce((sum, { bytes }) => sum + bytes, 0)
  const over: Share[] = []
  for (const share of shares) {
    if (leftBytes <= roomBytes) break
    over.push(share)
    leftBytes -= share.bytes
  }
  return over
}
