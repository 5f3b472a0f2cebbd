/** Snapshots of a SQLite database, and the swap that puts a restored one in place. */
import { closeSync, existsSync, openSync, renameSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { makeFolder } from '../../lib/make-folder.ts'
import { waitWhenBusy } from '../../lib/sqlite.ts'
import { syncPath } from '../../lib/sync-path.ts'

const using = <T>(file: string, readOnly: boolean, work: (database: DatabaseSync) => T): T => {
  const database = new DatabaseSync(file, { readOnly })
  try {
    waitWhenBusy(database)
    return work(database)
  } finally {
    database.close()
  }
}

export interface Snapshot {
  installation: string
  schema: number
  bytes: number
}

const verify = (database: DatabaseSync): Omit<Snapshot, 'bytes'> => {
  const problem = database.prepare('pragma integrity_check(1)').get()?.['integrity_check']
  if (problem !== 'ok') throw new Error(`the database is damaged: ${String(problem)}`)
  const isLeasehold = database.prepare("select 1 from sqlite_schema where name = 'installation'").get()
  const row =
    isLeasehold && database.prepare('select installation_id as installation, version as schema from installation, schema_version').get()
  if (!row) throw new Error('it is not a Leasehold database')
  return { installation: String(row['installation']), schema: Number(row['schema']) }
}

/**
 * Copies one consistent state of `source`, which may be in use. `target` appears only when it is complete, verified and flushed.
 * @param prepare may change the copy before it appears
 */
export const snapshot = async (source: string, target: string, prepare?: (copy: string) => Promise<void>): Promise<Snapshot> => {
  const partial = `${target}.${process.pid}.partial`
  closeSync(openSync(partial, 'wx', 0o600))
  try {
    using(source, true, (database) => database.prepare('vacuum into ?').run(partial))
    const facts = using(partial, false, (copy) => {
      const verified = verify(copy)
      // A copy must be detected as one even if the file system gives it the original's inode.
      copy.exec("update installation set place = json_set(place, '$.inode', 'backup')")
      return verified
    })
    await prepare?.(partial)
    syncPath(partial)
    const { size: bytes } = statSync(partial)
    renameSync(partial, target)
    syncPath(dirname(target))
    return { ...facts, bytes }
  } finally {
    for (const suffix of ['', '-wal', '-shm']) rmSync(partial + suffix, { force: true })
  }
}

export const databaseFile = (data: string): string => join(data, 'leasehold.db')

/** A restored database waits here for the holder of the data folder's lock. */
export const stagedFile = (data: string): string => `${databaseFile(data)}.restore`

export const fileTime = (date: Date): string => date.toISOString().replaceAll(/[-:]/g, '').replace('.', '-')

/** Where the database that the staged one replaces is kept. The name is stable, so an interrupted swap resumes in the same folder. */
export const replacedFolder = (data: string, staged = stagedFile(data)): string =>
  join(data, `replaced-${fileTime(statSync(staged).mtime)}`)

/**
 * The caller must hold the data folder's lock.
 * @returns false if nothing is staged
 */
export const swapInStaged = (data: string): boolean => {
  if (!existsSync(stagedFile(data))) return false
  const folder = replacedFolder(data)
  for (const name of ['leasehold.db', 'leasehold.db-wal', 'leasehold.db-shm'].filter((one) => existsSync(join(data, one)))) {
    makeFolder(folder, 0o700)
    renameSync(join(data, name), join(folder, name))
  }
  renameSync(stagedFile(data), databaseFile(data))
  syncPath(data)
  return true
}
