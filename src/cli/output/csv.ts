/** RFC 4180 CSV that is safe to open in a spreadsheet. */
import { printable } from './text.ts'

/** An apostrophe keeps a spreadsheet from running text as a formula. Some locales split at semicolons despite the quotes. */
const cell = (value: string | number | null): string => {
  if (typeof value !== 'string') return String(value ?? '')
  const inert = printable(value).replace(/(^|;)(?=[\s"]*[=+\-@＝＋－＠])/g, "$1'")
  return `"${inert.replaceAll('"', '""')}"`
}

export const csv = (rows: readonly (readonly (string | number | null)[])[]): string =>
  rows.map((row) => `${row.map(cell).join(',')}\r\n`).join('')
