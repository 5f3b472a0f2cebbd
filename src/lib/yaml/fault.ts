/** A position in a file. Lines and columns start at 1. */
export interface Spot {
  file: string
  line: number
  column: number
}

/** An error in a file, with its position and fix. It never contains a secret's value. */
export interface Fault extends Spot {
  message: string
  /** Null if the message already says what to do. */
  fix: string | null
}

export const faultAt = (spot: Spot, message: string, fix: string | null = null): Fault => ({ ...spot, message, fix })

/** An error about a whole file, such as a missing or oversized one. */
export const faultOf = (file: string, message: string, fix: string | null = null): Fault => ({ file, line: 1, column: 1, message, fix })

const mostReported = 500

/** Sorts by file in order of first mention, then by position, and drops duplicates. Only the first few hundred are kept. */
export const inOrder = (faults: readonly Fault[]): Fault[] => {
  const files = new Map<string, number>()
  for (const one of faults) if (!files.has(one.file)) files.set(one.file, files.size)
  const seen = new Set<string>()
  return faults
    .slice(0, mostReported)
    .toSorted((a, b) => (files.get(a.file) ?? 0) - (files.get(b.file) ?? 0) || a.line - b.line || a.column - b.column)
    .filter((one) => {
      const key = JSON.stringify([one.file, one.line, one.column, one.message])
      return seen.has(key) ? false : (seen.add(key), true)
    })
}

/** `applications.yaml:3:5: unknown key "intervall". Did you mean interval?` */
export const faultLine = (one: Fault): string =>
  `${one.file}:${one.line}:${one.column}: ${one.message}${one.fix === null ? '' : `. ${one.fix}`}`
