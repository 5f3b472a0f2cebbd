/** `leasehold runners`. */
import { manualPage } from '../lib/package.ts'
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

const shownName = (project: string, set: string): string => (project === 'default' ? set : `${project}/${set}`)

const columns: Column<RunnerCheck>[] = [
  { title: 'SET', cell: ({ project, set }) => shownName(project, set) },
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
    .option('--boot', 'with --check: also lease one box for each set, try the runner in it, and delete it')
    .option('--delete-set <name>', "delete this set's scale set at GitHub and release its idle boxes; its controller must be stopped")
    .option('--metrics-port <port>', 'serve Prometheus metrics at /metrics, without authentication', wholeNumber(1, 65_535))
    .option('--metrics-host <address>', 'address for the metrics', '127.0.0.1')
    .option('--log-level <level>', 'trace, debug, info, warn, error or silent (default info)')
  examples(
    withJson(withConnection(command)),
    'runners --check',
    'runners --check --boot',
    'runners',
    'runners --config /etc/leasehold/leasehold.yml --metrics-port 7401',
    'runners --delete-set leasehold',
  )
  act(command, async (given) => {
    const flags: Flags = { ...given, unapproved: 'use' }
    const isDelete = flags['deleteSet'] !== undefined
    if (flags['boot'] && !flags['check']) throw usageError('--boot needs --check')
    if (isDelete && flags['check']) throw usageError('--delete-set cannot be combined with --check')
    if (flags.json && !flags['check'] && !isDelete)
      throw usageError('--json needs --check or --delete-set. The log is JSON whenever stderr is not a terminal')
    try {
      if (flags['check']) await check(cli, flags)
      else if (isDelete) await deleteSet(cli, flags)
      else await run(cli, flags)
    } catch (error) {
      if (!(error instanceof RunnersError)) throw error
      throw new CliError(error.message, error.code === 'invalid_settings' ? exitCodes.usage : exitCodes.failure)
    }
  })
}

const tokenAdvice =
  'The controller needs a Leasehold token, not a GitHub token, in LEASEHOLD_TOKEN. An admin creates one with "leasehold admin token create runners --project PROJECT"'

const readOptions = async (cli: Cli, flags: Flags): Promise<RunnersOptions & { settings: Settings }> => {
  const { clientWith, findCoordinator, findToken } = await import('../leasing/session.ts')
  const { environment, folder } = cli.io
  const sets = parseRunners((await cli.settings(flags)).runners.value)
  if (sets.length === 0)
    throw usageError(`no runner set is declared. Add "runners" to leasehold.yml; see ${manualPage('guide/runners.md')}`)
  const { settings, client: usual } = await cli.session(flags)
  const coordinator = findCoordinator(settings)
  const options = { sets, data: settings.data, environment, folder, settings }
  if (!coordinator) return { ...options, client: usual }
  const { token, hint } = findToken(settings, coordinator)
  // The usual client keeps the token of every lease that it has created.
  return { ...options, client: clientWith(coordinator, { token, hint: `${hint}. ${tokenAdvice}` }, environment) }
}

const check = async (cli: Cli, flags: Flags): Promise<void> => {
  const { checkRunners } = await import('../runners/controller.ts')
  const options = await readOptions(cli, flags)
  const boot = flags['boot'] === true
  const stopping = new AbortController()
  const interrupts = boot ? catchInterrupts() : null
  interrupts?.handle((signal, count) => {
    if (count > 1) process.exit(signalStatus(signal))
    cli.say('interrupted; releasing the boxes')
    stopping.abort(new Error('interrupted'))
  })
  const checking = checkRunners({ ...options, boot, signal: stopping.signal }).finally(() => interrupts?.close())
  const checks = await cli.waiting(flags, boot ? 'Running checks and booting a box' : 'Running checks', checking)
  cli.list(flags, checks, columns, '')
  if (checks.some(({ level }) => level === 'error')) cli.exitCode = exitCodes.checkFailed
}

const deleteSet = async (cli: Cli, flags: Flags): Promise<void> => {
  const { deleteRunnerSet } = await import('../runners/controller.ts')
  const options = await readOptions(cli, flags)
  const name = String(flags['deleteSet'])
  const set = options.sets.find((one) => `${one.project}/${one.name}` === (name.includes('/') ? name : `default/${name}`))
  if (!set) {
    const declared = options.sets.map((one) => shownName(one.project, one.name)).join(', ')
    throw usageError(
      `no runner set "${name}" is declared. Declared sets: ${declared}. An entry under "runners" must stay until its scale set is deleted`,
    )
  }
  cli.show(flags, await deleteRunnerSet(options, set), ({ scaleSetID, releasedLeases }) =>
    scaleSetID === null
      ? `Runner group "${set.group}" has no scale set ${set.name}.\n`
      : `Deleted scale set ${set.name} (id ${scaleSetID}). Leases released: ${releasedLeases.length}.\n`,
  )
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
