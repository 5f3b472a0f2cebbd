import type { Cli, Flags } from './cli.ts'
import { CliError, usageError } from './errors.ts'

/** States a cost, and returns only if `--yes` was given or the user agrees on a terminal. */
export const confirmCost = async (cli: Cli, flags: Flags, cost: string): Promise<void> => {
  if (flags['yes']) return cli.say(cost)
  if (!cli.io.ask) throw usageError(`${cost}; pass --yes to continue`)
  if (!/^y(es)?$/i.test((await cli.io.ask(`${cost}. Continue? [y/N] `)).trim())) throw new CliError('cancelled; nothing was created')
}
