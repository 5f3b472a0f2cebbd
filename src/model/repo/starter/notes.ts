/** The parts of a repository that a draft does not translate, and the verdict that follows from them. */
import { counted } from '../../../lib/counted.ts'

export interface Missing {
  /** The tests that the job leaves out. */
  tests: string
  /** The change to `.leasehold.yml` that adds them. */
  edit: string
}

/**
 * - `missing`: recognized tests or a service are left out, which makes the draft partial.
 * - `unknown`: a part of the chosen job that may run tests. The verdict names it.
 * - `unknown-elsewhere`: the same in another job. The verdict counts it.
 * - `action` is printed as a warning, and `remark` appears only in the file and in JSON.
 */
export type Note =
  | ({ level: 'missing'; text: string } & Missing)
  | { level: 'unknown' | 'unknown-elsewhere' | 'action' | 'remark'; text: string }

export const edits = {
  run: 'add the command to jobs.test.run',
  job: 'add a job with those steps',
  testsOnly: 'add only the tests to jobs.test.run, without the rest',
  service: 'add it under services',
}

export const missing = (tests: string, edit: string): Note => ({ level: 'missing', text: `${tests}; ${edit}`, tests, edit })
export const unknown = (text: string): Note => ({ level: 'unknown', text })
export const unknownElsewhere = (text: string): Note => ({ level: 'unknown-elsewhere', text })
export const action = (text: string): Note => ({ level: 'action', text })
export const remark = (text: string): Note => ({ level: 'remark', text })

export const missingIn = (notes: Note[]): Missing[] =>
  notes.flatMap((note) => (note.level === 'missing' ? [{ tests: note.tests, edit: note.edit }] : []))

export const verdictOf = (notes: Note[]): 'complete' | 'partial' => (missingIn(notes).length === 0 ? 'complete' : 'partial')

const mostNamed = 5

const someOf = (texts: string[]): string[] => [
  ...texts.slice(0, mostNamed),
  ...(texts.length > mostNamed ? [`${texts.length - mostNamed} more`] : []),
]

export const notYetRun = 'The draft has not been run yet. It leaves out no recognized tests.'

export const verdictLine = (notes: Note[]): string => {
  const omitted = missingIn(notes).map(({ tests, edit }) => `${tests} (${edit})`)
  const steps = notes.filter(({ level }) => level === 'unknown').map(({ text }) => text)
  const jobs = notes.filter(({ level }) => level === 'unknown-elsewhere').length
  const unrecognized = [...someOf(steps), ...(jobs > 0 ? [`steps of ${counted(jobs, 'other workflow job')}`] : [])]
  const isShortened = jobs > 0 || Math.max(omitted.length, steps.length) > mostNamed
  return [
    omitted.length === 0 ? notYetRun : `The draft is partial. It leaves out ${someOf(omitted).join('; ')}.`,
    ...(unrecognized.length > 0 ? [`Not recognized, and so not copied: ${unrecognized.join('; ')}.`] : []),
    ...(isShortened ? ["The file's last comment lists them all."] : []),
  ].join(' ')
}
