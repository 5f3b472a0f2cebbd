/** Decides which commits need a flush of their own. The log is sequential, so a flush also covers every earlier commit. */
import type { WriteKind } from '../store.ts'
import type { SqliteConnection } from './connection.ts'

/**
 * `every-commit` is for a coordinator, whose concurrent writes share their flushes. `changed-records` is for direct mode, where a user waits
 * for each flush in turn.
 */
export type FlushPolicy = 'every-commit' | 'changed-records'

export interface FlushRule {
  /** Otherwise the first changed record flushes what the log had before. */
  flushesAtOpen: boolean
  /**
   * Call inside a transaction, after it has advanced the clock and before its writes.
   * @returns a function to call after the writes, which says whether the commit needs a flush
   */
  begin(kinds: readonly WriteKind[]): () => boolean
}

export const createFlushRule = (writer: SqliteConnection, policy: FlushPolicy): FlushRule => {
  if (policy === 'every-commit') return { flushesAtOpen: true, begin: () => () => true }
  const ownChanges = (): unknown => writer.prepare('select total_changes() as count').get()?.['count']
  const othersVersion = (): unknown => writer.prepare('pragma data_version').get()?.['data_version']
  let flushedVersion = othersVersion()
  return {
    flushesAtOpen: false,
    begin(kinds) {
      if (kinds.every((kind) => kind === 'bookkeeping')) return () => false
      const before = ownChanges()
      return () => {
        // A write may change nothing because another process has just made the same change, and has not flushed it yet.
        const version = othersVersion()
        const hasOthersCommits = version !== flushedVersion
        flushedVersion = version
        return hasOthersCommits || ownChanges() !== before
      }
    },
  }
}
