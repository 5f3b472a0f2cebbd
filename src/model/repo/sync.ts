/** Decides what `--sync` sends and deletes. Paths are relative to the root of the work tree. */

/** A path as `stat` shows it on the box: its mode in hex, its size and its modification time in UTC, separated by spaces. */
export type Signature = string

/** By path: when a file's inode last changed in the box. No program can set that time, and it is only compared for equality. */
export type ChangeTimes = Map<string, string>

/** What the last sync left on the box under one path. An empty field is unknown. */
export interface Sent {
  /** Of the local file. While it is the same, so is the hash. */
  version: string
  /** Of the content and the mode. */
  hash: string
  /** Null if the install deleted the file. */
  signature: Signature | null
  /** The box's change time at which the file had this content. */
  changedAt?: string | undefined
  /** Set if the install changed the file: the hash of the result, which `signature` then describes. */
  installed?: string | undefined
  /** Of the local file. Version 0.2 did not record it. */
  modifiedMs?: number | null | undefined
}

export interface SyncFacts {
  local: ReadonlyMap<string, { size: number; modifiedMs?: number | null }>
  /** The local paths that were never sent, or whose content or mode is not what was sent. */
  changed: ReadonlySet<string>
  /** The other local files whose modification time has changed. */
  touched?: readonly string[]
  /** No other path is ever deleted. */
  sent: ReadonlyMap<string, Sent>
  /** Where the box differs from `sent`, among the local and sent paths and their parents. Null: a sent path is missing. */
  onBox: ReadonlyMap<string, Signature | null>
  /** The box's time to the second, as in a signature. */
  boxTime: string
}

export interface SyncSteps {
  send: string[]
  /** Files that only get a new time. */
  touch: string[]
  /** The regular files of both, from the oldest to the newest. Each group gets a later time than the one before. */
  timeGroups: string[][]
  /** The sent paths that have left the work tree, and those of them to delete. */
  left: string[]
  remove: string[]
  /** What the box has at the paths to send or delete whose folder exists. The sync changes nothing if that is outdated. */
  replaced: Map<string, Signature | null>
  /** Folders to delete if they are empty, the deepest first. */
  emptied: string[]
  /** Synced folders that have become files or links. The files that were made in them on the box are moved aside. */
  displaced: string[]
  /** A file would otherwise keep its size and its second, which is all that some tools compare, such as Python. */
  waitsForNextSecond: boolean
}

/** `blocked`: a command in the box changed the type of this path. */
export type SyncPlan = ({ kind: 'go' } & SyncSteps) | { kind: 'blocked'; by: string; here: 'folder' | 'file' }

/** `a/b/c` gives `a/b`, and `a` gives the empty path. */
export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')))

/** The same as comparing `parentOf`, but much faster. */
export const isChildOf = (path: string, folder: string): boolean => {
  if (folder === '') return !path.includes('/')
  return path[folder.length] === '/' && path.indexOf('/', folder.length + 1) === -1 && path.indexOf(folder) === 0
}

/** All the folders above these paths. */
export const foldersOf = (paths: Iterable<string>): Set<string> => {
  const folders = new Set<string>()
  let last = ''
  for (const path of paths) {
    // Most paths share the folder of the one before.
    if (isChildOf(path, last)) continue
    for (let at = (last = parentOf(path)); at !== '' && !folders.has(at); at = parentOf(at)) folders.add(at)
  }
  return folders
}

export const isFolder = (signature: Signature | null | undefined): boolean => signature?.[0] === '4'

export const isRegular = (signature: Signature | null | undefined): boolean => signature?.[0] === '8'
export const isLink = (signature: Signature | null | undefined): boolean => signature?.[0]?.toLowerCase() === 'a'
export const modeOf = (signature: Signature): number => Number.parseInt(signature, 16) & 0o777
export const sizeOf = (signature: Signature): number => Number(signature.split(' ', 2)[1])
export const modifiedMsOf = (signature: Signature): number => Date.parse(`${signature.split(' ').slice(2, 4).join('T')}Z`)

/** Whether the path is one of these, or below one. `.` covers every path. */
export const isCovered = (path: string, tops: ReadonlySet<string>): boolean =>
  tops.has(path) || (path !== '.' && isCovered(parentOf(path) || '.', tops))

export const noSteps = (): SyncSteps => ({
  send: [],
  touch: [],
  timeGroups: [],
  left: [],
  remove: [],
  replaced: new Map(),
  emptied: [],
  displaced: [],
  waitsForNextSecond: false,
})

const secondOf = (signature: Signature, { length }: string): string => {
  const at = signature.indexOf(' ', 5) + 1
  return signature.slice(at, at + length)
}

/** Each group costs a tick of the box's clock, so only this many of the latest gaps, and of the widest, separate groups. */
const keptGaps = 12
/** In a large set, files that are closer than this were written by one step, such as a checkout. */
const sameStepMs = 100

