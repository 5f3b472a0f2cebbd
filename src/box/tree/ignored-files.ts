/** Finds the ignored and excluded files that a box's jobs may have written. */
import { shellScript } from '../../lib/shell-script.ts'
import { boxTimeMs, cacheTag, hasCacheName, mayBeResult, nameOf } from '../../model/repo/job-files.ts'
import { isFolder, isLink, isRegular, parentOf, type Signature } from '../../model/repo/sync.ts'
import { runScript } from '../script.ts'
import { isMovedPath, isOwnPath } from './box-list.ts'
import { listFolders, readChangeTimes } from './read-box.ts'
import { nameList } from './session.ts'
import type { Turn } from './turn.ts'

export interface IgnoredFiles {
  files: Map<string, Signature>
  /** The folders that were not entered: caches, and those that only another user can read. */
  caches: string[]
  unreadable: string[]
  /** Why the listing is incomplete. */
  problem: string | null
}

/** The file was written once, and a later rename has changed only its change time. */
const firstJobScript = `${shellScript('../detached/locate.sh', import.meta.url)}
_lh_find_first_job || exit 0
TZ=UTC0 stat -c %y "$_lh_began" 2> /dev/null || stat -f %Fm "$_lh_began"`

const foreignScript = `xargs -0 sh -c 'for folder; do
  [ ! -d "$folder" ] || [ -O "$folder" ] || { [ -r "$folder" ] && [ -x "$folder" ]; } || printf "%s\\0" "\${folder#./}"
done' sh`

const listReadable = async (
  { shell, session }: Turn,
  folders: readonly string[],
): Promise<{ found: Map<string, Signature>; unreadable: string[]; problem: string | null }> => {
  const listing = await listFolders(session, folders, 1)
  if (listing.problem === null) return { ...listing, unreadable: [] }
  const foreign = await runScript(shell, foreignScript, [], { input: nameList(folders) })
  const unreadable = new Set(foreign.split('\0').slice(0, -1))
  const readable = folders.filter((folder) => !unreadable.has(folder))
  const rest = readable.length === 0 ? { found: new Map<string, Signature>(), problem: null } : await listFolders(session, readable)
  return { ...rest, unreadable: [...unreadable] }
}

/** A folder of moved files has the user's files, except for the `.gitignore` that hides it. */
const isUsersPath = (path: string): boolean => (isMovedPath(path) ? !/^[^/]+\/\.gitignore$/.test(path) : !isOwnPath(path))

const listBelow = async (turn: Turn, tops: ReadonlyMap<string, Signature>): Promise<IgnoredFiles> => {
  const result: IgnoredFiles = { files: new Map(), caches: [], unreadable: [], problem: null }
  let level = [...tops]
  for (;;) {
    const folders: string[] = []
    for (const [path, signature] of level.filter(([one]) => isUsersPath(one))) {
      if (isRegular(signature) || isLink(signature)) result.files.set(path, signature)
      else if (isFolder(signature) && hasCacheName(path)) result.caches.push(path)
      else if (isFolder(signature)) folders.push(path)
    }
    if (folders.length === 0) return result
    const { found, unreadable, problem } = await listReadable(turn, folders)
    const tags = [...found.keys()].filter((path) => nameOf(path) === cacheTag && path !== cacheTag)
    const tagged = new Set(tags.map(parentOf))
    result.caches = result.caches.concat([...tagged])
    result.unreadable = result.unreadable.concat(unreadable)
    result.problem ??= problem
    level = [...found].filter(([path]) => !tagged.has(parentOf(path)))
  }
}

/** @param tops the files and folders to search */
export const findIgnoredResults = async (turn: Turn, tops: ReadonlyMap<string, Signature>): Promise<IgnoredFiles> => {
  const { shell, session, record, pairing } = turn
  const listed = await listBelow(turn, tops)
  if (listed.files.size === 0) return listed
  const firstJob = await runScript(shell, firstJobScript, [...pairing.places])
  const times = { firstJobMs: boxTimeMs(firstJob.trim()), installs: record.installs ?? [] }
  const changeTimes = await readChangeTimes(session, [...listed.files.keys()])
  const results = [...listed.files].filter(([path, signature]) => mayBeResult(signature, boxTimeMs(changeTimes.get(path)), times))
  return { ...listed, files: new Map(results) }
}
