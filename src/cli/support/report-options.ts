/** The filters of reports, in every command that lists: what is shown, never what is deleted. */
import { InvalidArgumentError, type Command } from 'commander'
import { counted } from '../../lib/counted.ts'
import { parseLabel } from '../../model/reports/filter.ts'
import type { Cli, Flags } from './cli.ts'
import { usageError } from './errors.ts'
import { wholeSeconds } from './options.ts'
import type { Column } from '../output/table.ts'

type Row = { unknown?: string[] }

const once = (value: string, before: string | undefined): string => {
  if (before !== undefined) throw new InvalidArgumentError('This filter can be given only once.')
  return value
}

/** Unless the command has them already: `--project`, `--owner`. */
export const withReportFilters = (command: Command, age: string): Command => {
  const known = new Set(command.options.map((option) => option.attributeName()))
  const add = (name: string, flags: string, text: string): void => void (known.has(name) || command.option(flags, text, once))
  add('project', '--project <project>', 'filter by project')
  add('owner', '--owner <owner>', 'filter by owner')
  add('kind', '--kind <kind>', 'filter by resource kind')
  add('label', '--label <key=value>', 'filter by label')
  command.option('--older-than <duration>', `only those ${age} at least this long ago, such as 2h`, wholeSeconds)
  return command
}

/** The query of the API. */
export const reportQuery = (flags: Flags): Record<string, string | number | undefined> => {
  const label = flags['label'] as string | undefined
  if (label !== undefined && parseLabel(label) === null) throw usageError(`--label must be key=value, not ${JSON.stringify(label)}`)
  return {
    project: flags['project'] as string | undefined,
    owner: flags['owner'] as string | undefined,
    kind: flags['kind'] as string | undefined,
    label,
    olderThanSeconds: flags['olderThan'] as number | undefined,
  }
}

/** A column of the filters that could not be evaluated, if there are any. */
export const unknownColumn = <R extends Row>(rows: readonly R[]): Column<R>[] =>
  rows.some((row) => row.unknown !== undefined)
    ? [{ title: 'UNKNOWN', cell: (row) => row.unknown?.join(', ') ?? '', style: () => 'yellow' }]
    : []

/** Reports how many rows are shown only because a filter could not be evaluated. */
export const sayUnknown = (cli: Cli, rows: readonly Row[]): void => {
  const unknown = rows.filter((row) => row.unknown !== undefined)
  if (unknown.length === 0) return
  const what = [...new Set(unknown.flatMap((row) => row.unknown ?? []))].toSorted().join(' or ')
  cli.say(
    `${unknown.length} of ${counted(rows.length, 'row')} ${unknown.length === 1 ? 'is' : 'are'} included because the ${what} is unknown`,
  )
}

/** As many as a list gives at once. */
const mostCounted = 500

/**
 * The message for an empty list. With a filter it counts the unfiltered rows, so an empty result never sounds as if all were well. @param
 * filter the active filters; undefined values are ignored @param all reads the unfiltered list, up to `limit`
 */
export const emptyText = async (
  flags: Flags,
  rows: readonly unknown[],
  filter: Readonly<Record<string, unknown>>,
  { none, one, many }: { none: string; one: string; many?: string },
  all: (limit: number) => Promise<readonly unknown[]>,
): Promise<string> => {
  if (flags.json || rows.length > 0 || Object.values(filter).every((value) => value === undefined)) return none
  const there = (await all(mostCounted)).length
  if (there === 0) return none
  return `nothing matches the filter (${there === mostCounted ? `${there} or more ${many ?? `${one}s`}` : counted(there, one, many)} in total)`
}
