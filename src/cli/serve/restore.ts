/** Stages a backup in the data folder. Whoever holds the folder's lock swaps it in: this command, or the running coordinator. */
import { chownSync, existsSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { listFleets, scaleFleet } from '../../engine/admin/backends/fleets.ts'
import { forkInstallation } from '../../engine/admin/blocks/installation.ts'
import { hashOfToken, makeToken } from '../../engine/admin/access/tokens.ts'
import { silentLog } from '../../engine/context.ts'
import { createEngine } from '../../engine/engine.ts'
import { installationOf } from '../../engine/installation/index.ts'
import { systemActor } from '../../engine/record.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import { tryFileLock } from '../../store/claim-lock.ts'
import { databaseFile, replacedFolder, snapshot, stagedFile, swapInStaged, type Snapshot } from '../../store/sqlite/backup.ts'
import { openSqliteStore } from '../../store/sqlite/index.ts'
import type { Store } from '../../store/store.ts'
import { tokenByHash } from '../../store/tokens.ts'
import { recordRestore } from '../../leasing/settings/data-origin.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { confirm } from '../support/confirm.ts'
import { CliError, messageOf, usageError } from '../support/errors.ts'
import { readAdminToken } from '../../leasing/session.ts'
import { packageVersion } from '../../lib/package.ts'

export interface Restored extends Snapshot {
  /** The folder with the previous database. */
  replaced: string | null
  /** Set if the backup did not accept the data folder's admin token. */
  adminTokenFile: string | null
  coordinator: 'restarted' | 'stopped'
}

const pollMs = 100
const polls = 600

/** @returns a new admin token, unless the copy accepts the data folder's */
const ensureAccess = (store: Store, data: string): Promise<string | null> =>
  store.write(async (tx) => {
    const own = readAdminToken(data)
    if (own.kind === 'unreadable') throw new Error(`cannot read ${own.file}: ${own.why}. Run this as the coordinator's user`)
    const known = own.kind === 'token' ? await tokenByHash(tx, hashOfToken(own.token)) : undefined
    if (known?.revoked_at === null && known.expires_at === null) return null
    return (await makeToken(tx, systemActor, { name: 'admin', role: 'admin', project: null })).secret
  })

/** Done before the copy ever serves, because it would create machines under the original's identity. @returns the new installation */
const fork = async (store: Store): Promise<string> => {
  const { context } = await createEngine({ store, providers: [], log: silentLog, version: packageVersion() })
  const actor = { name: 'system:restore', role: 'admin', project: null, onlyLease: null } as const
  await forkInstallation(context, actor, { reason: 'restored with --fork', when: 'always' })
  for (const { name, project, deletedAt } of await listFleets(context, actor))
    if (deletedAt === null) await scaleFleet(context, actor, name, { paused: true }, project)
  return (await installationOf(store)).installation_id
}

/** Root may restore for a coordinator that runs as another user. */
const giveToOwner = (data: string, file: string): void => {
  const { uid, gid } = statSync(data)
  if (process.getuid?.() === 0) chownSync(file, uid, gid)
}

const waitForSwap = async (data: string): Promise<void> => {
  for (let poll = 0; poll < polls && existsSync(stagedFile(data)); poll++) await sleep(pollMs)
  if (!existsSync(stagedFile(data))) return
  rmSync(stagedFile(data))
  throw new CliError('nothing was restored, because the running coordinator did not restart within a minute: stop it, then retry')
}

export const restore = async (cli: Cli, flags: Flags, backup: string, data: string): Promise<Restored> => {
  const source = statSync(backup, { throwIfNoEntry: false })
  if (!source?.isFile()) throw usageError(`${backup} is not a file: name one that "leasehold backup" wrote`)
  const current = statSync(databaseFile(data), { throwIfNoEntry: false })
  const replaces = current !== undefined
  if (current?.ino === source.ino && current.dev === source.dev) throw usageError(`${backup} is the database itself: name a backup of it`)
  if (replaces && flags['fork']) throw usageError(`--fork needs a new data folder, and ${data} has a database: name another with --data`)
  makeFolder(data, 0o700)
  const [lockFile, tokenFile, checked] = [join(data, 'serve.lock'), join(data, 'admin.token'), `${stagedFile(data)}.checked`]
  const release = await tryFileLock(lockFile)
  try {
    giveToOwner(data, lockFile)
    const prepared: { token: string | null; installation?: string } = { token: null }
    const facts = await snapshot(backup, checked, async (copy) => {
      // Opening migrates the copy, and refuses one that is too new.
      const store = await openSqliteStore(copy)
      try {
        prepared.token = await ensureAccess(store, data)
        if (flags['fork']) prepared.installation = await fork(store)
      } finally {
        await store.close()
      }
      giveToOwner(data, copy)
    }).catch((error: unknown) => {
      throw usageError(`nothing was restored from ${backup}: ${messageOf(error)}`)
    })
    const { token, installation = facts.installation } = prepared
    if (replaces) await confirm(cli, flags, `this replaces ${databaseFile(data)}, and everything recorded since the backup`, 'restored')
    const folder = replacedFolder(data, checked)
    recordRestore(data, checked)
    renameSync(checked, stagedFile(data))
    if (release) swapInStaged(data)
    else await cli.waiting(flags, 'Restarting the coordinator', waitForSwap(data))
    if (token !== null) {
      if (replaces && existsSync(tokenFile)) renameSync(tokenFile, join(folder, 'admin.token'))
      writeFileSync(tokenFile, `${token}\n`, { mode: 0o600 })
      giveToOwner(data, tokenFile)
    }
    return {
      ...facts,
      installation,
      replaced: replaces ? folder : null,
      adminTokenFile: token === null ? null : tokenFile,
      coordinator: release ? 'stopped' : 'restarted',
    }
  } finally {
    rmSync(checked, { force: true })
    release?.()
  }
}
