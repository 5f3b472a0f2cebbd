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
  | ({ level: 'missing'; text: string; subject: 'tests' | 'service' } & Missing)
  | { level: 'unknown' | 'unknown-elsewhere' | 'action' | 'remark'; text: string }

export const edits = {
  run: 'add the command to jobs.test.run',
  job: 'add a job with those steps',
  testsOnly: 'add only the tests to jobs.test.run, without the rest',
  service: 'add it under services',
}

type MissingNote = Extract<Note, { level: 'missing' }>

export const missing = (tests: string, edit: string): MissingNote => ({
  level: 'missing',
  text: `${tests}; ${edit}`,
  subject: 'tests',
  tests,
  edit,
})
export const missingService = (tests: string, edit: string): Note => ({ ...missing(tests, edit), subject: 'service' })
export const unknown = (text: string): Note => ({ level: 'unknown', text })
export const unknownElsewhere = (text: string): Note => ({ level: 'unknown-elsewhere', text })
export const action = (text: string): Note => ({ level: 'action', text })
export const remark = (text: string): Note => ({ level: 'remark', text })

export const missingIn = (notes: Note[]): Missing[] =>
  notes.flatMap((note) => (note.level === 'missing' ? [{ tests: note.tests, edit: note.edit }] : []))

/** The tests that the job does not run at all. Without a service, it still runs its tests. */
export const omittedTests = (notes: Note[]): string[] =>
  notes.flatMap((note) => (note.level === 'missing' && note.subject === 'tests' ? [note.tests] : []))

/** Makes a note's advice name this job instead of `test`. */
export const forJob = (job: string, note: Note): Note => {
  const renamed = (text: string): string => text.replaceAll('jobs.test.run', `jobs.${job}.run`)
  return { ...note, text: renamed(note.text), ...('edit' in note && { edit: renamed(note.edit) }) }
}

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
