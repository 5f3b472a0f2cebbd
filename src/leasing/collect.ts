/** Saves the files of a detached command, and gathers the facts that decide what becomes of its lease. */
import { type Inspection, leftRunningWarning } from '../box/detached/inspect.ts'
import { type OpenFile, openFilesText } from '../box/detached/open-files.ts'
import { noteDownloaded, noteRead } from '../box/detached/record.ts'
import type { DetachedResult } from '../box/detached/stopped.ts'
import { BoxError } from '../box/errors.ts'
import { getLease } from '../box/lease/get.ts'
import { callersCheckout } from '../box/tree/pairing.ts'
import { unsavedOf } from '../box/unsaved.ts'
import { decideEnd, type EndFacts, type EndOfUse } from '../model/lease/end-of-use.ts'
import { pathsToDownload, type Unsaved } from '../model/repo/unsaved.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { isHeld } from './explanation.ts'
import { type LeaseHandle, usability } from './handle.ts'
import type { DownloadOptions } from './run/options.ts'
import { downloadLeftovers } from './run/finish.ts'
import { type Downloaded, downloadResults, type DownloadSource } from './run/return.ts'
import { below } from './run/start.ts'

/** Stands for the user's path in the advice after `--detach`. */
export const pathPlaceholder = 'PATH'

/** A running or a stopped box with a detached command. */
export interface JobBox {
  handle: LeaseHandle
  signal: AbortSignal
  /** Prints the output until the command has ended. @throws if its end is not on record */
  follow(): Promise<DetachedResult>
  inspect(): Promise<Inspection>
  /** The files that are open for writing, among those that a download would bring. */
  findOpen(wanted: { subfolder: string; paths: readonly string[] }): Promise<OpenFile[]>
  source(subfolder: string): DownloadSource
}

export interface Collected {
  job: DetachedResult
  downloaded: Downloaded
  /** The job's processes that still ran when the download began. */
  leftRunning: string[]
  /** The downloaded files that were open for writing just before or after the download. */
  open: OpenFile[]
}

const requireSameJob = async (box: JobBox, job: DetachedResult): Promise<Inspection> => {
  const inspection = await box.inspect()
  if (inspection.commandID === job.id) return inspection
  throw new BoxError('script_failed', `${job.job ?? job.program} was replaced by another detached command`)
}

/** Ends advice to save a box's files. A reused box stays for later runs, and may have a database. */
export const thenDelete = ({ id, reuse }: LeaseView): string =>
  reuse === undefined ? `, then delete the box with "leasehold stop ${id}"` : ''

/** The paths count as unsaved from the start, so that neither a killed client nor a second one loses them. */
export const collectJob = async (box: JobBox, wanted: Omit<DownloadOptions, 'missing'> | null): Promise<Collected> => {
  if (wanted === null) return { job: await box.follow(), downloaded: { state: 'not-wanted' }, leftRunning: [], open: [] }
  const { holder, lease } = box.handle
  const { subfolder } = await box.inspect()
  // This keeps a sync from replacing the job's files between its end and the download.
  const run = { checkout: callersCheckout(holder), name: 'logs', isFollower: true } as const
  let unsaved: Unsaved | null = { kind: 'download', paths: below(subfolder, wanted.paths), run }
  const entry = holder.claims.read(lease.id).kind === 'claim' ? await unsavedOf(holder, lease).open(unsaved) : undefined
  try {
    const job = await box.follow()
    const { leftRunning, beganAt } = await requireSameJob(box, job)
    const name = job.job ?? job.program
    if (leftRunning.length > 0) holder.reporter.warn(leftRunningWarning(name, leftRunning))
    const findOpen = (): Promise<OpenFile[]> => box.findOpen({ subfolder, paths: wanted.paths })
    const openBefore = await findOpen()
    // Even a failed job's files must not be deleted because the advice was typed as printed.
    const missing = job.ended?.exitStatus === 0 || wanted.paths.includes(pathPlaceholder) ? 'fail' : 'name-absent'
    const source = { ...box.source(subfolder), since: beganAt }
    const downloaded = await downloadResults(holder, source, { ...wanted, missing })
    const { downloads, absent = [] } = downloadLeftovers(downloaded, wanted.paths)
    unsaved = downloads.length === 0 ? null : { kind: 'download', paths: below(subfolder, downloads), absent: below(subfolder, absent) }
    const open = downloaded.state === 'saved' && openBefore.length === 0 ? await findOpen() : openBefore
    if (open.length > 0 && leftRunning.length === 0) holder.reporter.warn(`${openFilesText(open)}, so the download may be incomplete`)
    if (downloaded.state === 'saved' && leftRunning.length + open.length === 0)
      noteDownloaded(holder, lease, job.id, below(subfolder, wanted.paths))
    return { job, downloaded, leftRunning, open }
  } finally {
    entry?.close(unsaved)
  }
}

/** Without the downloads whose paths the box does not have. */
export const otherResults = ({ holder, lease }: LeaseHandle): Unsaved[] =>
  holder.claims.unsavedResults(lease.id).filter((result) => result.kind !== 'download' || pathsToDownload(result).length > 0)

/** `leftRunning`: the job's processes that ran when the download began, or else those that run now. */
type BoxState = Pick<EndFacts, 'box'> & Pick<Collected, 'leftRunning'>

/** The box is asked last, to keep the time between its answer and the release short. */
const readBoxState = async (box: JobBox, collected: Collected): Promise<BoxState> => {
  const { holder, lease } = box.handle
  if (usability(box.handle) === 'retained') return { box: 'retained', leftRunning: [] }
  if (await isHeld(holder, lease.id)) return { box: 'held', leftRunning: [] }
  if (collected.leftRunning.length + collected.open.length > 0) return { box: 'busy', leftRunning: collected.leftRunning }
  const record = unsavedOf(holder, lease)
  const isSavingElsewhere = (await record.abandoned()).length < record.list().length
  const { hasOtherRun, leftRunning } = await requireSameJob(box, collected.job)
  // The job's last process may have ended since its output was read.
  noteRead(holder, lease, { id: collected.job.id, isRunning: leftRunning.length > 0 })
  const isStartingAnother = holder.claims.resultFacts(lease.id).detached === 'unread'
  const isBusy = hasOtherRun || isStartingAnother || isSavingElsewhere || leftRunning.length > 0
  return { box: isBusy ? 'busy' : 'usable', leftRunning }
}

/** The user has named the lease, so it counts as the job's own unless it has a reuse name. @throws if the command was replaced */
export const decideJobEnd = async (box: JobBox, collected: Collected): Promise<EndOfUse & Pick<Collected, 'leftRunning'>> => {
  const { handle, signal } = box
  const { job, downloaded } = collected
  // The lease may have been retained or kept during the wait.
  handle.lease = await getLease(handle.holder.client, handle.lease.id, undefined, signal)
  const state: BoxState =
    downloaded.state === 'failed' ? { box: 'usable', leftRunning: collected.leftRunning } : await readBoxState(box, collected)
  const end = decideEnd({
    isOwn: handle.lease.reuse === undefined,
    box: state.box,
    command: job.ended?.exitStatus === 0 ? 'succeeded' : 'failed',
    results: downloaded.state === 'failed' || otherResults(handle).length > 0 ? 'unsaved' : 'saved',
    keep: handle.lease.keep ? 'always' : 'never',
    isCi: false,
  })
  return { ...end, leftRunning: state.leftRunning }
}
