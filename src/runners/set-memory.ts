/** The id of the scale set that a set's controller served last, as a file in the data folder. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { makeFolder } from '../lib/make-folder.ts'
import type { RunnerSet } from '../model/settings/runners.ts'
import type { SetMemory } from './github/scale-set.ts'
import { scopeHash } from './machines.ts'

export const openSetMemory = (dataFolder: string, set: RunnerSet): SetMemory => {
  const file = join(dataFolder, 'runner-sets', `${set.name}-${scopeHash(set)}`)
  return {
    read: () => (existsSync(file) && Number(readFileSync(file, 'utf8'))) || null,
    write(id) {
      makeFolder(dirname(file), 0o700)
      writeFileSync(file, `${id}\n`)
    },
  }
}
