/** `leasehold unfreeze`, a hidden alias of `freeze --lift`. */
import type { Command } from 'commander'
import { lift } from './freeze.ts'
import { act, type Cli } from './support/cli.ts'
import { examples, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command.option('--scope <scope>', 'only this scope (default: the global freeze)').option('--reason <text>', 'reason for the audit log')
  withJson(withConnection(command))
  examples(command, 'freeze --lift --reason "outage over"')
  act(command, (flags) => lift(cli, flags))
}
