/** Checks the command line of `run` once, before a lease is created. */
import type { RunPorts, Watch } from '../../leasing/run/options.ts'
import { mostVariableBytes } from '../../lib/shell-variables.ts'
import { autoPorts, invalidPort, parsePort, type PortRequest } from '../../model/repo/ports.ts'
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
  envFrom?: string[]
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
  watch: Watch | undefined
  ports: RunPorts | undefined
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
  if (flags.replace && (flags.id ?? flags['reuse']) === undefined) throw usageError('--replace requires --id or --reuse')
  if (flags['watch'] && flags['syncBack'])
    throw usageError('--watch cannot be combined with --sync-back: run the command that edits files beside the watch')
  if (flags.detach) {
    if (flags['watch']) throw usageError('--watch needs an attached run: omit --detach')
    if (flags['port']) throw usageError('--port needs an attached run: omit --detach, or use "leasehold tunnel" afterwards')
    if (flags['syncBack'])
      throw usageError('--detach cannot sync back: use --sync --no-sync-back, and later "leasehold run --id ID --sync-back"')
    if (flags['download'])
      throw usageError('--detach cannot download: fetch the files later with "leasehold logs LEASE --follow --download PATH"')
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

/** Only a typed LOCAL:PORT is exact, because the file is shared by work trees that may run at once. */
const readPorts = (flags: Flags): RunPorts | undefined => {
  const texts = (flags['port'] ?? flags['ports']) as string[] | undefined
  if (texts === undefined) return undefined
  const named = [...new Set(texts)]
    .filter((text) => text !== autoPorts)
    .map((text): PortRequest => {
      const request = parsePort(text)
      if (request === null) throw usageError(`--port ${invalidPort(text)}, or auto`)
      return flags['port'] ? request : { ...request, ifBusy: 'substitute' }
    })
  return { named, detects: texts.includes(autoPorts) }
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
  const watch = flags['watch'] ? { ttlSeconds: flags['ttl'] as number | undefined } : undefined
  const own = { install, idleSeconds: idleSeconds(flags), watch, ports: readPorts(flags), purpose }
  const transfer = readTransfer(flags, io)
  if (flags['replace'] && !flags['detach'] && (transfer.sync === null || onlySyncsBack))
    throw usageError('--replace requires --detach, or a command with --sync')
  return { ...(flags as RunFlags), ...defaulted, ...transfer, ...own }
}
