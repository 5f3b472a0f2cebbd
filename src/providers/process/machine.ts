/** The machine id in the scope of process boxes. Many container images have none, so one is then kept in the data folder. */
import { randomBytes } from 'node:crypto'
import { linkSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findMachineId } from '../../lib/host.ts'
import { makeFolder } from '../../lib/make-folder.ts'

const fileOf = (dataFolder: string): string => join(dataFolder, 'machine-id')

/** A stored id takes precedence, so that the scope does not change when a package later creates `/etc/machine-id`. */
export const knownMachineId = (dataFolder: string): string | null => findMachineId([fileOf(dataFolder)]) ?? findMachineId()

/** Generates an id if there is none. @throws if it cannot be stored */
export const ensureMachineId = (dataFolder: string): string => {
  const known = knownMachineId(dataFolder)
  if (known !== null) return known
  const file = fileOf(dataFolder)
  const id = randomBytes(16).toString('hex')
  const draft = `${file}.${id}`
  makeFolder(dataFolder, 0o700)
  try {
    writeFileSync(draft, `${id}\n`, { mode: 0o600, flush: true })
    // Linking fails if the file exists, so concurrent processes agree on the first id.
    linkSync(draft, file)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  } finally {
    rmSync(draft, { force: true })
  }
  const stored = knownMachineId(dataFolder)
  if (stored === null) throw new Error(`${file} is unreadable or is not 32 hex digits; restore it, or delete it if no boxes exist`)
  return stored
}
