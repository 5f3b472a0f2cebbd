/** A checkout that syncs to, returns from and downloads from a folder of this machine, with the real scripts. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { download } from '../../../src/box/transfer/download.ts'
import { readSyncTree } from '../../../src/box/transfer/sync-options.ts'
import { readRecord } from '../../../src/box/tree/record.ts'
import { syncBackTree } from '../../../src/box/tree/sync-back.ts'
import { syncTree } from '../../../src/box/tree/sync.ts'
import { pairingAt } from './local.ts'

const environment = { PATH: process.env.PATH, GIT_CONFIG_GLOBAL: '/dev/null' }

export const sh = (cwd, script) =>
  execFileSync('sh', ['-ec', `git() { command git -c user.name=t -c user.email=t@example.test "$@"; }\n${script}`], {
    cwd,
    env: environment,
    encoding: 'utf8',
    stdio: 'pipe',
  })

/** The content of each regular file, outside `.git` and Leasehold's hidden folders. */
export const filesIn = (folder) => {
  // A sync may delete its hidden folder at any time, so that is not entered.
  const filesBelow = (parent) =>
    fs.readdirSync(join(folder, parent), { withFileTypes: true }).flatMap((entry) => {
      const path = join(parent, entry.name)
      if (/^\.(git$|leasehold-)/.test(entry.name)) return []
      if (entry.isDirectory()) return filesBelow(path)
      return entry.isFile() ? [path] : []
    })
  const files = filesBelow('')
  return Object.fromEntries(files.map((path) => [path, fs.readFileSync(join(folder, path), 'latin1')]))
}

export const checkoutAt = (root, name, getBox) => {
  const folder = join(root, name)
  if (!fs.existsSync(folder)) sh(root, `git init -q -b main ${name}`)
  const pairing = pairingAt(root, `${name}.record`)
  const readTree = (options) => readSyncTree({ folder, environment }, options, join(root, `${name}.git-files`))
  const protection = {
    environment,
    backups: join(root, 'backups'),
    newFolder: () => fs.mkdtempSync(join(root, 'saved-')),
    sentFrom: (from) => (from === folder ? readRecord(pairing.record).sent : new Map()),
  }
  return {
    folder,
    pairing,
    protection,
    sh: (script) => sh(folder, script),
    files: () => filesIn(folder),
    sync: ({ run, ...options } = {}) => syncTree(getBox(), () => readTree(options), { ...pairing, keeping: protection, ...options }, run),
    back: (more) =>
      syncBackTree(getBox(), pairing, {
        ...protection,
        by: { kind: 'fetch' },
        limitBytes: 1e6,
        readTree: (excludes) => readTree({ excludes }),
        ...more,
      }),
    download: (paths = ['.'], more = {}) => download(getBox(), paths, folder, { protection: { ...protection, ...more } }),
  }
}
