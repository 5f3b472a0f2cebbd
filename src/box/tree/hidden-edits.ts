/** Finds edits that kept a file's size, mode and time. Files of one sync share a time, so `mv a b` can be such an edit. */
import { isSameFile } from '../../model/repo/compare.ts'
import type { ChangeTimes, Sent, Signature } from '../../model/repo/sync.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { readLatest } from './read-box.ts'
import type { SyncSession } from './session.ts'

/** Empty if it is unknown. */
const expectedHash = (file: Sent | undefined): string => file?.installed ?? file?.hash ?? ''

/**
 * Compares the content of each file with a new change time. An unreadable file counts as edited.
 * @returns also the unedited paths, whose rows in `sent` get their new change time
 */
export const findHiddenEdits = async (
  session: SyncSession,
  sent: ReadonlyMap<string, Sent>,
  changeTimes: ChangeTimes,
): Promise<{ edited: Map<string, Signature>; unedited: string[] }> => {
  const paths = [...changeTimes.keys()].filter((path) => !isInGitFolder(path) && expectedHash(sent.get(path)) !== '')
  const suspects = new Map(paths.map((path) => [path, sent.get(path)?.signature ?? '']))
  const { hashes } = await readLatest(session, suspects, () => {})
  const edited = new Map([...suspects].filter(([path]) => !isSameFile(hashes.get(path) ?? '', expectedHash(sent.get(path)))))
  const unedited = paths.filter((path) => !edited.has(path))
  for (const path of unedited) Object.assign(sent.get(path) ?? {}, { changedAt: changeTimes.get(path) })
  return { edited, unedited }
}
