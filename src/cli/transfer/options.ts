/** Checks the options of `run` that move work in and out of a box, before a lease is created. The Action uses this without dependencies. */
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { relativePath } from '../../box/transfer/paths.ts'
import type { SyncOptions } from '../../box/transfer/sync-options.ts'
import { byteSize } from '../../box/transfer/work-tree.ts'
import { mostVariableBytes, ownVariable, stagedVariables, unsettable } from '../../lib/shell-variables.ts'
import { messageOf, usageError } from '../support/errors.ts'
import type { Io } from '../support/io.ts'

export interface Transfer {
  variables: Record<string, string>
  sync: SyncOptions | null
  downloads: string[]
  /** Null: a new folder. */
  downloadTo: string | null
}

/** Leaves room for a second copy in the 1 MiB of macOS. */
const mostTotalBytes = 450_000

/** Values are never shown, because they may be secrets. */
const variableOf = (entry: string, environment: Io['environment']): [string, string] => {
  const [name = '', ...rest] = entry.split('=')
  if (unsettable({ [name]: '' }) !== null) throw usageError('--env needs NAME or NAME=VALUE, with a name of letters, digits and _')
  if (ownVariable.test(name)) throw usageError(`--env ${name}: Leasehold sets this variable itself; use another name`)
  const value = rest.length > 0 ? rest.join('=') : environment[name]
  if (value === undefined) throw usageError(`--env ${name}: the variable is not set here; export it, or use --env ${name}=VALUE`)
  const size = Buffer.byteLength(name + value)
  if (size > mostVariableBytes)
    throw usageError(`--env ${name}: its ${byteSize(size)} are above the limit of ${byteSize(mostVariableBytes)}; send the value in a file`)
  return [name, value]
}

const downloadOf = (path: string): string => {
  const relative = relativePath(path)
  if (relative !== null) return relative
  throw usageError(`--download ${JSON.stringify(path)}: use a path below the command's working folder, without ".." or a leading "/"`)
}

const checkWritable = (folder: string): string => {
  let existing = folder
  while (!existsSync(existing)) existing = dirname(existing)
  try {
    if (!statSync(existing).isDirectory()) throw new Error(`${existing} is not a folder`)
    accessSync(existing, constants.W_OK)
    return folder
  } catch (error) {
    throw usageError(`--download cannot write to ${folder}: ${messageOf(error)}. Choose another folder with --download-to`)
  }
}

/** Does not read the work tree. */
export const readTransfer = (flags: Readonly<Record<string, unknown>>, io: Pick<Io, 'folder' | 'environment'>): Transfer => {
  const list = (name: string): string[] => (flags[name] as string[] | undefined) ?? []
  const [limit, to] = [flags['syncLimit'] as number | undefined, flags['downloadTo'] as string | undefined]
  const syncs = Boolean(flags['sync'] || flags['syncGit'] || flags['syncBack'] || flags['watch'])
  if (limit !== undefined && !syncs) throw usageError('--sync-limit requires --sync')
  if (list('exclude').length > 0 && !syncs) throw usageError('--exclude requires --sync')
  if (to !== undefined && list('download').length === 0) throw usageError('--download-to requires --download')
  if (to === '') throw usageError('--download-to must not be empty')
  const variables = Object.fromEntries(list('env').map((entry) => variableOf(entry, io.environment)))
  const total = Buffer.byteLength(Object.entries(variables).flat().join(''))
  if (total > mostTotalBytes)
    throw usageError(
      `--env: the variables have ${byteSize(total)}, above the limit of ${byteSize(mostTotalBytes)}; send large values in files`,
    )
  // All names also travel in one variable.
  if ((stagedVariables(variables)['_lh_exports'] ?? '').length > mostVariableBytes)
    throw usageError(
      `--env: ${Object.keys(variables).length} variables are too many; about 2,000 with short names fit. Send them in a file`,
    )
  const downloads = list('download').map(downloadOf)
  const destination = downloads.length === 0 ? null : checkWritable(resolve(io.folder, to ?? '.'))
  const sync = syncs
    ? { git: Boolean(flags['syncGit']), ...(flags['syncBack'] ? { back: true } : {}), limitBytes: limit, excludes: list('exclude') }
    : null
  return { variables, sync, downloads, downloadTo: to === undefined ? null : destination }
}
