/**
 * Before SQLite 3.51.3, a checkpoint can corrupt the database if another process resets the write-ahead log at that moment, and direct mode
 * has several writing processes. On those versions automatic checkpoints are off, and the log is checkpointed under the write lock.
 */
import { statSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { rollBackIfOpen } from '../../lib/sqlite.ts'

/** At SQLite's default of 4 MB, many concurrent removals write the same index pages over and over. */
const logPages = 8192
const logBytes = logPages * 4096

export const hasResetBug = (version: string): boolean => version.split('.').reduce((sum, part) => sum * 1000 + Number(part), 0) < 3_051_003

/** On macOS, a plain fsync leaves the data in the drive's cache, and the log is discarded after a checkpoint. No effect elsewhere. */
export const flushCheckpointsFully = (handle: DatabaseSync): void => handle.exec('pragma checkpoint_fullfsync = on')

/** @returns a function to call after each commit */
export const setUpCheckpoints = (writer: DatabaseSync, path: string, version: string): (() => void) => {
  if (!hasResetBug(version)) {
    writer.exec(`pragma wal_autocheckpoint = ${logPages}`)
    return () => {}
  }
  // The limit shrinks the file when the log restarts, so a larger file means that a checkpoint is due.
  writer.exec(`pragma wal_autocheckpoint = 0; pragma journal_size_limit = ${logBytes}`)
  return () => {
    let other: DatabaseSync | undefined
    try {
      if (statSync(`${path}-wal`).size <= logBytes) return
      // A connection cannot checkpoint inside its own transaction.
      other = new DatabaseSync(path)
      flushCheckpointsFully(other)
      writer.exec('begin immediate')
      other.exec('pragma wal_checkpoint(passive)')
    } catch {
      // As with automatic checkpoints, the commit is unaffected, and the next one tries again.
    } finally {
      if (other) rollBackIfOpen(writer)
      other?.close()
    }
  }
}
