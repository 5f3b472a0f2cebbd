import { manualPage } from '../../lib/package.ts'
import { Option, type Command } from 'commander'
import type { Cli, Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { withJson } from '../support/options.ts'

/** The options of a command that works on the coordinator's files instead of its API. */
export const withFolder = (command: Command): Command =>
  withJson(command.addOption(new Option('--data <folder>', 'data folder')).addOption(new Option('--config <file>', 'configuration file')))

/** @param tool the PostgreSQL program to use instead */
export const sqliteFolder = async (cli: Cli, flags: Flags, tool: string): Promise<string> => {
  const { databaseUrl, data } = await cli.settings(flags)
  if (databaseUrl.value !== null)
    throw usageError(
      `this command is for SQLite, but ${databaseUrl.origin} selects PostgreSQL: use ${tool}; see ${manualPage('guide/backup.md')}`,
    )
  return data.value
}
