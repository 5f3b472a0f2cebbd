/** `leasehold cleanup`: takes back direct boxes whose time is up (leases R93-R100). */
import type { Command } from 'commander'
import type { Settings } from '../model/settings/config.ts'
import type { CleanupReport, CleanupRow } from '../model/direct/cleanup.ts'
import { act, type Cli } from './support/cli.ts'
import { exitCodes, usageError } from './support/errors.ts'
import { examples, positiveDuration, withConnection, withJson } from './support/options.ts'
import { proofMs } from './support/release-after-run.ts'
import { findCoordinator, readAdminToken } from './support/session.ts'
import { printable } from './support/text.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      'Takes back direct boxes whose labels say that their time is up, and finishes interrupted creates and removals. ' +
        'A box without a matching claim on this machine is only reported. Refused when a coordinator is configured.',
    )
    .option('--provider <provider>', 'only this provider (default: every one that was used from here)')
    .option('--dry-run', 'print the same decisions, and change nothing')
    .option('--wait-timeout <duration>', 'wait at most so long for the proof of each removal (default 30s)', positiveDuration)
  withJson(withConnection(command))
  examples(command, 'cleanup --dry-run', 'cleanup', 'cleanup --provider docker --json')
  command.addHelpText(
    'after',
    '\nExit codes: 1 something could not be read or does not match its claim, 2 a coordinator is configured,\n5 a removal was not proved in time, 7 a removal failed.',
  )
  act(command, async (flags) => {
    const settings = await cli.settings(flags)
    refuseCoordinator(settings)
    const { direct } = await cli.direct(settings)
    const report = await cli.waiting(
      flags,
      'Checking direct boxes',
      direct.cleanup({
        mode: flags['dryRun'] ? 'report' : 'delete',
        provider: flags['provider'] as string | undefined,
        waitMs: (flags['waitTimeout'] as number | undefined) ?? proofMs,
      }),
    )
    cli.exitCode = exitCodeOf(report)
    cli.show(flags, report, () => report.decisions.map(lineOf).join(''))
    if (flags.json) return
    for (const problem of report.problems) cli.warn(problem)
    for (const { leaseID, reason, outcome, error } of report.decisions) {
      if (reason === 'labels_unreadable')
        cli.warn(`${leaseID} can't be judged without its labels; if it is done with, "leasehold stop ${leaseID}" clears it away`)
      if (outcome !== 'failed' && outcome !== 'pending') continue
      const what = outcome === 'failed' ? 'failed' : 'is not proved yet'
      cli.warn(`the removal of ${leaseID} ${what}${error === null ? '' : `: ${error}`}. Its claim stays for the next cleanup`)
    }
    cli.say(summaryOf(report))
  })
}

/** leases R2, R93: reachable or not, and whatever `--direct` says. */
const refuseCoordinator = (settings: Settings): void => {
  const coordinator = findCoordinator(settings)
  if (coordinator === null) return
  const setting = settings.url.value === null ? `the file ${readAdminToken(settings.data.value).file}` : settings.url.origin
  throw usageError(
    `cleanup is for use without a coordinator, and ${coordinator.url} is configured by ${setting}. ` +
      'A coordinator takes back its own leases ("leasehold sweep"). For direct leases, say that there is none: "leasehold cleanup --url none"',
  )
}

const lineOf = ({ action, leaseID, slug, provider, cloudID, reason, why }: CleanupRow): string =>
  `${printable(`${action.padEnd(6)} lease=${leaseID ?? '-'} name=${slug ?? '-'} provider=${provider ?? '-'} id=${cloudID ?? '-'} reason=${reason} (${why})`)}\n`

const summaryOf = ({ decisions, dryRun }: CleanupReport): string => {
  if (decisions.length === 0) return 'no direct boxes or claims were found'
  const count = (action: CleanupRow['action']): number => decisions.filter((row) => row.action === action).length
  const chosen = count('delete') + count('forget')
  const rest = `${count('skip')} skipped, ${count('report')} reported`
  if (dryRun) return `dry run, nothing was changed: ${chosen} to clear away, ${rest}`
  if (chosen === 0) return `nothing to clear away, ${rest}`
  return `${decisions.filter((row) => row.outcome === 'gone').length} of ${chosen} proved gone, ${rest}`
}

const exitCodeOf = ({ decisions, problems }: CleanupReport): number => {
  if (decisions.some((row) => row.outcome === 'failed')) return exitCodes.removalFailed
  if (decisions.some((row) => row.outcome === 'pending')) return exitCodes.waitTimeout
  // In a shared account an unclaimed box is usually a colleague's.
  const troubled = decisions.some((row) => row.reason === 'labels_unreadable' || (row.action === 'report' && row.reason !== 'unclaimed'))
  return troubled || problems.length > 0 ? exitCodes.failure : exitCodes.ok
}
