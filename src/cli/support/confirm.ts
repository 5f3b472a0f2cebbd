import type { Cli, Flags } from './cli.ts'
import { CliError, usageError } from './errors.ts'

/** States a consequence, and returns only if `--yes` was given or the user agrees on a terminal. */
export const confirm = async (cli: Cli, flags: Flags, consequence: string, action: string): Promise<void> => {
  if (flags['yes']) return cli.say(consequence)
  if (!cli.io.ask) throw usageError(`${consequence}; pass --yes to continue`)
  if (!/^y(es)?$/i.test((await cli.io.ask(`${consequence}. Continue? [y/N] `)).trim()))
    throw new CliError(`cancelled; nothing was ${action}`)
}

export const confirmCost = (cli: Cli, flags: Flags, cost: string): Promise<void> => confirm(cli, flags, cost, 'created')
