/** `leasehold admin removals`: unfinished removals. Lists them when no subcommand is given. */
import type { Command } from 'commander'
import type { RemovalView } from '../model/wire/removals.ts'
import { define as defineSingle } from './removal.ts'
import { act, type Cli } from './support/cli.ts'
import { examples, wholeNumber, withConnection, withJson } from './support/options.ts'
import { emptyText } from './support/report-options.ts'
import { relative, stateStyle } from './output/text.ts'

export const define = (command: Command, cli: Cli): void => {
  defineList(
    command
      .command('list')
      .summary('List unfinished removals')
      .description('List removals whose deletion is not verified yet, stuck ones first.'),
    cli,
  )
  defineSingle(command, cli)
  defineList(command, cli)
}

const defineList = (command: Command, cli: Cli): void => {
  command
    .option('--stuck', 'only removals that need manual review')
    .option('--project <project>', 'filter by project')
    .option('--limit <n>', 'maximum number of rows (default 100)', wholeNumber(1, 500))
  withJson(withConnection(command))
  examples(command, 'admin removals list', 'admin removals list --stuck -o json')
  act(command, async (flags) => {
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    const filter = { project: project as string | undefined, stuck: flags['stuck'] === true ? true : undefined }
    const read = async (query: Record<string, string | number | boolean | undefined>): Promise<RemovalView[]> =>
      (await client.get<{ removals: RemovalView[] }>('/v1/removals', { query })).removals
    const removals = await read({ ...filter, limit: flags['limit'] as number | undefined })
    const now = cli.io.now()
    cli.list(
      flags,
      removals,
      [
        { title: 'ID', cell: (one) => one.id },
        { title: 'STATE', cell: (one) => `${one.state}${one.stuck ? ' (stuck)' : ''}`, style: (one) => stateStyle(one.state) },
        { title: 'NAME', cell: (one) => one.name },
        { title: 'OWNER', cell: (one) => one.ownerName ?? one.owner },
        { title: 'CAUSE', cell: (one) => one.cause },
        { title: 'SINCE', cell: (one) => relative(one.openedAt, now) },
        {
          title: 'REMAINING',
          cell: (one) => (one.members.length === 0 ? '-' : one.members.filter((member) => member.state !== 'gone').length),
          align: 'right',
        },
        { title: 'REASON', cell: (one) => one.reason },
        { title: 'NEXT STEP', cell: (one) => one.nextStep },
      ],
      await emptyText(flags, removals, filter, { none: 'no open removals', one: 'open removal' }, (limit) => read({ limit })),
    )
  })
}