/** Within a group two files may get the same time, but never the reverse order. */
const groupByTime = (paths: readonly string[], local: SyncFacts['local']): string[][] => {
  const timed = paths.flatMap((path) => {
    const ms = local.get(path)?.modifiedMs
    return ms == null ? [] : [{ path, ms }]
  })
  timed.sort((a, b) => a.ms - b.ms)
  const all = timed.map(({ ms }, at) => ({ at, width: ms - (timed[at - 1]?.ms ?? ms) })).filter(({ width }) => width > 0)
  const gaps = all.length > keptGaps ? all.filter(({ width }) => width >= sameStepMs) : all
  const widest = gaps.toSorted((a, b) => a.width - b.width)
  const starts = new Set([...gaps.slice(-keptGaps), ...widest.slice(-keptGaps)].map(({ at }) => at))
  const groups: string[][] = []
  for (const [at, { path }] of timed.entries()) {
    if (at === 0 || starts.has(at)) groups.push([])
    groups.at(-1)?.push(path)
  }
  return groups
}

export const planSync = ({ local, changed, touched = [], sent, onBox, boxTime }: SyncFacts): SyncPlan => {
  const reachable = new Map([['', true]])
  /** Below a link, a path leads somewhere else. */
  const isReachable = (folder: string): boolean => {
    let known = reachable.get(folder)
    if (known === undefined) reachable.set(folder, (known = isReachable(parentOf(folder)) && isFolder(onBox.get(folder))))
    return known
  }
  const there = (path: string): Signature | undefined =>
    isReachable(parentOf(path)) ? ((onBox.has(path) ? onBox.get(path) : sent.get(path)?.signature) ?? undefined) : undefined

  const added = [...changed].filter((path) => !sent.has(path)).length
  const left = sent.size + added === local.size ? [] : [...sent.keys()].filter((path) => !local.has(path))
  const remove = left.filter((path) => there(path) !== undefined && !isFolder(there(path)))
  const [removed, needed, wereFolders] = [new Set(remove), foldersOf(local.keys()), foldersOf(left)]
  for (const folder of needed)
    if (there(folder) !== undefined && !isFolder(there(folder)) && !removed.has(folder))
      return { kind: 'blocked', by: folder, here: 'folder' }

  const outdated = new Set([...changed, ...onBox.keys()])
  const hasGaps = [...needed].some((folder) => !isReachable(folder))
  // After the box's clock was set back, a file from the future would cause a rebuild every time.
  sent.forEach(({ signature }, path) => {
    if (signature !== null && (secondOf(signature, boxTime) > boxTime || (hasGaps && !there(path)))) outdated.add(path)
  })
  const touch = touched.filter((path) => !outdated.has(path) && there(path) !== undefined)
  const steps: SyncSteps = { ...noSteps(), touch, left, remove }
  for (const path of outdated) {
    const [size, signature] = [local.get(path)?.size, there(path)]
    if (size === undefined) continue
    steps.send.push(path)
    if (!isFolder(signature)) steps.waitsForNextSecond ||= signature?.startsWith(` ${size} ${boxTime}`, 4) === true
    else if (wereFolders.has(path)) steps.displaced.push(path)
    else return { kind: 'blocked', by: path, here: 'file' }
  }
  for (const path of [...steps.send, ...remove])
    if (isReachable(parentOf(path)) && !isFolder(there(path))) steps.replaced.set(path, there(path) ?? null)
  const emptied = [...wereFolders].filter((folder) => !needed.has(folder) && isReachable(folder))
  return { kind: 'go', ...steps, timeGroups: groupByTime([...steps.send, ...touch], local), emptied: emptied.toSorted().toReversed() }
}

/** If a sync replaces one of the install's changes, it restores them all, because the next install may not work on patched files. */
export const installedToRestore = (
  { local, changed, sent, onBox }: Pick<Parameters<typeof planSync>[0], 'local' | 'changed' | 'sent' | 'onBox'>,
  { isInstalled }: { isInstalled: boolean },
): string[] => {
  const installed: string[] = []
  sent.forEach((file, path) => {
    if (file.installed !== undefined) installed.push(path)
  })
  const isReplaced = (path: string): boolean => changed.has(path) || onBox.has(path) || !local.has(path)
  return !isInstalled || installed.some(isReplaced) ? installed : []
}

const currentReadMs = 3000
/** How far a file's time may lag behind the clock. */
const fileTimeLagMs = 1000

/**
 * Whether a sync can use an earlier read of the work tree. After a slow create or a wait it may lack edits, and after another sync from the
 * same checkout it may lack files that the box already has.
 */
export const isReadCurrent = (read: { beganAt: number; endedAt: number }, lastSyncAt: number, now: number): boolean =>
  now - read.endedAt <= currentReadMs && lastSyncAt + fileTimeLagMs < read.beganAt

/** Whether a sync changes a file that the box's install record names. @param recorded the lines of that record */
export const changesInstallFile = (recorded: readonly string[], changed: readonly string[]): boolean => {
  const names = new Set(recorded.map((line) => line.replaceAll(/(?<=^|\/)\.?\//g, '')))
  return names.size > 0 && changed.some((path) => names.has(path))
}
