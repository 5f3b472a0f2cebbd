/** `leasehold sweep list|show`: reports of past sweeps. */
import type { Command } from 'commander'
import { briefDuration } from '../lib/duration.ts'
import type { SweepView } from '../model/wire/index.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { segment } from './support/http.ts'
import { examples, wholeNumber, withConnection, withJson } from './support/options.ts'
import { dismissedIn } from './output/review-findings-text.ts'
import { describeSweep, outcomeStyle } from './output/sweep-text.ts'
import { relative } from './output/text.ts'
import { sweepStatus } from '../model/status/sweep.ts'

const took = (one: SweepView): string =>
  one.startedAt === null || one.endedAt === null ? '' : briefDuration(Date.parse(one.endedAt) - Date.parse(one.startedAt))

const coverage = (one: SweepView): string =>
  one.cells.length === 0 ? '' : `${one.cells.filter((cell) => cell.state === 'complete').length}/${one.cells.length} complete`

const show = async (cli: Cli, { project: _, ...flags }: Flags, id: string): Promise<void> => {
  const { client } = await cli.session(flags)
  const { sweep } = await client.get<{ sweep: SweepView }>(`/v1/sweeps/${segment(id)}`)
  const dismissed = await dismissedIn(client, flags['json'] === true ? [] : [sweep])
  cli.show(flags, sweep, () => describeSweep(cli, sweep, { detail: 'full', dismissed: dismissed.get(sweep) }))
}

export const defineShow = (command: Command, cli: Cli): void => {
  command.summary('Show a sweep report').description('Show the report of a past sweep.').argument('<id>')
  withJson(withConnection(command))
  examples(command, 'sweep show sw_0190f3c2a1b47d4c8e5f60718293a4b5')
  act(command, (flags, id = '') => show(cli, flags, id))
}

export const defineList = (command: Command, cli: Cli): void => {
  command
    .option('--backend <backend>', 'filter by backend')
    .option('--project <project>', 'filter by project')
    .option('--limit <n>', 'maximum number of rows (default 100)', wholeNumber(1, 500))
  withJson(withConnection(command))
  examples(command, 'sweep list', 'sweep list --backend sim --limit 5 -o json')
  act(command, async (flags) => {
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    const query = { backend: flags['backend'] as string, project: project as string, limit: flags['limit'] as number }
    const { sweeps } = await client.get<{ sweeps: SweepView[] }>('/v1/sweeps', { query })
    const dismissed = await dismissedIn(client, flags['json'] === true ? [] : sweeps)
    const outcome = (one: SweepView): string => sweepStatus(one, false, dismissed.get(one)).text
    const now = cli.io.now()
    cli.list(
      flags,
      sweeps,
      [
        { title: 'ID', cell: (one) => one.id },
        { title: 'BACKEND', cell: (one) => `${one.project}/${one.backend}` },
        { title: 'OUTCOME', cell: outcome, style: (one) => outcomeStyle(outcome(one)) },
        { title: 'MODE', cell: (one) => one.mode },
        { title: 'STARTED', cell: (one) => relative(one.startedAt, now) },
        { title: 'TOOK', cell: took },
        { title: 'RESOURCES', cell: (one) => one.counts.listed, align: 'right' },
        { title: 'COVERAGE', cell: coverage },
        { title: 'DELETIONS STARTED', cell: (one) => one.plan?.removals.length ?? 0, align: 'right' },
        {
          title: 'ISSUES',
          cell: (one) =>
            [
              ...(one.error === null ? [] : [one.error]),
              ...one.why.filter((why) => one.error === null || why !== 'the listing failed'),
            ].join('; '),
        },
      ],
      'no sweeps yet; "leasehold sweep" sweeps now, and "leasehold explain PROJECT/BACKEND" shows when the first is due',
    )
  })
}
