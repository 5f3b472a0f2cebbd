/** The start of a coordinator, with leases or for applications alone: every setting is checked before anything is opened or locked. */
import { Option, type Command } from 'commander'
import { refusedVariables, unknownVariables, unknownVariableText } from '../../model/settings/environment.ts'
import { otherToolWarnings } from '../../model/settings/other-tools.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { withAppSet, withConnection } from '../support/options.ts'
import { providerNames } from '../../providers/registry.ts'
import { readPruneSettings } from '../swarm/config.ts'
import { readRateSettings } from '../../leasing/settings/rates.ts'
import type { ServeOptions } from './serve-options.ts'
import { readSweepSettings } from './sweep-config.ts'

export const withServe = (command: Command): Command =>
  withConnection(
    withAppSet(
      command
        .option('--host <address>', 'address to listen on (default 127.0.0.1)')
        .option('--port <port>', 'port to listen on (default 7400; 0 picks a free port)')
        .addOption(new Option('--log-level <level>', 'minimum log level (default info)')),
    ),
  )

/** @throws CliError exit 2 for an invalid setting, which stops the start */
export const serveOptions = async (cli: Cli, flags: Flags, work: ServeOptions['work']): Promise<ServeOptions> => {
  const settings = await cli.settings({ ...flags, unapproved: 'approve' })
  const unknown = unknownVariables(cli.io.environment, providerNames)
  const refused = refusedVariables(unknown)
  if (refused !== null) throw usageError(refused)
  for (const one of unknown) cli.warn(unknownVariableText(one))
  for (const one of otherToolWarnings(cli.io.environment, providerNames)) cli.warn(one)
  const { prune, warnings } = readPruneSettings(settings, cli.io.environment)
  if (prune === null && work === 'applications')
    throw usageError('no app set is configured: use --appset-file, --appset-dir or --appset-repo')
  for (const one of warnings) cli.warn(one)
  return {
    settings,
    sweeps: readSweepSettings(cli.io.environment, flags['allowZeroGrace'] === true, settings.sweeps),
    rates: readRateSettings(cli.io.environment),
    prune,
    work,
  }
}
