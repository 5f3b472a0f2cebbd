/** Decides what `--sync` sends and deletes. Paths are relative to the root of the work tree. */

export interface FileFacts {
  size: number
  /** In whole seconds, which is all that tar and `stat` keep. */
  modified: number
  /** Differs after any local change to the content or the mode. */
  version: string
}

/** A path as `stat` shows it on the box. */
export interface BoxFile extends Omit<FileFacts, 'version'> {
  kind: 'directory' | 'link' | 'file'
}

export type SyncPlan = { kind: 'go'; send: string[]; remove: string[]; emptied: string[] } | { kind: 'blocked'; by: string }

/** `a/b/c` gives `a` and `a/b`. */
export const parentsOf = (path: string): string[] => [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index))

/**
 * @param sent the version of each file that earlier syncs sent. No other path is ever deleted.
 * @param onBox those of the local and sent paths, and of their parents, that exist on the box
 */
export const planSync = (
  local: ReadonlyMap<string, FileFacts>,
  sent: ReadonlyMap<string, string>,
  onBox: ReadonlyMap<string, BoxFile>,
): SyncPlan => {
  const obstacle = (path: string): string | undefined => parentsOf(path).find((parent) => onBox.get(parent)?.kind !== 'directory')
  const remove = [...sent.keys()].filter(
    (path) => !local.has(path) && onBox.has(path) && onBox.get(path)?.kind !== 'directory' && obstacle(path) === undefined,
  )
  const removed = new Set(remove)
  const send: string[] = []
  for (const [path, { size, modified, version }] of local) {
    const by = obstacle(path)
    // Writing below a link would write somewhere else.
    if (by !== undefined && onBox.has(by) && !removed.has(by)) return { kind: 'blocked', by }
    const there = by === undefined ? onBox.get(path) : undefined
    // Not every tar restores the time of a link.
    const intact = there?.size === size && (there.modified === modified || there.kind === 'link')
    if (!intact || sent.get(path) !== version) send.push(path)
  }
  const needed = new Set([...local.keys()].flatMap(parentsOf))
  const emptied = [...new Set(remove.flatMap(parentsOf))].filter((folder) => !needed.has(folder))
  return { kind: 'go', send, remove, emptied: emptied.toSorted().toReversed() }
}
