/** What a transfer reports. */
import { counted, someOf } from '../../lib/counted.ts'
import type { Reporter } from '../context.ts'
import { BoxError } from '../errors.ts'

export interface Transferred {
  summary: string
  /** Each names what was skipped or is incomplete. `--quiet` does not hide them. */
  warnings: string[]
}

export const reportTransfer = (reporter: Reporter, { summary, warnings }: Transferred): void => {
  reporter.info(summary)
  for (const text of warnings) reporter.warn(text, 'transfer')
}

export const replacedWarning =
  'a sync from another checkout or branch replaced files in the box, so this result may not be that of your code'

/** Null if nothing returned. */
export const returnedText = ({ written, deleted }: { written: string[]; deleted: string[] }, noun: string): string | null => {
  const names = [...written, ...deleted.map((path) => `${path} (deleted)`)]
  return names.length === 0 ? null : `synced back ${counted(names.length, noun)}: ${someOf(names)}`
}

/** Adds to a failure which files here had changed by then, and where their backups are. */
export const afterChanges = (error: unknown, changed: readonly string[], warnings: Iterable<string>): unknown => {
  if (changed.length === 0 || !(error instanceof Error)) return error
  const message = [`${error.message}. Already changed here: ${someOf(changed)}`, ...warnings].join('; ')
  return error instanceof BoxError ? new BoxError(error.code, message) : new Error(message, { cause: error })
}
