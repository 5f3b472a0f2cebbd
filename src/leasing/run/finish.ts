/** The last step of a run: records what is still unsaved, and leaves the tree to others. */
import type { CommandResult } from '../../box/command.ts'
import { hasCode } from '../../box/errors.ts'
import { checkAccess, getLease, isGone } from '../../box/lease/get.ts'
import { replacedWarning } from '../../box/transfer/report.ts'
import { unsavedOf } from '../../box/unsaved.ts'
import { messageOf } from '../../client/errors.ts'
import { hasEnded } from '../../client/leases.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { LeaseHandle } from '../handle.ts'
import type { Holder } from '../holder.ts'
import type { RunOptions } from './options.ts'
import type { Downloaded, Results } from './return.ts'
import type { Leftovers, Started } from './start.ts'
import type { Supervised } from './supervise.ts'

export interface RunResult extends CommandResult, Results {
  kind: 'ran'
  /** Where the command started, below the box's working folder. */
  subfolder: string
  /** Another checkout or branch changed the box's files during the command. */
  filesReplaced?: boolean
}

export const downloadLeftovers = (downloaded: Downloaded, wanted: readonly string[]): Omit<Leftovers, 'edits'> => {
  if (downloaded.state === 'saved' || downloaded.state === 'not-wanted') return { downloads: [] }
  if (downloaded.state !== 'failed') return { downloads: wanted }
  return { downloads: downloaded.missing.length === 0 ? wanted : downloaded.missing, absent: downloaded.absent }
}

const leftoversOf = ({ syncedBack, downloaded }: Results, wanted: readonly string[]): Leftovers => ({
  edits: syncedBack.edits ?? ('why' in syncedBack ? 'unfinished' : 'saved'),
  ...downloadLeftovers(downloaded, wanted),
})

/** After a lost connection, the box may have results even if the run named none. Never throws, so that the command's status is kept. */
const noteLostCommand = ({ holder, lease }: LeaseHandle, end: CommandResult): void => {
  if (end.state !== 'unknown' || end.endedBy === 'interrupt' || isGone(end.lease) || hasCode(end.failure, 'lease_ended')) return
  try {
    if (holder.claims.read(lease.id).kind === 'claim') unsavedOf(holder, lease).add({ kind: 'unknown' })
  } catch (error) {
    holder.reporter.warn(`could not record the unsaved results of ${lease.id}: ${messageOf(error)}`)
  }
}

/** The provider cannot be asked about a lease that has ended meanwhile, so the lease is then read by itself. */
const recheckLease = async ({ client }: Holder, known: LeaseView): Promise<LeaseView> => {
  const checked = await checkAccess(client, known)
  return checked === known ? getLease(client, known.id, undefined, AbortSignal.timeout(5000)).catch(() => known) : checked
}

export const finish = async (
  handle: LeaseHandle,
  started: Started,
  { end, leaseEnd }: Supervised,
  results: Results,
  options: RunOptions,
): Promise<RunResult> => {
  const { holder } = handle
  const leftovers = leftoversOf(results, options.download?.paths ?? [])
  started.recordLeftovers(leftovers)
  if (leftovers.edits === 'saved' && leftovers.downloads.length === 0) noteLostCommand(handle, end)
  const releasing = started.tree?.release()
  // A box that lost the command would not answer either.
  const wereReplaced = end.state === 'ended' && !end.failure && (await releasing)
  if (wereReplaced) holder.reporter.warn(replacedWarning, 'transfer')
  const hasFailed = results.downloaded.state === 'failed' || results.syncedBack.state === 'failed'
  const lease = hasFailed && !hasEnded(handle.lease) ? await recheckLease(holder, end.lease) : end.lease
  if (wereReplaced === null && !handle.isOwn && !options.signal.aborted && !isGone(lease))
    holder.reporter.warn("could not check whether another checkout replaced the box's files during the command")
  if (hasFailed && isGone(lease)) await leaseEnd.report('ended', null)
  return { kind: 'ran', ...end, ...results, subfolder: started.subfolder, lease, filesReplaced: wereReplaced === true }
}
