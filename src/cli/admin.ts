/** `leasehold admin lease-audit|leases|release|delete`: for administrators, over every owner and project. */
import type { Command } from 'commander'
import type { AuditRow, LeaseView } from '../model/wire/index.ts'
import { leaseStates } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { patiently, segment } from './support/http.ts'
import { defineList } from './leasing/lease-actions.ts'
import { describeLease } from './output/lease-text.ts'
import { examples, wholeNumber, withConnection, withDelete, withJson } from './support/options.ts'
import { emptyText } from './support/report-options.ts'
import { relative, stateStyle } from './output/text.ts'

export const define = (command: Command, cli: Cli): void => {
  examples(command, 'admin token create ci --expires 30d', 'admin removals list --stuck', 'admin audit verify')
  defineAudit(command.command('lease-audit'), cli)
  const leases = command
    .command('leases')
    .summary('List the leases of all owners')
    .description('List the leases of all owners, newest first.')
  defineList(leases, cli)
  examples(leases, 'admin leases --project default --limit 500')
  defineRelease(command.command('release'), cli)
  defineDelete(command.command('delete'), cli)
}

const audit = (flags: Record<string, unknown>, rows: readonly AuditRow[]): number | null =>
  flags['failOnLive'] ? rows.filter(({ cloudStatus }) => cloudStatus !== 'missing').length : null

const defineAudit = (command: Command, cli: Cli): void => {
  command
    .summary('Check leases with outstanding cleanup at their provider')
    .description(
      'List leases with outstanding cleanup, and the state of their resources at the provider. Without --state, list all of them, live ones first.',
    )
    .option('--state <state>', `filter by state: ${leaseStates.join(', ')}`)
    .option('--provider <provider>', 'filter by provider')
    .option('--owner <owner>', 'filter by owner')
    .option('--project <project>', 'filter by project')
    .option('--limit <n>', 'maximum number of rows (default 100)', wholeNumber(1, 500))
    .option('--fail-on-live', 'exit 1 if any resource exists or could not be checked')
  withJson(withConnection(command))
  examples(command, 'admin lease-audit', 'admin lease-audit --state expired --fail-on-live --json')
  act(command, async (flags) => {
    const state = flags['state'] as string | undefined
    if (state !== undefined && !leaseStates.some((one) => one === state))
      throw usageError(`--state must be one of ${leaseStates.join(', ')}`)
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    const filter = {
      state,
      provider: flags['provider'] as string | undefined,
      owner: flags['owner'] as string | undefined,
      project: project as string | undefined,
    }
    // Each row is looked up at its provider.
    const read = async (query: Record<string, string | number | undefined>): Promise<AuditRow[]> =>
      (await client.get<{ audits: AuditRow[] }>('/v1/admin/lease-audit', { query, deadlineMs: 300_000 })).audits
    const audits = await cli.waiting(flags, 'Checking providers', read({ ...filter, limit: flags['limit'] as number | undefined }))
    const now = cli.io.now()
    cli.list(
      flags,
      audits,
      [
        { title: 'LEASE', cell: (row) => row.leaseID },
        { title: 'SLUG', cell: (row) => row.slug },
        { title: 'STATE', cell: (row) => row.state, style: (row) => stateStyle(row.state) },
        { title: 'RESOURCE', cell: (row) => row.cloudID },
        {
          title: 'AT PROVIDER',
          cell: (row) => (row.cloudState === null ? row.cloudStatus : `${row.cloudStatus} (${row.cloudState})`),
          style: (row) => (row.cloudStatus === 'missing' ? 'dim' : 'red'),
        },
        { title: 'OUTSTANDING', cell: (row) => row.debt.join(',') },
        { title: 'ATTEMPTS', cell: (row) => row.cleanupAttempts, align: 'right' },
        { title: 'RETRY', cell: (row) => relative(row.cleanupRetryAt, now) },
        { title: 'MESSAGE', cell: (row) => row.message ?? row.cleanupError },
      ],
      await emptyText(
        flags,
        audits,
        filter,
        { none: 'no leases with outstanding cleanup', one: 'lease with outstanding cleanup', many: 'leases with outstanding cleanup' },
        (limit) => read({ limit }),
      ),
    )
    const live = audit(flags, audits)
    if (live !== null && live > 0) throw new CliError(`${live} of ${audits.length} resources exist or could not be checked`)
  })
}

const defineRelease = (command: Command, cli: Cli): void => {
  command
    .summary("Release any owner's lease")
    .description("Release any owner's lease. Its box is deleted unless the lease was created with --keep. Does not wait for the deletion.")
    .argument('<id>')
  withJson(withConnection(withDelete(command)))
  examples(command, 'admin release lh_0123456789ab --delete')
  act(command, async (flags, id = '') => {
    const { client } = await cli.session(flags)
    const body = typeof flags['delete'] === 'boolean' ? { delete: flags['delete'] } : {}
    const { lease } = (await client.call<{ lease: LeaseView }>('POST', `/v1/admin/leases/${segment(id)}/release`, { ...patiently, body }))
      .body
    cli.show(flags, lease, () => describeLease(cli, lease))
  })
}

const defineDelete = (command: Command, cli: Cli): void => {
  command
    .summary("Release any owner's lease and delete its box now")
    .description("Release any owner's lease and wait for its box to be deleted.")
    .argument('<id>')
    .option('--force', 'has no effect: the command never prompts')
  withJson(withConnection(command))
  examples(command, 'admin delete lh_0123456789ab')
  act(command, async (flags, id = '') => {
    const { client } = await cli.session(flags)
    const deleting = client.call<{ lease: LeaseView }>('POST', `/v1/admin/leases/${segment(id)}/delete`, { body: {}, deadlineMs: 300_000 })
    const { lease } = (await cli.waiting(flags, 'Deleting the box', deleting)).body
    cli.show(flags, lease, () => describeLease(cli, lease))
    if (lease.cleanup.state === 'failed')
      throw new CliError(`failed to delete the box of ${lease.id}: ${lease.cleanup.error ?? 'no reason given'}`, exitCodes.removalFailed)
  })
}
