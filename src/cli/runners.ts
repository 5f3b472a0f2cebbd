/** `leasehold runners`. */
import type { Command } from 'commander'
import type { Column } from './output/table.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { exitCodes, usageError } from './support/errors.ts'
import { examples, wholeNumber, withConnection, withJson } from './support/options.ts'
import type { RunnerCheck } from '../runners/check.ts'

const columns: Column<RunnerCheck>[] = [
  { title: 'SET', cell: ({ project, set }) => (project === 'default' ? set : `${project}/${set}`) },
  { title: 'CHECK', cell: (row) => row.name },
  { title: 'RESULT', cell: (row) => row.level },
  { title: 'DETAILS', cell: (row) => row.message },
]

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      'Give each GitHub Actions job a new box, for the sets under "runners" in leasehold.yml. Runs until it is stopped. This preview has not run against GitHub.',
    )
    .option('--check', 'test the credentials, permissions and limits, and create nothing; exits 3 if a check fails')
    .option('--metrics-port <port>', 'serve Prometheus metrics at /metrics, without authentication', wholeNumber(1, 65_535))
    .option('--metrics-host <address>', 'address for the metrics', '127.0.0.1')
    .option('--log-level <level>', 'trace, debug, info, warn, error or silent (default info)')
  examples(
    withJson(withConnection(command)),
    'runners --check',
    'runners',
    'runners --config /etc/leasehold/leasehold.yml --metrics-port 7401',
  )
  act(command, async (given) => {
    const flags: Flags = { ...given, unapproved: 'use' }
    if (flags.json && !flags['check']) throw usageError('--json needs --check. The log is JSON whenever stderr is not a terminal')
    const { checkRunners, runRunners } = await import('../runners/controller.ts')
    if (!flags['check']) return runRunners(cli, flags)
    const checks = await cli.waiting(flags, 'Running checks', checkRunners(cli, flags))
    cli.list(flags, checks, columns, '')
    if (checks.some(({ level }) => level === 'error')) cli.exitCode = exitCodes.checkFailed
  })
}
