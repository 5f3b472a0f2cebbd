/** Remembers which hints each work tree has had, as empty files in the data folder. */
import { existsSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { makeFolder } from '../lib/make-folder.ts'
import { sha256 } from '../lib/sha256.ts'
import type { ClaimStore } from './claims.ts'

/** Records the hint. @returns whether the work tree at `root` has not had it before */
export const isNewHint = (claims: ClaimStore, root: string, hint: 'env-file' | 'shared-box'): boolean => {
  const file = join(dirname(claims.folder), 'hints', `${sha256(root).slice(0, 16)}-${hint}`)
  if (existsSync(file)) return false
  try {
    makeFolder(dirname(file), 0o700)
    writeFileSync(file, '')
  } catch {
    // The hint is then only repeated.
  }
  return true
}
