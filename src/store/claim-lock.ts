/**
 * The cross-process lock of one claim: `claim-locks/<lease>.json.lock`. Node has no `flock`, so the lock is a write transaction on an empty
 * SQLite file. The kernel releases it when its holder dies, so it cannot go stale or be confused by a reused pid.
 */
import { closeSync, openSync, rmSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeFolder } from '../lib/make-folder.ts'

export class ClaimLockTimeout extends Error {
  readonly code = 'claim_locked'
}

export interface FileLock {
  /** Deletes the lock file while it is locked, once the claim is permanently gone. */
  discard: () => void
}

const createEmpty = (file: string): void => {
  try {
    // Exclusive on purpose: closing any other descriptor of a locked file would drop this process's own lock on it.
    closeSync(openSync(file, 'wx', 0o600))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
}

const inodeOf = (file: string): bigint | null => statSync(file, { bigint: true, throwIfNoEntry: false })?.ino ?? null

/** Takes the lock, or returns null if it is taken. The returned function releases it, as does the death of this process. */
export const tryFileLock = async (file: string): Promise<(() => void) | null> => {
  // In the bundle, an import would load the whole engine.
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
  createEmpty(file)
  const before = inodeOf(file)
  const database = new DatabaseSync(file, { timeout: 0 })
  try {
    database.exec('BEGIN IMMEDIATE')
  } catch (error) {
    database.close()
    if ((error as { errcode?: number }).errcode === 5 || inodeOf(file) !== before) return null
    throw error
  }
  // The previous holder may have deleted the file between the open and the lock. A lock on a deleted file excludes no one.
  if (before === null || inodeOf(file) !== before) {
    database.close()
    return null
  }
  return () => database.close()
}

/** Takes the lock for a moment, so a parallel call may also find it locked. */
export const isFileLocked = async (file: string): Promise<boolean> => {
  if (inodeOf(file) === null) return false
  const unlock = await tryFileLock(file)
  unlock?.()
  return unlock === null
}

/**
 * Runs `work` under the lock, which also excludes other callers in this process. Throws `ClaimLockTimeout` after waiting for `timeoutMs`.
 * The work has no time limit, and may include provider calls.
 */
export const withClaimLock = async <T>(file: string, work: (lock: FileLock) => Promise<T> | T, timeoutMs = 10_000): Promise<T> => {
  makeFolder(dirname(file), 0o700)
  const deadline = performance.now() + timeoutMs
  let release = await tryFileLock(file)
  while (release === null) {
    if (performance.now() > deadline) throw new ClaimLockTimeout(`another process has held ${file} for ${timeoutMs / 1000} s; try again`)
    await sleep(5 + Math.random() * 20)
    release = await tryFileLock(file)
  }
  try {
    return await work({ discard: () => rmSync(file, { force: true }) })
  } finally {
    release()
  }
}
