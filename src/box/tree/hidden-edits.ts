/** Finds edits that kept a file's size, mode and time. Files of one sync share a time, so `mv a b` can be such an edit. */
import { isSameFile } from '../../model/repo/compare.ts'
import type { Sent, Signature } from '../../model/repo/sync.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { parseStat, stateFolder } from './box-list.ts'
import { readFiles } from './read-box.ts'
import type { SyncSession } from './session.ts'

/** The box writes it after each change of its list. */
const marker = `${stateFolder}/applied`

const hasMarker = async (session: SyncSession): Promise<boolean> => {
  const found = new Map<string, Signature | null>()
  await session.list([marker], new Map(), found)
  return found.has(marker)
}

/** Reads only the files whose inode may have changed since. @param looksUnchanged whether the box's file has the signature in `sent` */
export const findHiddenEdits = async (
  session: SyncSession,
  sent: ReadonlyMap<string, Sent>,
  looksUnchanged: (path: string) => boolean,
): Promise<Map<string, Signature>> => {
  const paths = [...sent.keys()].filter((path) => !isInGitFolder(path) && sent.get(path)?.signature && looksUnchanged(path))
  if (paths.length === 0) return new Map()
  const times = parseStat((await session.query('ctimes', [marker, ...paths])).output.toString())
  // Version 0.4 wrote no marker.
  if (!times.has(marker) && !(await hasMarker(session))) return new Map()
  const appliedAt = times.get(marker) ?? ''
  const suspects = paths
    .filter((path) => !times.has(path) || (times.get(path) ?? '') > appliedAt)
    .map((path): [string, Signature] => [path, sent.get(path)?.signature ?? ''])
  const { hashes } = await readFiles(session, suspects)
  return new Map(suspects.filter(([path]) => !isSameFile(hashes.get(path) ?? '', sent.get(path)?.installed ?? sent.get(path)?.hash ?? '')))
}
