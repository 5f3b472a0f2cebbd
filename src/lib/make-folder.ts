/** Node's recursive `mkdir` loops forever where a new entry fails with ENOENT although its parent exists, as below /proc. */
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { dirname } from 'node:path'

const makeOne = (path: string, mode: number): string | undefined => {
  try {
    mkdirSync(path, mode)
    return path
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST' && statSync(path).isDirectory()) return undefined
    throw error
  }
}

/** Creates a folder and its missing parents. @returns the topmost folder that it created */
export const makeFolder = (path: string, mode = 0o777): string | undefined => {
  if (existsSync(path) && statSync(path).isDirectory()) return undefined
  const parent = dirname(path)
  const first = parent === path || existsSync(parent) ? undefined : makeFolder(parent, mode)
  const own = makeOne(path, mode)
  return first ?? own
}
