/** Checks the command line of `run` once, before a lease is created. */
import { mostVariableBytes } from '../../lib/shell-variables.ts'
import type { Defaulted } from '../repo/defaults.ts'
import type { Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import type { Io } from '../support/io.ts'
import { readTransfer, type Transfer } from '../transfer/options.ts'
import { idleSeconds } from './request.ts'

interface RunFlags {
  /** An existing lease. */
  id?: string
  job?: string
  detach?: true
  replace?: true
  reclaim?: true
  keep?: true
  keepOnFailure?: true
  wait?: boolean
  quiet?: true
  /** In ms. */
  timeout?: number
  connectTimeout?: number
}

export interface RunOptions extends RunFlags, Transfer, Omit<Defaulted, 'flags'> {
  idleSeconds: number | undefined
  /** `inspect` also enters a retained box, and one whose setup script failed. */
  purpose: 'run' | 'inspect'
}

const onlyForNew = [
  'ttl',
  'slug',
  'reuse',
  'provider',
  'backend',
  'fleet',
  'project',
  'label',
  'type',
  'image',
  'region',
  'disk',
  'spot',
  'workdir',
  'user',
] as const

const refuseContradictions = (flags: Flags & RunFlags): void => {
  if (flags.json && !flags.detach) throw usageError("--json requires --detach, because the output is otherwise the command's own")
  if (flags.replace && !(flags.detach && (flags.id ?? flags['reuse']) !== undefined))
    throw usageError('--replace requires --detach and --id or --reuse')
  if (flags.detach) {
    if (flags['syncBack'])
      throw usageError('--detach cannot sync back: use --sync --no-sync-back, and later "leasehold run --id ID --sync-back"')
    if (flags['download']) throw usageError('--detach cannot download: fetch the files later with "leasehold cp"')
    if (idleSeconds(flags) !== undefined || flags.keepOnFailure)
      throw usageError('--detach keeps the lease until its TTL, so --idle and --keep-on-failure do not apply')
    if (flags.timeout !== undefined) throw usageError('--timeout cannot be combined with --detach: use --ttl, or "leasehold kill" later')
  }
  if (flags.id === undefined) {
    if (flags.reclaim && flags['reuse'] === undefined) throw usageError('--reclaim requires --id or --reuse')
    return
  }
  if (flags.id === '') throw usageError('--id must not be empty')
  const wrong = flags['onDemand'] ? 'on-demand' : onlyForNew.find((name) => flags[name] !== undefined)
  if (wrong) throw usageError(`--${wrong} only applies to a new lease and cannot be combined with --id`)
}

export const readRunOptions = ({ flags, ...defaulted }: Defaulted, purpose: RunOptions['purpose'], io: Io): RunOptions => {
  const { words, install, jobs = [] } = defaulted
  const known = jobs.length === 0 ? '' : `. The jobs are ${jobs.join(', ')}`
  const onlySyncsBack = words.length === 0 && flags['syncBack'] && (flags['id'] ?? flags['reuse']) !== undefined
  if (onlySyncsBack && flags['download']) throw usageError('--download needs a command; copy files with "leasehold cp"')
  if (words.length === 0 && !onlySyncsBack)
    throw usageError(`no command: leasehold run [options] -- COMMAND, or leasehold run --job NAME${known}`)
  if (words[0] === '') throw usageError('the command name is empty: leasehold run [options] -- COMMAND')
  if (words.some((word) => Buffer.byteLength(word) > mostVariableBytes))
    throw usageError(`the command has a script or an argument above ${mostVariableBytes / 1000} kB; put it in a file`)
  refuseContradictions(flags)
  return { ...(flags as RunFlags), ...defaulted, install, ...readTransfer(flags, io), idleSeconds: idleSeconds(flags), purpose }
}
