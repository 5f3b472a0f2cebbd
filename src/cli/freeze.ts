/** `leasehold freeze`: the stop switch. No removal begins in a frozen scope. */
import type { Command } from 'commander'
import type { FreezeView } from '../model/wire/status.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import { segment, type Client } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { reportShortfall, reportUnrestored } from './support/shortfall.ts'
import { printable, relative } from './output/text.ts'

const listFreezes = async (client: Client): Promise<FreezeView[]> => (await client.get<{ freezes: FreezeView[] }>('/v1/freezes')).freezes

const lift = async (cli: Cli, flags: Flags): Promise<void> => {
  const { client } = await cli.session(flags)
  const scope = (flags['scope'] as string | undefined) ?? '*'
  const options = flags['reason'] === undefined ? {} : { body: { reason: flags['reason'] } }
  const answer = (await client.call<{ freeze?: FreezeView }>('DELETE', `/v1/freezes/${segment(scope)}`, options)).body
  cli.show(flags, answer.freeze ?? answer, () => `Lifted ${scope === '*' ? 'the global freeze' : `the freeze of ${scope}`}.\n`)
  reportUnrestored(cli, answer.freeze)
}

export const define = (command: Command, cli: Cli): void => {
  command
    .option('--scope <scope>', 'only this scope (default: all scopes)')
    .option('--reason <text>', 'reason, shown on every blocked deletion (required to freeze)')
    .option('--list', 'list active freezes')
    .option('--lift', 'lift the freeze and resume deletions')
  withJson(withConnection(command))
  examples(command, 'freeze --reason "provider outage"', 'freeze --list', 'freeze --lift')
  act(command, async (flags) => {
    if (flags['lift'] && flags['list']) throw usageError('--lift and --list cannot be combined')
    if (flags['lift']) return await lift(cli, flags)
    if (!flags['list'] && !flags['reason']) throw usageError('--reason TEXT is required')
    if (flags['list'] && (flags['reason'] !== undefined || flags['scope'] !== undefined))
      throw usageError('--list cannot be combined with --scope or --reason')
    const { client } = await cli.session(flags)
    if (!flags['list']) {
      const body = { ...(flags['scope'] === undefined ? {} : { scope: flags['scope'] }), reason: flags['reason'] }
      const scope = typeof flags['scope'] === 'string' ? flags['scope'] : '*'
      // A second freeze replaces the reason. Only the text output points that out.
      const before = flags.json ? undefined : (await listFreezes(client)).find((one) => one.scope === scope)
      const answer = (await client.call<{ freeze?: FreezeView }>('POST', '/v1/freezes', { body })).body
      if (answer.freeze) reportShortfall(cli, answer.freeze, 'freeze')
      const what = scope === '*' ? 'all scopes' : scope
      cli.show(flags, answer.freeze ?? answer, () =>
        before === undefined
          ? `Froze ${what}. No deletion starts until "leasehold freeze --lift${scope === '*' ? '' : ` --scope ${scope}`}".\n`
          : `Updated the reason for the freeze of ${what}, set by ${printable(before.createdBy)} at ${before.createdAt} (was: ${printable(before.reason)}).\n`,
      )
      return
    }
    const freezes = await listFreezes(client)
    const now = cli.io.now()
    cli.list(
      flags,
      freezes,
      [
        { title: 'SCOPE', cell: (one) => (one.scope === '*' ? 'all scopes' : one.scope) },
        { title: 'REASON', cell: (one) => one.reason },
        { title: 'BY', cell: (one) => one.createdBy },
        { title: 'SINCE', cell: (one) => relative(one.createdAt, now) },
      ],
      'no active freezes',
    )
  })
}
