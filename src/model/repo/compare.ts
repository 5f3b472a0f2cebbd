/** Decides which side has changed a file. Syncs, `--sync-back` and downloads all use this comparison. */

/** `MODE:DIGEST` or `link:DIGEST`. Null: the file does not exist. Empty: unknown, which equals nothing. */
export type Hash = string | null

/**
 * - `equal`: the box and the checkout have the same file.
 * - `local`: only the checkout's file has changed since it was sent.
 * - `box`: only the box's file has changed.
 */
export type Changed = 'equal' | 'local' | 'box' | 'both'

/** Of the mode, only the owner's executable bit counts, as in git. */
const normalized = (hash: Hash): Hash =>
  hash?.replace(/^(?:lfs:)?([0-7]+):/, (_all, mode: string) => (Number.parseInt(mode, 8) & 0o100 ? 'x:' : '-:')) ?? null

export const isSameFile = (a: Hash, b: Hash): boolean => a !== '' && normalized(a) === normalized(b)

export const compareFile = ({ sent, box, local }: { sent: Hash; box: Hash; local: Hash }): Changed => {
  if (isSameFile(box, local)) return 'equal'
  if (isSameFile(box, sent)) return 'local'
  return isSameFile(local, sent) ? 'box' : 'both'
}

export const isRegularOrAbsent = (hash: Hash): boolean => hash === null || (hash !== '' && !hash.startsWith('link:'))

export type ReturnAction = 'nothing' | 'write' | 'delete' | 'conflict'

/** What `--sync-back` does with a path. It writes only regular files, and never in place of a link. */
export const decideReturn = (hashes: { sent: Hash; box: Hash; local: Hash }): ReturnAction => {
  const changed = compareFile(hashes)
  if (changed === 'equal' || changed === 'local') return 'nothing'
  if (changed === 'both') return 'conflict'
  if (hashes.box === null) return 'delete'
  return isRegularOrAbsent(hashes.box) && isRegularOrAbsent(hashes.local) ? 'write' : 'conflict'
}
