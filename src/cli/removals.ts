/** `leasehold admin removals`: unfinished removals. Lists them when no subcommand is given. */
import type { Command } from 'commander'
import { counted } from '../lib/counted.ts'
import type { RemovalView } from '../model/wire/removals.ts'
import type { PruneItemView, PruneStatusView } from '../swarm/wire.ts'
import { define as defineSingle } from './removal.ts'
import { act, type Cli } from './support/cli.ts'
import { messageOf } from './support/errors.ts'
import { ApiError, type Client } from './support/http.ts'
import { examples, wholeNumber, withConnection, withJson } from './support/options.ts'
import { emptyText } from './support/report-options.ts'
import type { Column } from './output/table.ts'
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

/** Empty if the coordinator has no applications, or the token may not read them. */
const swarmRemovals = async (cli: Cli, client: Client): Promise<PruneItemView[]> => {
  try {
    const { status } = await client.get<{ status: PruneStatusView }>('/v1/prune/status')
    return status.sweeps
      .flatMap(({ items }) => items)
      .filter(({ removal, stage }) => removal !== null && stage !== 'gone' && stage !== 'withdrawn')
  } catch (error) {
    const isExpected = error instanceof ApiError && ['applications_disabled', 'forbidden', 'not_found'].includes(error.code)
    if (!isExpected) cli.warn(`the removals on Swarms could not be read: ${messageOf(error)}`)
    return []
  }
}

const swarmColumns: Column<PruneItemView>[] = [
  { title: 'ID', cell: (one) => one.removal },
  { title: 'STATE', cell: (one) => one.stage },
  { title: 'SWARM RELEASE', cell: (one) => one.release },
  { title: 'REMAINING', cell: (one) => one.objects.filter(({ gone }) => !gone).length, align: 'right' },
  { title: 'REASON', cell: (one) => one.why },
]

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
    const onSwarms = project === undefined ? await swarmRemovals(cli, client) : []
    const none = onSwarms.length > 0 ? 'no open removals of machines' : 'no open removals'
    const now = cli.io.now()
    cli.list(
      flags,
      removals,
      [
        { title: 'ID', cell: (one) => one.id },
        { title: 'STATE', cell: (one) => `${one.state}${one.stuck ? ' (stuck)' : ''}`, style: (one) => stateStyle(one.state) },
        { title: 'NAME', cell: (one) => one.name },
        { title: 'LEASE', cell: (one) => (one.leaseSlug ? `${one.leaseSlug} (${one.leaseID})` : one.leaseID) },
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
      await emptyText(flags, removals, filter, { none, one: 'open removal' }, (limit) => read({ limit })),
    )
    if (onSwarms.length === 0) return
    if (!flags.json && !filter.stuck) cli.io.out(`${removals.length > 0 ? '\n' : ''}${cli.table(swarmColumns, onSwarms)}`)
    cli.say(`${counted(onSwarms.length, 'unfinished removal')} on Swarms; see "leasehold swarm status${flags.json ? ' --json' : ''}"`)
  })
}
