/** Which boxes `stop --reuse` leaves. */
import { connect } from '../../box/connection.ts'
import { readDetached } from '../../box/detached/index.ts'
import { isUnreadOnOtherBranch } from '../../box/detached/record.ts'
import { hasCode } from '../../box/errors.ts'
import { isGone } from '../../box/lease/get.ts'
import { copyUnsavedAdvice } from '../../box/tree/unsaved-edits.ts'
import { unsavedOf } from '../../box/unsaved.ts'
import type { Holder } from '../../leasing/holder.ts'
import { isCi } from '../../leasing/settings/load.ts'
import { hasStopped } from '../../leasing/stopped.ts'
import { unreturnedTexts, warnOfEdits } from '../../leasing/unreturned.ts'
import { namedLease, treeLeases, withTreeName } from '../../leasing/work-tree.ts'
import { reasonsFor, type StayReason, stayReasons } from '../../model/lease/stay.ts'
import { thisTree } from '../../model/lease/tree-name.ts'
import { awaitsFetch, pathsToDownload } from '../../model/repo/unsaved.ts'
import { stopAdvice } from '../../model/lease/stopped.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { gatherStays } from '../../store/stays.ts'
import { applyRepoFile } from '../repo/defaults.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { CliError, exitCodes, messageOf, usageError } from '../support/errors.ts'
import { leaseRequest } from './request.ts'

const checkMs = 20_000

/** Finds a command that another computer or version 0.5 started. Neither starts the box nor renews its lease. */
const detachedInBox = async (holder: Holder, lease: LeaseView): Promise<'none' | 'unread' | 'unchecked'> => {
  // Nothing runs in a simulated machine.
  if (lease.state !== 'active' || lease.provider === 'simulated' || isGone(lease)) return 'none'
  try {
    if (lease.expired ? lease.expired.box === 'stopped' : await hasStopped(holder, lease)) return 'none'
    const signal = AbortSignal.timeout(checkMs)
    const connection = await connect(holder, lease, { signal, isReading: true, failedSetup: 'warn' })
    const detached = await readDetached(connection, { signal }).finally(() => connection.close())
    return detached?.isRunning ? 'unread' : 'none'
  } catch (error) {
    if (hasCode(error, 'box_dead')) return 'none'
    holder.reporter.warn(`could not read ${lease.id}: ${messageOf(error)}`)
    return 'unchecked'
  }
}

const reasonsToLeave = async (holder: Holder, lease: LeaseView, deleter: 'stop_named' | 'stop_tree'): Promise<StayReason[]> => {
  const stays = await gatherStays(holder.claims, deleter, {
    leaseID: lease.id,
    isKept: lease.keep,
    waits: undefined,
    readUse: () => holder.keeper.locked(lease.id, async (file) => file?.use() ?? 'none'),
    caller: {
      isCi: isCi(holder.environment),
      isUnreadOnOtherBranch: () => isUnreadOnOtherBranch(holder, lease),
      readDetachedInBox: () => detachedInBox(holder, lease),
    },
  })
  return reasonsFor(deleter, stays)
}

/** A run that is under way is left to the release, which refuses a box that is in use. */
export const requireResultsSaved = async (holder: Holder, lease: LeaseView): Promise<void> => {
  if (!(await reasonsToLeave(holder, lease, 'stop_named')).includes('awaiting_fetch')) return
  const abandoned = await unsavedOf(holder, lease).abandoned()
  const results = abandoned.map(({ result }) => result).filter((result) => awaitsFetch(result, { isCi: isCi(holder.environment) }))
  const edits = results.filter((result) => result.kind === 'edits')
  const downloads = [...new Set(results.flatMap(pathsToDownload))]
  const problems = unreturnedTexts(holder, lease, edits)
  if (downloads.length > 0)
    problems.push(`${lease.id} may have results that a download did not save. ${copyUnsavedAdvice(lease.id, downloads)}`)
  throw usageError(`nothing was stopped: ${problems.join('. ')}. Afterwards, or to discard them, run "leasehold stop ${lease.id}"`)
}

/** The box that has the work tree's name now, and those of its others that have no reason to stay. */
export const treeLeasesToStop = async (cli: Cli, flags: Flags, holder: Holder): Promise<string[]> => {
  const leases = await treeLeases(holder)
  if (leases.length === 0)
    throw new CliError('this work tree has no active lease; "leasehold list" also shows retained boxes', exitCodes.notFound)
  // An invalid .leasehold.yml must not block a stop.
  const defaulted = await applyRepoFile(cli, 'warmup', { reuse: thisTree }).catch(() => null)
  const name = defaulted && (await withTreeName(holder, leaseRequest(defaulted.flags, holder.settings))).reuse
  const named = name ? await namedLease(holder, name) : undefined
  const current = leases.find(({ id }) => id === named?.id)
  if (current && !flags['retain']) await requireResultsSaved(holder, current)
  const ids: string[] = []
  for (const lease of leases) {
    const reasons = await reasonsToLeave(holder, lease, lease === current ? 'stop_named' : 'stop_tree')
    // A retained box keeps its results.
    const reason = reasons.find((one) => one !== 'awaiting_fetch' || !flags['retain'])
    if (reason === undefined) {
      ids.push(lease.id)
      continue
    }
    await warnOfEdits(holder, lease.id)
    const read = reason === 'detached' || reason === 'other_branch' ? `"leasehold logs ${lease.id}" shows its output, and ` : ''
    cli.warn(`skipped ${lease.slug}, which ${stayReasons[reason]}; ${read}${stopAdvice(lease)} deletes it`)
  }
  return ids
}
