/** The parts of a repository that a draft does not translate, and the verdict that follows from them. */

export interface Missing {
  /** The tests that the job leaves out, or may leave out. */
  tests: string
  /** The change to `.leasehold.yml` that adds them. */
  edit: string
}

/** `missing` makes the draft partial. `action` is printed as a warning. `remark` appears only in the file and in JSON. */
export type Note = ({ level: 'missing'; text: string } & Missing) | { level: 'action' | 'remark'; text: string }

export const edits = {
  run: 'add the command to jobs.test.run',
  job: 'add a job with those steps',
  service: 'add it under services',
}

export const missing = (tests: string, edit: string): Note => ({ level: 'missing', text: `${tests}; ${edit}`, tests, edit })
export const action = (text: string): Note => ({ level: 'action', text })
export const remark = (text: string): Note => ({ level: 'remark', text })

export const missingIn = (notes: Note[]): Missing[] =>
  notes.flatMap((note) => (note.level === 'missing' ? [{ tests: note.tests, edit: note.edit }] : []))

export const verdictOf = (notes: Note[]): 'complete' | 'partial' => (missingIn(notes).length === 0 ? 'complete' : 'partial')

const mostNamed = 3

export const verdictLine = (notes: Note[]): string => {
  const all = missingIn(notes)
  if (all.length === 0) return 'The draft is complete: no known tests are missing.'
  const named = all.slice(0, mostNamed).map(({ tests, edit }) => `${tests} (${edit})`)
  const more = all.length > mostNamed ? [`and ${all.length - mostNamed} more, listed in the file's last comment`] : []
  return `The draft is partial. It leaves out ${[...named, ...more].join('; ')}.`
}
