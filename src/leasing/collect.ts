/** Saves the files of a detached command, and gathers the facts that decide what becomes of its lease. */
import type { Inspection } from '../box/detached/inspect.ts'
import type { DetachedResult } from '../box/detached/stopped.ts'
import { BoxError } from '../box/errors.ts'
import { getLease } from '../box/lease/get.ts'
import { someOf } from '../box/transfer/report.ts'
import { callersCheckout } from '../box/tree/pairing.ts'
import { copyUnsavedAdvice } from '../box/tree/unsaved-edits.ts'
import { isCopiedWith, unsavedOf } from '../box/unsaved.ts'
import { decideEnd, type EndFacts, type EndOfUse } from '../model/lease/end-of-use.ts'
import { pathsToDownload, type Unsaved } from '../model/repo/unsaved.ts'
import { isHeld } from './explanation.ts'
import { type LeaseHandle, usability } from './handle.ts'
import type { DownloadOptions } from './run/options.ts'
import { downloadLeftovers } from './run/finish.ts'
import { type Downloaded, downloadResults, type DownloadSource } from './run/return.ts'
import { below } from './run/start.ts'

/** A running or a stopped box with a detached command. */
export interface JobBox {
  handle: LeaseHandle
  signal: AbortSignal
  /** Prints the output until the command has ended. @throws if its end is not on record */
  follow(): Promise<DetachedResult>
  inspect(): Promise<Inspection>
  source(subfolder: string): DownloadSource
}

export interface Collected {
  job: DetachedResult
  downloaded: Downloaded
}

const requireSameJob = async (box: JobBox, job: DetachedResult): Promise<Inspection> => {
  const inspection = await box.inspect()
  if (inspection.commandID === job.id) return inspection
  throw new BoxError('script_failed', `${job.job ?? job.program} was replaced by another detached command`)
}

/** The paths count as unsaved from the start, so that neither a killed client nor a second one loses them. */
export const collectJob = async (box: JobBox, wanted: Omit<DownloadOptions, 'missing'> | null): Promise<Collected> => {
  if (wanted === null) return { job: await box.follow(), downloaded: { state: 'not-wanted' } }
  const { holder, lease } = box.handle
  const { subfolder } = await box.inspect()
  // This keeps a sync from replacing the job's files between its end and the download.
  const run = { checkout: callersCheckout(holder), name: 'logs' }
  let unsaved: Unsaved | null = { kind: 'download', paths: below(subfolder, wanted.paths), run }
  const entry = holder.claims.read(lease.id).kind === 'claim' ? await unsavedOf(holder, lease).open(unsaved) : undefined
  try {
    const job = await box.follow()
    const { overwritten } = await requireSameJob(box, job)
    const missing = job.ended?.exitStatus === 0 ? 'fail' : 'name-absent'
    const source = box.source(subfolder)
    const downloaded = await downloadResults(holder, source, { ...wanted, missing })
    const { downloads, absent = [] } = downloadLeftovers(downloaded, wanted.paths)
    unsaved = downloads.length === 0 ? null : { kind: 'download', paths: below(subfolder, downloads), absent: below(subfolder, absent) }
    const isWanted = isCopiedWith(holder, source.box, below(subfolder, wanted.paths))
    const stale = overwritten.filter(({ path }) => isWanted(path))
    if (stale.length === 0) return { job, downloaded }
    const archives = [...new Set(stale.map(({ archive }) => archive))]
    unsaved = { kind: 'download', paths: [...below(subfolder, downloads), ...archives], absent: below(subfolder, absent) }
    throw new BoxError(
      'transfer_failed',
      `a sync replaced ${someOf([...new Set(stale.map(({ path }) => path))])} after the command began, so the download may have the synced version. ` +
        `The box has archives of the earlier files. ${copyUnsavedAdvice(lease.id, archives)}, then delete the box with "leasehold stop ${lease.id}"`,
    )
  } finally {
    entry?.close(unsaved)
  }
}

/** Without the downloads whose paths the box does not have. */
export const otherResults = ({ holder, lease }: LeaseHandle): Unsaved[] =>
  holder.claims.unsavedResults(lease.id).filter((result) => result.kind !== 'download' || pathsToDownload(result).length > 0)

/** The box is asked last, to keep the time between its answer and the release short. */
const boxState = async (box: JobBox, job: DetachedResult): Promise<EndFacts['box']> => {
  const { holder, lease } = box.handle
  if (usability(box.handle) === 'retained') return 'retained'
  if (await isHeld(holder, lease.id)) return 'held'
  const record = unsavedOf(holder, lease)
  const isSavingElsewhere = (await record.abandoned()).length < record.list().length
  const { hasOtherRun } = await requireSameJob(box, job)
  const isStartingAnother = holder.claims.resultFacts(lease.id).detached === 'unread'
  return hasOtherRun || isStartingAnother || isSavingElsewhere ? 'busy' : 'usable'
}

/** The user has named the lease, so it counts as the job's own unless it has a reuse name. @throws if the command was replaced */
export const decideJobEnd = async (box: JobBox, { job, downloaded }: Collected): Promise<EndOfUse> => {
  const { handle, signal } = box
  // The lease may have been retained or kept during the wait.
  handle.lease = await getLease(handle.holder.client, handle.lease.id, undefined, signal)
  return decideEnd({
    isOwn: handle.lease.reuse === undefined,
    box: downloaded.state === 'failed' ? 'usable' : await boxState(box, job),
    command: job.ended?.exitStatus === 0 ? 'succeeded' : 'failed',
    results: downloaded.state === 'failed' || otherResults(handle).length > 0 ? 'unsaved' : 'saved',
    keep: handle.lease.keep ? 'always' : 'never',
    isCi: false,
  })
}
