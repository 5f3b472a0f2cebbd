/** The record of the last detached command that this data folder started in a box. It is among the lease's private files. */
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { replaceFile } from './replace-file.ts'

export interface DetachedNote {
  /** The command's id in the box. */
  id: string
  /** `read`: its end was shown, or the user has stopped it. */
  state: 'unread' | 'read'
  /** Only in a box that all branches share. Empty if the branch is unknown. */
  branch?: string
  /** Versions up to 0.9 did not record it. */
  role?: 'job' | 'server'
  /** The box had a job before this command. Versions up to 0.10 did not record it. */
  followsJob?: boolean
  /** The paths and patterns that `logs --download` saved after the job's end. */
  downloaded?: string[]
}

export interface DetachedRecord {
  /** Null if no command was detached. @throws if the record cannot be read */
  read(): DetachedNote | null
  write(note: DetachedNote): void
  /** Does nothing if a later command has replaced the one with this id. */
  replace(id: string, note: DetachedNote | null): void
}

export const detachedRecord = (leaseFolder: string): DetachedRecord => {
  const file = join(leaseFolder, 'detached.json')
  const read = (): DetachedNote | null => {
    try {
      return JSON.parse(readFileSync(file, 'utf8')) as DetachedNote
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
      throw error
    }
  }
  const write = (note: DetachedNote): void => replaceFile(file, JSON.stringify(note))
  return {
    read,
    write,
    replace(id, note) {
      if (read()?.id !== id) return
      if (note === null) rmSync(file, { force: true })
      else write(note)
    },
  }
}
