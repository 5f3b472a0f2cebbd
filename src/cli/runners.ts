/** `leasehold runners`. */
import { setMaxListeners } from 'node:events'
import type { Command } from 'commander'
import type { Settings } from '../model/settings/config.ts'
import { parseRunners } from '../model/settings/runners.ts'
import type { RunnersOptions } from '../runners/controller.ts'
import { RunnersError } from '../runners/errors.ts'
import type { Column } from './output/table.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { catchInterrupts, signalStatus } from './support/interrupts.ts'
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
    await (flags['check'] ? check : run)(cli, flags).catch((error: unknown) => {
      if (!(error instanceof RunnersError)) throw error
      throw new CliError(error.message, error.code === 'invalid_settings' ? exitCodes.usage : exitCodes.failure)
    })
  })
}

const readOptions = async (cli: Cli, flags: Flags): Promise<RunnersOptions & { settings: Settings }> => {
  const { clientWith, findCoordinator, findToken } = await import('./support/session.ts')
  const { environment, folder } = cli.io
  const sets = parseRunners((await cli.settings(flags)).runners.value)
  if (sets.length === 0) throw usageError('no runner set is declared. Add "runners" to leasehold.yml; see docs/guide/runners.md')
  const { settings, client: usual } = await cli.session(flags)
  const coordinator = findCoordinator(settings)
  // The usual client keeps the token of every lease that it has created.
  const client = coordinator ? clientWith(coordinator, findToken(settings, coordinator), environment) : usual
  return { sets, client, data: settings.data, environment, folder, settings }
}

const check = async (cli: Cli, flags: Flags): Promise<void> => {
  const { checkRunners } = await import('../runners/controller.ts')
  const checks = await cli.waiting(flags, 'Running checks', checkRunners(await readOptions(cli, flags)))
  cli.list(flags, checks, columns, '')
  if (checks.some(({ level }) => level === 'error')) cli.exitCode = exitCodes.checkFailed
}

const run = async (cli: Cli, flags: Flags): Promise<void> => {
  const [{ runRunners }, { createLog }] = await Promise.all([import('../runners/controller.ts'), import('../telemetry/log.ts')])
  setMaxListeners(0)
  const options = await readOptions(cli, flags)
  const log = createLog(options.settings.logLevel.value)
  const port = flags['metricsPort'] as number | undefined
  const metrics = port === undefined ? null : { host: flags['metricsHost'] as string, port }
  const stopping = new AbortController()
  const interrupts = catchInterrupts()
  interrupts.handle((signal, count) => {
    if (count > 1) process.exit(signalStatus(signal))
    log.info('stopping; running jobs continue, and the next start takes over their leases')
    stopping.abort()
  })
  await runRunners({ ...options, log, metrics, signal: stopping.signal }).finally(() => interrupts.close())
}
