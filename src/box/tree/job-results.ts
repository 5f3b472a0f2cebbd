/** A sync lists the job's files that it replaces, and a fetch reads that list. Without a detached command, neither asks the box. */
import { changedDuring, type JobSpan, type LastJob } from '../../model/repo/producing.ts'
import type { Signature } from '../../model/repo/sync.ts'
import { pathsToDownload } from '../../model/repo/unsaved.ts'
import { findIncomplete, formatOverwritten, type Incomplete, parseOverwritten } from '../detached/overwritten.ts'
import { parseStat } from './box-list.ts'
import type { Turn } from './turn.ts'
import type { Update } from './update.ts'

const readSpan = async ({ session, record }: Turn, job: LastJob): Promise<JobSpan> => {
  const times = (await session.query('starts', [])).output.toString()
  const timeOf = (marker: string): string | undefined => new RegExp(`^(.*?) /.*/${marker}//$`, 'm').exec(times)?.[1]
  const endedAt = job.state === 'ended' ? timeOf('ended') : undefined
  return { beganAt: timeOf('began') ?? '', endedAt, isSettled: record.endedJob?.id === job.id }
}

/** The entries that a sync adds to the box's list. @param deleted the deleted files that it restores */
export const planOverwritten = async (turn: Turn, save: Update['save'], deleted: readonly string[]): Promise<string[]> => {
  const { job } = await turn.session.facts
  if (!job || job.purpose?.role === 'server' || (!save && deleted.length === 0)) return []
  const span = await readSpan(turn, job)
  const paths = save?.paths ?? []
  const times = parseStat((await turn.session.query('ctimes', paths)).output.toString())
  // A worker that left the job's session may have written the files that the last sync left, after the job's end.
  const left = new Set(turn.record.spared)
  // A file whose time cannot be read may be the job's.
  const timeOf = (path: string): string => times.get(path) ?? span.beganAt
  const isJobs = (path: string): boolean => (left.has(path) && timeOf(path) >= span.beganAt) || changedDuring(span, timeOf(path))
  return formatOverwritten(save?.archive, {
    file: paths.filter(isJobs),
    later: paths.filter((path) => !isJobs(path) && timeOf(path) >= span.beganAt),
    deletion: changedDuring(span, undefined) ? deleted : [],
  })
}

/** Call it when a sync has seen all the box's changes. Later deletions are then not those of a job that has ended. */
export const noteEndedJob = async ({ session, record }: Turn): Promise<void> => {
  const { job } = await session.facts
  if (job?.state === 'ended' && record.endedJob?.id !== job.id) record.endedJob = { id: job.id, reported: 0 }
}

/**
 * For a fetch, during its turn. Each listed file fails only one fetch, and later ones warn while its archive is unsaved.
 * @returns a function to call once the other edits are home, before the record is stored
 */
export const readJobResults = async ({ session, record, pairing }: Turn): Promise<() => Incomplete | null> => {
  const { job } = await session.facts
  if (job?.state !== 'ended') return () => null
  const { output, problem } = await session.query('overwritten', [])
  if (problem !== null) throw new Error(`cannot check whether a sync replaced files of ${job.name}: ${problem}`)
  const listed = parseOverwritten(output.toString().split('\0')).filter(({ kind }) => kind !== 'later')
  const existing = new Map<string, Signature | null>()
  if (listed.length > 0) await session.list([...new Set(listed.flatMap(({ archive }) => archive ?? []))], new Map(), existing)
  const reported = record.endedJob?.id === job.id ? record.endedJob.reported : 0
  return () => {
    const unsaved = new Set(pairing.unsaved.list().flatMap(({ result }) => pathsToDownload(result)))
    const pending = listed.filter(({ archive = '' }, at) => at >= reported || unsaved.has(archive))
    const incomplete = findIncomplete(pairing.slug, job.name, pending, (archive) => existing.has(archive))
    const archives = incomplete?.archives.filter((archive) => !unsaved.has(archive)) ?? []
    if (archives.length > 0) pairing.unsaved.add({ kind: 'download', paths: archives })
    record.endedJob = { id: job.id, reported: listed.length }
    if (listed.length > reported) return incomplete
    if (incomplete) pairing.warn(incomplete.why)
    return null
  }
}
