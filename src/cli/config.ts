/** `leasehold admin config`: every setting, its value and where it comes from. Secrets are `***`. */
import { Option, type Command } from 'commander'
import { isMapping, parseMapping } from '../lib/mapping.ts'
import type { InstallationId } from '../model/ids.ts'
import { warningOf } from '../model/lease/limit-gaps.ts'
import { unknownVariables, unknownVariableText } from '../model/settings/environment.ts'
import { environmentOf, settingNames, shownValue } from '../model/settings/config.ts'
import { ineffectiveSettings, projectsWithoutBackend } from '../model/settings/ineffective.ts'
import type { SweepSettings } from '../model/settings/sweep.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { messageOf } from './support/errors.ts'
import { examples, withAppSet, withConnection, withJson } from './support/options.ts'
import { readPruneSettings } from './swarm/config.ts'
import { loadProviders, providerNames } from '../providers/registry.ts'
import { findCoordinator, findToken, type Coordinator } from '../leasing/session.ts'
import { whoseSweeps } from './settings/sweep-source.ts'
import { readRateSettings } from '../leasing/settings/rates.ts'
import { rateRows, readSweepSettings, sweepRows } from './settings/sweep-config.ts'

interface Row {
  name: string
  value: string | number | boolean | null
  origin: string
  /** The environment variable that sets it. */
  environment: string
}

const problemOf = (read: () => unknown): string | null => {
  try {
    read()
    return null
  } catch (error) {
    return messageOf(error)
  }
}

const longestShown = 80

/** A row for each value of a mapping, named by its path. */
const leavesOf = (row: Row, value: unknown = parseMapping(String(row.value)) ?? row.value): Row[] => {
  const isNested = isMapping(value) || (Array.isArray(value) && value.some(isMapping))
  const entries = isNested ? Object.entries(value) : []
  if (entries.length > 0) return entries.flatMap(([key, inner]) => leavesOf({ ...row, name: `${row.name}.${key}` }, inner))
  if (value === row.value || typeof value === 'boolean' || value === null) return [{ ...row, value: value as Row['value'] }]
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  return [{ ...row, value: text.length > longestShown ? `${text.slice(0, longestShown - 1)}…` : text }]
}

/** Showing a file does not approve it, so a coordinator that only an unapproved file selects gets no request. */
const compareSweeps = async (cli: Cli, flags: Flags, shown: Coordinator, sweeps: Map<string, SweepSettings>): Promise<string> => {
  const approved = await cli.settings({ ...flags, unapproved: 'ignore' })
  if (findCoordinator(approved)?.url === shown.url) return whoseSweeps((await cli.connect(approved)).client, sweeps)
  return `${shown.url} was not contacted, because this folder's configuration file is not approved; other commands ask first`
}

export const define = (command: Command, cli: Cli): void => {
  command
    .option('--host <address>', 'address that serve listens on')
    .option('--port <port>', 'port that serve listens on')
    .addOption(new Option('--log-level <level>', 'minimum log level of serve'))
    .option('--project <project>', 'project for new leases')
    .option('--allow-zero-grace', 'as for serve: allow a grace period of 0 in delete mode')
  withJson(withConnection(withAppSet(command)))
  examples(command, 'admin config', 'admin config --json')
  act(command, async (flags) => {
    const settings = await cli.settings({ ...flags, unapproved: 'use' })
    if (settings.backends.value !== null) {
      const data = settings.data.value
      const { checkDeclared } = await import('./settings/declared.ts')
      checkDeclared(settings, await loadProviders({ dataFolder: data, boxesFolder: data, installation: '' as InstallationId }))
    }
    const coordinator = findCoordinator(settings)
    const token = coordinator ? findToken(settings, coordinator) : null
    const rows = settingNames.map((name): Row => {
      const { value, origin } = settings[name]
      const row = { name, value: shownValue(name, value), origin, environment: environmentOf(name) }
      // What the CLI would use where nothing is set: the coordinator of this machine and its first token.
      if (name === 'url' && value === null && coordinator) return { ...row, value: coordinator.url, origin: coordinator.origin }
      if (name === 'token' && value === null && token?.token) return { ...row, value: '***', origin: token.origin }
      return row
    })
    const sweeps = readSweepSettings(cli.io.environment, true, settings.sweeps)
    for (const one of unknownVariables(cli.io.environment, providerNames)) cli.warn(unknownVariableText(one))
    if (flags['json'] !== true && coordinator !== null) cli.warn(await compareSweeps(cli, flags, coordinator, sweeps))
    for (const one of [...ineffectiveSettings(settings), ...projectsWithoutBackend(settings)]) cli.warn(warningOf(one))
    for (const refused of [
      flags['allowZeroGrace'] === true ? null : problemOf(() => readSweepSettings(cli.io.environment, false, settings.sweeps)),
      problemOf(() => readPruneSettings(settings, cli.io.environment).warnings.forEach((one) => cli.warn(one))),
    ])
      if (refused !== null) cli.warn(`serve would fail to start: ${refused}`)
    cli.list(
      flags,
      [
        ...(flags.json ? rows : rows.flatMap((row) => leavesOf(row))),
        ...sweepRows(sweeps),
        ...rateRows(readRateSettings(cli.io.environment)),
      ],
      [
        { title: 'SETTING', cell: (row) => row.name },
        { title: 'VALUE', cell: (row) => (typeof row.value === 'boolean' ? (row.value ? 'on' : 'off') : row.value) },
        { title: 'FROM', cell: (row) => row.origin },
        { title: 'VARIABLE', cell: (row) => row.environment },
      ],
      '',
    )
  })
}
