/** The options of `run` that move work in and out of a box. They are checked before a lease is created. */
import { resolve } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { unsettable } from '../../lib/shell-variables.ts'
import type { Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import type { Io } from '../support/io.ts'
import { relativePath } from './download.ts'
import { readWorkTree, type WorkTree } from './work-tree.ts'

export interface Transfer {
  variables: Record<string, string>
  /** Null without `--sync`. It reads the tree again, which may have changed while the box was created. */
  readTree: (() => WorkTree) | null
  downloads: string[]
  /** Null: a new folder. */
  downloadTo: string | null
}

const collect = (value: string, before: string[] = []): string[] => [...before, value]

const bytes = (text: string): number => {
  const [, amount, unit = '', binary] = /^(\d+(?:\.\d+)?) ?(?:([kmg])(i)?b?|b)$/i.exec(text.trim()) ?? []
  if (amount === undefined) throw new InvalidArgumentError('Use a number and a unit, such as 200MB or 2GB.')
  return Number(amount) * (binary ? 1024 : 1000) ** ['', 'k', 'm', 'g'].indexOf(unit.toLowerCase())
}

export const withEnv = (command: Command): Command =>
  command.option('-e, --env <name[=value]>', 'set a variable for the command, by default to its value here; repeatable', collect)

export const withTransferOptions = (command: Command): Command =>
  withEnv(command.optionsGroup('Files and variables:'))
    .option('--sync', "copy the git work tree's tracked and unignored files into the box first")
    .option('--sync-limit <size>', 'refuse to sync a larger work tree (default 500MB)', bytes)
    .option('--download <path>', 'copy this file or folder out of the box afterwards; repeatable', collect)
    .option('--download-to <folder>', 'folder for downloads (default: a new one, ./leasehold-SLUG-XXXXXX)')

/** Values are never shown, because they may be secrets. */
const variableOf = (entry: string, environment: Io['environment']): [string, string] => {
  const [name = '', ...rest] = entry.split('=')
  if (unsettable({ [name]: '' }) !== null) throw usageError('--env needs NAME or NAME=VALUE, with a name of letters, digits and _')
  if (/^(LEASEHOLD_(LEASE_ID|LEASE_TOKEN|REF|INSTALLATION|ATTEMPT)$|_lh_)/.test(name))
    throw usageError(`--env ${name}: Leasehold sets this variable itself; use another name`)
  const value = rest.length > 0 ? rest.join('=') : environment[name]
  if (value === undefined) throw usageError(`--env ${name}: the variable is not set here; export it, or use --env ${name}=VALUE`)
  return [name, value]
}

const downloadOf = (path: string): string => {
  const relative = relativePath(path)
  if (relative !== null) return relative
  throw usageError(`--download ${JSON.stringify(path)}: use a path below the command's working folder, without ".." or a leading "/"`)
}

export const readTransfer = (flags: Flags, io: Io): Transfer => {
  const list = (name: string): string[] => (flags[name] as string[] | undefined) ?? []
  const [limit, to] = [flags['syncLimit'] as number | undefined, flags['downloadTo'] as string | undefined]
  if (limit !== undefined && !flags['sync']) throw usageError('--sync-limit requires --sync')
  if (to !== undefined && list('download').length === 0) throw usageError('--download-to requires --download')
  if (to === '') throw usageError('--download-to must not be empty')
  const readTree = flags['sync'] ? () => readWorkTree(io, limit ?? 500e6) : null
  readTree?.()
  return {
    variables: Object.fromEntries(list('env').map((entry) => variableOf(entry, io.environment))),
    downloads: list('download').map(downloadOf),
    downloadTo: to === undefined ? null : resolve(io.folder, to),
    readTree,
  }
}
