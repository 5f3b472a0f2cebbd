/** What the steps of a run take. */
import type { Command, CommandOptions, CommandResult } from '../../box/command.ts'
import type { Confinement } from '../../box/transfer/confine.ts'
import type { SyncOptions } from '../../box/transfer/sync-options.ts'
import type { Install } from '../../model/repo/defaults.ts'
import type { UseOptions } from '../use.ts'

export interface PrepareOptions extends Omit<UseOptions, 'as'> {
  words: string[]
  variables?: Record<string, string>
  /** The command's name in `.leasehold.yml`, for the event feed. */
  job?: string | undefined
  sync?: SyncOptions | null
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
  missing: 'fail' | 'skip'
}

export interface RunOptions extends PrepareOptions, Pick<CommandOptions, 'stdio' | 'ignoredSignals' | 'timeoutMs' | 'onTerminate'> {
  download?: DownloadOptions | null
  /** Waits for the command in place of `runInBox`, for example to pass signals on. */
  supervise?: (command: Command) => Promise<CommandResult>
}
