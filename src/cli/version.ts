/** `leasehold version`. */
import type { Command } from 'commander'
import { act, type Cli } from './support/cli.ts'
import { examples, withJson } from './support/options.ts'
import { packageVersion } from '../lib/package.ts'

export const define = (command: Command, cli: Cli): void => {
  command.description('Print the version of this CLI. "leasehold status" shows the version of the coordinator.')
  examples(withJson(command), 'version', 'version -o json')
  act(command, (flags) => cli.show(flags, { version: packageVersion() }, ({ version }) => `${version}\n`))
}
