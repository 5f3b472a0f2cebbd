/**
 * A counter in a file next to the SQLite database (`leasehold.db.mark`), which is never ahead of the one in the database. A backup that
 * overwrites the database in place keeps the file's identity, but is detected by its lower counter. PostgreSQL has no marker.
 */
import { readFile, rename, writeFile } from 'node:fs/promises'
import { hex } from '../lib/ids.ts'
import type { InstallationId } from '../model/ids.ts'
import { fileOf } from './location.ts'
import type { Session } from './store.ts'

export interface Mark {
  installation: InstallationId
  mark: number
}

/** Null if the database is not a SQLite file. */
const pathOf = async (session: Session): Promise<string | null> => {
  const file = session.dialect === 'sqlite' ? await fileOf(session) : null
  return file === null ? null : `${file}.mark`
}

/** Null if the marker is missing or malformed, which proves nothing. */
export const readMark = async (session: Session): Promise<Mark | null> => {
  const path = await pathOf(session)
  if (path === null) return null
  try {
    const value = JSON.parse(await readFile(path, 'utf8')) as Partial<Mark>
    return typeof value.mark === 'number' && typeof value.installation === 'string' ? (value as Mark) : null
  } catch (error) {
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw error
  }
}

/** Call only after the transaction that incremented the counter has committed. */
export const writeMark = async (session: Session, mark: Mark): Promise<void> => {
  const path = await pathOf(session)
  if (path === null) return
  const fresh = `${path}.${hex(4)}`
  await writeFile(fresh, `${JSON.stringify(mark)}\n`, { mode: 0o600 })
  await rename(fresh, path)
}
