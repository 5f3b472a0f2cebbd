/** `leasehold usage`. */
import { Option, type Command } from 'commander'
import { amountText, sumByCurrency, toMicros } from '../model/cost.ts'
import type { UsageRow, UsageView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { csv } from './output/csv.ts'
import { examples, withConnection } from './support/options.ts'
import type { Column } from './output/table.ts'

const columns: Column<UsageRow>[] = [
  { title: 'PROJECT', cell: (row) => row.project },
  { title: 'OWNER', cell: (row) => row.ownerName ?? row.owner },
  { title: 'HOURS', cell: (row) => row.hours.toFixed(2), align: 'right' },
  { title: 'UNPRICED HOURS', cell: (row) => row.unpricedHours.toFixed(2), align: 'right' },
  {
    title: 'COST',
    cell: (row) => row.cost.map((sum) => amountText(sum, 'total')).join(' + ') || 'unknown',
    align: 'right',
  },
]

/** One line for each currency. Only an owner's first line has the hours, so that the columns can be summed. */
const csvOf = (rows: readonly UsageRow[], by: string[]): string =>
  csv([
    ['project', 'owner', ...by, 'hours', 'unpriced_hours', 'cost', 'currency', 'owner_name'],
    ...rows.flatMap(({ project, owner, ownerName = owner, label = null, hours, unpricedHours, cost }) =>
      (cost.length > 0 ? cost : [{ amount: null, currency: null }]).map(({ amount, currency }, index) => [
        project,
        owner,
        ...by.map(() => label),
        ...(index === 0 ? [hours, unpricedHours] : [null, null]),
        amount,
        currency,
        ownerName,
      ]),
    ),
  ])

export const define = (command: Command, cli: Cli): void => {
  command
    .description('Show machine hours and their cost by project and owner. Dates are UTC, as YYYY-MM-DD or YYYY-MM.')
    .option('--from <date>', 'start of the period (default: the start of this month)')
    .option('--to <date>', 'end of the period, not included (default: now)')
    .option('--project <name>', 'only this project')
    .option('--owner <name>', 'only this owner')
    .option('--by <label>', 'split each row by this lease label, such as repository')
    .option('--json', 'print JSON; same as -o json')
    .addOption(new Option('-o, --output <format>', 'output format').choices(['text', 'json', 'csv']))
    .on('option:output', (format: string) => command.setOptionValue('json', format === 'json'))
  examples(
    withConnection(command),
    'usage',
    'usage --by repository',
    'usage --project web --json',
    'usage --from 2026-11 --to 2026-12 -o csv',
  )
  act(command, async (flags) => {
    const given = ['from', 'to', 'project', 'owner', 'by'].flatMap((key) => (typeof flags[key] === 'string' ? [[key, flags[key]]] : []))
    const { client } = await cli.session(flags)
    const { usage, warnings = [] } = await client.get<{ usage: UsageView; warnings?: string[] }>('/v1/usage', {
      query: Object.fromEntries(given) as Record<string, string>,
    })
    for (const warning of warnings) cli.warn(warning)
    if (flags.json !== true) cli.say(`${usage.rows.length > 0 ? 'Usage' : 'No usage'} from ${usage.from} to ${usage.to}`)
    const by = typeof flags['by'] === 'string' ? [flags['by']] : []
    if (by.length > 0 && usage.rows.length > 0 && usage.rows.every(({ label }) => label === null))
      cli.warn(`no lease in this period has the label "${by[0]}"`)
    const shown = columns.toSpliced(2, 0, ...by.map((key): Column<UsageRow> => ({ title: key.toUpperCase(), cell: (row) => row.label })))
    cli.show(flags, usage, ({ rows }) => (flags['output'] === 'csv' ? csvOf(rows, by) : rows.length > 0 ? cli.table(shown, rows) : ''))
    const parts = usage.rows.flatMap(({ cost }) => cost).map(({ amount, currency }) => ({ currency, micros: toMicros(amount) }))
    const totals = sumByCurrency(parts).map((sum) => amountText(sum, 'total'))
    if (flags.json !== true && totals.length > 0) cli.say(`Total: ${totals.join(' + ')}`)
  })
}
