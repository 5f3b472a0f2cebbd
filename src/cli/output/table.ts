import { paint, printable, type Style } from './text.ts'

export interface Column<Row> {
  title: string
  cell: (row: Row) => string | number | null | undefined
  style?: (row: Row) => Style | null
  align?: 'right'
  /** A narrow terminal omits such columns until the rest fits, the lowest number first. */
  optional?: number
}

const blankToDash = (value: string | number | null | undefined): string => {
  const text = printable(String(value ?? ''))
  return text === '' ? '-' : text
}

const gap = '  '
/** A last column is not wrapped into less than this. */
const narrowestWrap = 30

/** Breaks at spaces, and inside a word only if it is longer than a line. */
const wrap = (text: string, width: number): string[] =>
  text.match(new RegExp(`\\S.{0,${Math.max(0, width - 1)}}(?= |$)|\\S{1,${Math.max(1, width)}}`, 'gu')) ?? []

/** How many leading columns fit side by side; at least one. */
const fitting = (widths: readonly number[], limit: number): number => {
  const tooWide = widths.findIndex((_, at) => widths.slice(0, at + 1).reduce((sum, one) => sum + one, gap.length * at) > limit)
  return tooWide === -1 ? widths.length : Math.max(1, tooWide)
}

/**
 * A table for people: a heading, columns as wide as their widest cell, two spaces between. Ends with a line break.
 * No cell is cut to fit `limit`: optional columns are omitted, the last column wraps, and other columns without room follow their row
 * as `title: value`.
 */
export const renderTable = <Row>(columns: readonly Column<Row>[], rows: readonly Row[], colours: boolean, limit = Infinity): string => {
  const cells = rows.map((row) => columns.map((column) => blankToDash(column.cell(row))))
  const widths = columns.map((column, at) => cells.reduce((most, line) => Math.max(most, line[at]?.length ?? 0), column.title.length))
  const last = columns.length - 1
  const lastStart = widths.slice(0, last).reduce((sum, one) => sum + one + gap.length, 0)
  const fits = fitting(widths, limit)
  if (fits < columns.length && columns.some(({ optional }) => optional !== undefined)) {
    const empty = columns.find((_, at) => cells.every((line) => line[at] === '-'))
    const omitted = empty ?? columns.toSorted((a, b) => (a.optional ?? Infinity) - (b.optional ?? Infinity))[0]
    return renderTable(
      columns.filter((column) => column !== omitted),
      rows,
      colours,
      limit,
    )
  }
  const wrapsLast = fits === last && limit - lastStart >= narrowestWrap
  const shown = wrapsLast ? columns.length : fits
  const join = (texts: readonly string[], styleOf: (column: Column<Row>) => Style | null): string =>
    columns
      .slice(0, shown)
      .map((column, at) => {
        const [text = '', width = 0] = [texts[at], widths[at]]
        const placed = column.align === 'right' ? text.padStart(width) : text.padEnd(at === shown - 1 ? 0 : width)
        const style = styleOf(column)
        return style === null ? placed : paint(colours, style, placed)
      })
      .join(gap)
      .trimEnd()
  const linesOf = (texts: string[], row: Row): string[] => {
    const styleOf = (column: Column<Row>): Style | null => column.style?.(row) ?? null
    if (wrapsLast) {
      const [first = '', ...more] = wrap(texts[last] ?? '', limit - lastStart)
      return [join(texts.with(last, first), styleOf), ...more.map((line) => ' '.repeat(lastStart) + line)]
    }
    const below = columns.flatMap(({ title }, at) => (at < shown || texts[at] === '-' ? [] : `${title.toLowerCase()}: ${texts[at]}`))
    const more = below.length === 0 ? [] : wrap(below.join('; '), limit - gap.length)
    return [join(texts, styleOf), ...more.map((line) => gap + line)]
  }
  const heading = join(
    columns.map(({ title }) => title),
    () => 'bold',
  )
  return `${[heading, ...cells.flatMap((texts, at) => linesOf(texts, rows[at] as Row))].join('\n')}\n`
}

/** Names and values below each other, for one object. Lines without a value are left out. */
export const renderFields = (fields: readonly (readonly [string, string | number | null | undefined])[], colours: boolean): string => {
  const present = fields.filter(([, value]) => value !== null && value !== undefined && value !== '')
  const width = Math.max(0, ...present.map(([name]) => name.length))
  return present.map(([name, value]) => `${paint(colours, 'bold', name.padEnd(width))}  ${printable(String(value))}\n`).join('')
}
