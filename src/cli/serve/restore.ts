/** Stages a backup in the data folder. Whoever holds the folder's lock swaps it in: this command, or the running coordinator. */
import { chownSync, existsSync, mkdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { hashOfToken, makeToken } from '../../engine/admin/tokens.ts'
import { systemActor } from '../../engine/record.ts'
import { tryFileLock } from '../../store/claim-lock.ts'
import { databaseFile, replacedFolder, snapshot, stagedFile, swapInStaged, type Snapshot } from '../../store/sqlite/backup.ts'
import { openSqliteStore } from '../../store/sqlite/index.ts'
import { tokenByHash } from '../../store/tokens.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { confirm } from '../support/confirm.ts'
import { CliError, messageOf, usageError } from '../support/errors.ts'
import { readAdminToken } from '../support/session.ts'

export interface Restored extends Snapshot {
  /** The folder with the previous database. */
  replaced: string | null
  /** Set if the backup did not accept the data folder's admin token. */
  adminTokenFile: string | null
  coordinator: 'restarted' | 'stopped'
}

const pollMs = 100
const polls = 600

/** Migrates the copy, which refuses one that is too new. @returns a new admin token, unless the copy accepts the data folder's */
const ensureAccess = async (copy: string, data: string): Promise<string | null> => {
  const own = readAdminToken(data)
  const store = await openSqliteStore(copy)
  try {
    return await store.write(async (tx) => {
      const known = own.kind === 'token' ? await tokenByHash(tx, hashOfToken(own.token)) : undefined
      if (known?.revoked_at === null && known.expires_at === null) return null
      return (await makeToken(tx, systemActor, { name: 'admin', role: 'admin', project: null })).secret
    })
  } finally {
    await store.close()
  }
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
  if (!statSync(backup, { throwIfNoEntry: false })?.isFile())
    throw usageError(`${backup} is not a file: name one that "leasehold backup" wrote`)
  const replaces = existsSync(databaseFile(data))
  if (replaces) await confirm(cli, flags, `this replaces ${databaseFile(data)}, and everything recorded since the backup`, 'restored')
  mkdirSync(data, { recursive: true, mode: 0o700 })
  const [lockFile, tokenFile, checked] = [join(data, 'serve.lock'), join(data, 'admin.token'), `${stagedFile(data)}.checked`]
  const release = await tryFileLock(lockFile)
  try {
    giveToOwner(data, lockFile)
    let token = null as string | null
    const facts = await snapshot(backup, checked, async (copy) => {
      token = await ensureAccess(copy, data)
      giveToOwner(data, copy)
    }).catch((error: unknown) => {
      throw usageError(`nothing was restored from ${backup}: ${messageOf(error)}`)
    })
    const folder = replacedFolder(data, checked)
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
      replaced: replaces ? folder : null,
      adminTokenFile: token === null ? null : tokenFile,
      coordinator: release ? 'stopped' : 'restarted',
    }
  } finally {
    release?.()
  }
}
