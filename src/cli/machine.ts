/** `leasehold machine cleanup`: an alias of `cleanup`. */
import type { Command } from 'commander'
import { define as defineCleanup } from './cleanup.ts'
import type { Cli } from './support/cli.ts'

export const define = (command: Command, cli: Cli): void =>
  defineCleanup(command.command('cleanup').summary('Alias: use "leasehold cleanup"'), cli)
