/** Declares the options of `run` that move work in and out of a box. `options.ts` checks them. */
import type { Command } from 'commander'
import { bytes, excludePattern } from '../../leasing/settings/values.ts'

const collect = (value: string, before: string[] = []): string[] => [...before, value]

export const withEnv = (command: Command): Command =>
  command
    .option('-e, --env <name[=value]>', 'set a variable for the command, by default to its value here; repeatable', collect)
    .option('--env-from <file>', 'set the variables of a .env file; repeatable', collect)

const withSyncOptions = (command: Command): Command =>
  withEnv(command.optionsGroup('Files, ports and variables:'))
    .option('--sync', "copy the git work tree's tracked and unignored files into the box first")
    .option('--sync-git', 'like --sync, and make git status, diff, describe and log work in the box')
    .option(
      '--sync-back',
      "like --sync, and apply the command's edits to your files afterwards; without a command, only fetch earlier edits",
    )
    .option('--no-sync-back', "ignore the job's syncBack")
    .option('--watch', 'like --sync, and keep sending your edits while the command runs')
    .option('--no-watch', "ignore the job's watch")
    .option('--port <port>', 'forward PORT, LOCAL:PORT or :PORT to localhost, or with "auto" the ports of the command; repeatable', collect)
    .option('--no-sync', 'copy nothing, whatever .leasehold.yml says')
    .option('--exclude <pattern>', 'do not sync these paths, written as in .gitignore; repeatable', (text, before?: string[]) =>
      collect(excludePattern(text), before),
    )
    .option('--sync-limit <size>', 'refuse to sync a larger work tree (default 500MB)', bytes)

export const withDownloadOptions = (command: Command): Command =>
  command
    .option('--download <path|pattern>', 'copy these files or folders out of the box afterwards; repeatable', collect)
    .option('--download-to <folder>', 'folder for downloads (default: a new one, ./leasehold-SLUG-XXXXXX)')

export const withTransferOptions = (command: Command): Command => withDownloadOptions(withSyncOptions(command))
