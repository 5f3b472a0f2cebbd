/** A folder on a disk that ignores case. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'

const withOnePath = ['lstatSync', 'statSync', 'existsSync', 'openSync', 'readdirSync', 'mkdirSync', 'unlinkSync', 'rmdirSync', 'chmodSync']

/** Until the test ends, the synchronous calls of this process find an entry below `folder` by any spelling. Other programs do not. */
const fakeCaseless = (folder) => {
  const real = { ...fs }
  const resolve = (path) => {
    if (typeof path !== 'string' || !path.startsWith(`${folder}/`)) return path
    const parent = resolve(dirname(path))
    const names = real.existsSync(`${parent}/.`) ? real.readdirSync(parent) : []
    return join(parent, names.find((name) => name.toLowerCase() === basename(path).toLowerCase()) ?? basename(path))
  }
  for (const name of withOnePath) fs[name] = (path, ...rest) => real[name](resolve(path), ...rest)
  // As on Linux, a rename keeps the spelling of an existing entry.
  for (const name of ['renameSync', 'cpSync']) fs[name] = (from, to, ...rest) => real[name](resolve(from), resolve(to), ...rest)
  syncBuiltinESMExports()
  onTestFinished(() => {
    for (const name of [...withOnePath, 'renameSync', 'cpSync']) fs[name] = real[name]
    syncBuiltinESMExports()
  })
}

/** It is in the folder that `LEASEHOLD_TEST_CASELESS` names, which must be on such a disk, or else a fake in `scratch`. */
export const caselessFolder = (scratch) => {
  const disk = process.env.LEASEHOLD_TEST_CASELESS
  const folder = fs.realpathSync(fs.mkdtempSync(join(disk ?? scratch, 'caseless-')))
  if (disk === undefined) fakeCaseless(folder)
  else onTestFinished(() => fs.rmSync(folder, { recursive: true }))
  return folder
}
