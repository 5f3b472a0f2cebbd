import type { Cli, Flags } from './cli.ts'
import { CliError, usageError } from './errors.ts'

/** False without a terminal. */
export const agrees = async ({ io }: Cli, question: string): Promise<boolean> => {
  const answer = await io.ask?.(`${question} [y/N] `)
  return /^y(es)?$/i.test(answer?.trim() ?? '')
}

/** States a consequence, and returns only if `--yes` was given or the user agrees on a terminal. */
export const confirm = async (cli: Cli, flags: Flags, consequence: string, action: string): Promise<void> => {
  if (flags['yes']) return cli.say(consequence)
  if (!cli.io.ask) throw usageError(`${consequence}; pass --yes to continue`)
  if (!(await agrees(cli, `${consequence}. Continue?`))) throw new CliError(`cancelled; nothing was ${action}`)
}

export const confirmCost = (cli: Cli, flags: Flags, cost: string): Promise<void> => confirm(cli, flags, cost, 'created')
