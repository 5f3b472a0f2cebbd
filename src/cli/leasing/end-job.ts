/** What `logs --follow` does with `--download` and `--stop`, and what it tells the user about a box that stays. */
import { someOf } from '../../lib/counted.ts'
import { openFilesText } from '../../box/detached/open-files.ts'
import { newDownloadFolder } from '../../box/tree/pairing.ts'
import { copyUnsavedAdvice } from '../../box/tree/unsaved-edits.ts'
import { type Collected, collectJob, decideJobEnd, type JobBox, otherResults, thenDelete } from '../../leasing/collect.ts'
import type { LeaseHandle } from '../../leasing/handle.ts'
import type { LeaveReason } from '../../model/lease/end-of-use.ts'
import { stopAdvice } from '../../model/lease/stopped.ts'
import { unsavedPaths, unsavedText } from '../../model/repo/unsaved.ts'
import type { Cli } from '../support/cli.ts'
import { exitCodes, messageOf, usageError } from '../support/errors.ts'
import { catchInterrupts } from '../support/interrupts.ts'
import type { Transfer } from '../transfer/options.ts'
import { releaseAfterRun } from './release-after-run.ts'

export interface JobOptions extends Pick<Transfer, 'downloads' | 'downloadTo'> {
  stop?: true
  quiet?: true
}

const reasonTexts: Partial<Record<LeaveReason, string>> = {
  shared: 'it has a reuse name',
  kept: 'it is marked keep',
  retained: 'its box is retained',
}

const whyLeft = (handle: LeaseHandle, reason: LeaveReason, { downloaded, leftRunning, open }: Collected): string => {
  const { id } = handle.lease
  const stop = stopAdvice(handle.lease)
  // A reused box serves later runs, and may have a database.
  const orDelete = handle.lease.reuse === undefined ? `, or delete the box and its files with ${stop}` : ''
  if (reason === 'held') return `a hold or a keep label protects its box; see "leasehold explain ${id}"`
  if (leftRunning.length > 0) {
    const running = `${downloaded.state === 'failed' ? 'the download failed, and ' : ''}the job has left ${someOf(leftRunning)} running`
    return `${running}. Repeat this command once that has ended, or after "leasehold kill ${id}"`
  }
  if (reason === 'busy' && open.length > 0) return `${openFilesText(open)}. Repeat this command once the writing has ended${orDelete}`
  if (reason === 'busy') return 'another command is using its box; repeat this command once that has ended'
  if (reason !== 'unsaved') return `${reasonTexts[reason] ?? `its box is ${reason}`}; ${stop} deletes the box`
  if (downloaded.state === 'failed') return `the download failed. Fix that and repeat this command${orDelete}`
  const results = otherResults(handle)
  const paths = [...new Set(results.flatMap(unsavedPaths))]
  return `its box has unsaved results: ${unsavedText(results)}. ${copyUnsavedAdvice(id, paths)}${thenDelete(handle.lease)}`
}

/** Follows the job and saves its files. @returns the lease if it is to be released, which must wait until its box is no longer in use */
export const finishJob = async (cli: Cli, options: JobOptions, box: JobBox): Promise<LeaseHandle | undefined> => {
  const { handle, signal } = box
  const { holder, lease } = handle
  const { downloads: paths, downloadTo } = options
  // The release would be refused only after the whole wait.
  const foreign = options.stop && holder.keeper.foreignClaim(lease.id)
  if (foreign) throw usageError(`lease ${lease.id} is claimed by ${foreign.repoRoot}: run this command there, or omit --stop`)
  const to = downloadTo ?? newDownloadFolder(cli.io.folder, lease)
  try {
    const collected = await collectJob(box, paths.length === 0 ? null : { paths, to, isNewFolder: downloadTo === null })
    signal.throwIfAborted()
    if (collected.downloaded.state === 'failed') {
      cli.say(`--download failed: ${messageOf(collected.downloaded.error)}`)
      cli.exitCode ||= exitCodes.runFailed
    }
    if (!options.stop) return undefined
    const end = await decideJobEnd(box, collected)
    signal.throwIfAborted()
    if (end.action === 'release') return handle
    cli.warn(`lease ${lease.id} was not released, because ${whyLeft(handle, end.reason, { ...collected, leftRunning: end.leftRunning })}`)
    return undefined
  } catch (error) {
    if (options.stop) cli.warn(`--stop did not release lease ${lease.id}; see "leasehold status ${lease.id}"`)
    throw error
  }
}

export const releaseJob = async (cli: Cli, { quiet }: JobOptions, handle: LeaseHandle): Promise<void> => {
  const interrupts = catchInterrupts()
  await releaseAfterRun({ cli, handle, interrupts }, { box: 'as-leased', wait: 'always', quiet: quiet === true })
  interrupts.close()
  if (handle.lease.cleanup.state === 'gone') handle.holder.reporter.info(`released lease ${handle.lease.id}`)
}
