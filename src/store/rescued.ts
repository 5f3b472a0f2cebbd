/** The folder `replaced` in the data folder: copies of the files that a transfer replaced or did not return, each kept for a week. */
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { makeFolder } from '../lib/make-folder.ts'
import { weekMs } from '../model/lease/stay.ts'

export const backupsIn = (data: string): string => join(data, 'replaced')

const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10)

/** How long a copy that is made now is kept, for a message. */
export const keptUntil = (): string => `for a week, until ${dayOf(Date.now() + weekMs)},`

/** Only folders that `newBackupFolder` has named count. */
export const expiredBackups = (backups: string): string[] => {
  const names = existsSync(backups) ? readdirSync(backups) : []
  const oldestKept = dayOf(Date.now() - weekMs)
  return names.filter((name) => /^\d{4}-\d\d-\d\d-\w{6}$/.test(name) && name < oldestKept).map((name) => join(backups, name))
}

/** @returns the deleted folders */
export const deleteExpiredBackups = (backups: string): string[] => {
  const expired = expiredBackups(backups)
  for (const folder of expired) rmSync(folder, { recursive: true, force: true })
  return expired
}

/** Creates a folder outside the checkout, where no test runner finds its files. It first deletes the expired ones, to make room. */
export const newBackupFolder = (backups: string): string => {
  makeFolder(backups, 0o700)
  deleteExpiredBackups(backups)
  return mkdtempSync(join(backups, `${dayOf(Date.now())}-`))
}

/** Gives a file or folder its name only once `write` has completed it. After a failure, as on a full disk, no part of it stays. */
export const writeWhole = (path: string, write: (temporary: string) => void): void => {
  const temporary = join(dirname(path), '.leasehold-copy.partial')
  makeFolder(dirname(path))
  try {
    write(temporary)
    renameSync(temporary, path)
  } catch (error) {
    rmSync(temporary, { recursive: true, force: true })
    throw error
  }
}
