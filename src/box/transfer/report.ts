/** What a transfer reports. */
import type { Reporter } from '../context.ts'

export interface Transferred {
  summary: string
  /** Each names what was skipped or is incomplete. `--quiet` does not hide them. */
  warnings: string[]
}

export const reportTransfer = (reporter: Reporter, { summary, warnings }: Transferred): void => {
  reporter.info(summary)
  for (const text of warnings) reporter.warn(text, 'transfer')
}

export const replacedWarning = "another checkout's sync replaced files in the box, so this result may not be that of your code"

const named = 10

/** The first few names, and how many more there are. */
export const someOf = (names: readonly string[]): string =>
  names.slice(0, named).join(', ') + (names.length > named ? ` and ${names.length - named} more` : '')
