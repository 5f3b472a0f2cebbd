/** What the steps of a run take. */
import type { Command, CommandOptions, CommandResult } from '../../box/command.ts'
import type { Confinement } from '../../box/transfer/confine.ts'
import type { SyncOptions } from '../../box/transfer/sync-options.ts'
import type { Tuning } from '../../box/watch/index.ts'
import type { Install } from '../../model/repo/defaults.ts'
import type { PortRequest } from '../../model/repo/ports.ts'
import type { UseOptions } from '../use.ts'

export interface PrepareOptions extends Omit<UseOptions, 'as'> {
  words: string[]
  variables?: Record<string, string>
  /** The caller has named a file of variables, and so needs no hint about an ignored one. */
  hasEnvFile?: boolean
  /** The command's name in `.leasehold.yml`, for the event feed. */
  job?: string | undefined
  sync?: SyncOptions | null
  /** When the sync's summary is reported. Default: `always`. */
  summary?: 'always' | 'if-large'
  /** The sync archives and replaces the files of a job that has ended, even if it was not collected. */
  replacesEdits?: boolean | undefined
  /** Runs after the sync. */
  install?: Install | undefined
}

export interface DownloadOptions {
  /** Paths or patterns below the command's folder. */
  paths: string[]
  to: string
  /** The folder is new and this run's own, so git should ignore it. */
  isNewFolder: boolean
  confinement?: Confinement | undefined
  /** What a path does of which nothing was saved. With `name-absent`, it fails only if the box has it. */
  missing: 'fail' | 'skip' | 'name-absent'
}

export interface Watch {
  /** What a run would renew a reused box's TTL to. Default: the default TTL. */
  ttlSeconds?: number | undefined
  tuning?: Partial<Tuning>
}

export interface RunPorts {
  named: PortRequest[]
  /** Also those on which the command listens. */
  detects: boolean
}

export interface RunOptions extends PrepareOptions, Pick<CommandOptions, 'stdio' | 'ignoredSignals' | 'timeoutMs' | 'onTerminate'> {
  download?: DownloadOptions | null
  watch?: Watch | undefined
  ports?: RunPorts | undefined
  /** Waits for the command in place of `runInBox`, for example to pass signals on. */
  supervise?: (command: Command) => Promise<CommandResult>
}
