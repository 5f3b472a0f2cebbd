/** What a transfer reports. */

export interface Transferred {
  summary: string
  /** Each names what was skipped or is incomplete. `--quiet` does not hide them. */
  warnings: string[]
}

const named = 10

/** The first few names, and how many more there are. */
export const someOf = (names: readonly string[]): string =>
  names.slice(0, named).join(', ') + (names.length > named ? ` and ${names.length - named} more` : '')
