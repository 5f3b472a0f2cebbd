/** Replaces a file atomically and durably. */
import { closeSync, fsyncSync, openSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { hex } from '../lib/ids.ts'
import { makeFolder } from '../lib/make-folder.ts'
import { syncPath } from '../lib/sync-path.ts'

/** The temporary file of a claim's write in progress, or of a claim's writer that died. */
export const temporaryPattern = /^\.lh_[0-9a-f]{12}\.json\.[0-9a-f]{16}\.tmp$/

export const replaceFile = (file: string, text: string): void => {
  const folder = dirname(file)
  // A folder made just now is only durable once its parent is synced.
  const made = makeFolder(folder, 0o700)
  if (made !== undefined) for (let at = folder; at.startsWith(dirname(made)) && at !== dirname(at); at = dirname(at)) syncPath(at)
  const base = file.slice(folder.length + 1)
  // The claim's lock excludes other writers, so any temporary file was left by one that died.
  for (const name of readdirSync(folder))
    if (temporaryPattern.test(name) && name.startsWith(`.${base}.`)) rmSync(join(folder, name), { force: true })
  const temporary = join(folder, `.${base}.${hex(8)}.tmp`)
  const descriptor = openSync(temporary, 'wx', 0o600)
  try {
    writeFileSync(descriptor, text)
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
  renameSync(temporary, file)
  syncPath(folder)
}
