/** When `stop .` and `stop --reuse` refuse, and which boxes they name afterwards. */
import { hasHadJob } from '../../box/detached/record.ts'
import { copyUnsavedAdvice } from '../../box/tree/unsaved-edits.ts'
import { unsavedOf } from '../../box/unsaved.ts'
import type { Holder } from '../../leasing/holder.ts'
import { isCi } from '../../leasing/settings/load.ts'
import { unreturnedTexts } from '../../leasing/unreturned.ts'
import { treeLeases } from '../../leasing/work-tree.ts'
import { reasonsFor, stayReasons } from '../../model/lease/stay.ts'
import { stopAdvice } from '../../model/lease/stopped.ts'
import { awaitsFetch, pathsToDownload } from '../../model/repo/unsaved.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { gatherStays } from '../../store/stays.ts'
import { usageError } from '../support/errors.ts'

const unfetchedText = async (holder: Holder, lease: LeaseView, deleter: 'stop_named' | 'stop_tree'): Promise<string> => {
  const abandoned = await unsavedOf(holder, lease).abandoned()
  const results = abandoned.map(({ result }) => result).filter((result) => awaitsFetch(result, { isCi: isCi(holder.environment) }))
  const edits = results.filter((result) => result.kind === 'edits')
  const downloads = [...new Set(results.flatMap(pathsToDownload))]
  const problems = unreturnedTexts(holder, lease, edits)
  if (downloads.length > 0)
    problems.push(`${lease.id} may have results that a download did not save. ${copyUnsavedAdvice(lease.id, downloads)}`)
  // A stop by id would delete the job's other files without a copy.
  const next =
    deleter === 'stop_tree' && hasHadJob(holder, lease)
      ? `Then repeat "leasehold stop .", which copies the job's other files. To discard all files,`
      : 'Afterwards, or to discard them,'
  return `${problems.join('. ')}. ${next} run "leasehold stop ${lease.id}"`
}

/** @param box a retained box keeps its files, so only a use refuses that */
export const requireStoppable = async (
  holder: Holder,
  lease: LeaseView,
  deleter: 'stop_named' | 'stop_tree',
  box: 'delete' | 'retain',
): Promise<void> => {
  const stays = await gatherStays(holder.claims, deleter, {
    leaseID: lease.id,
    isKept: lease.keep || lease.retainedAt !== null,
    waits: undefined,
    readUse: () => holder.keeper.locked(lease.id, async (file) => file?.use() ?? 'none'),
    isCi: isCi(holder.environment),
  })
  const reasons = reasonsFor(deleter, stays).filter((one) => box === 'delete' || one === 'in_use' || one === 'open')
  const [reason] = reasons
  if (reason === undefined) return
  if (reasons.includes('awaiting_fetch')) throw usageError(`nothing was stopped: ${await unfetchedText(holder, lease, deleter)}`)
  const read =
    reason === 'job' ? `Read its output with "leasehold logs ${lease.id} --follow" and save the files that you need, or delete` : 'Delete'
  throw usageError(`nothing was stopped: ${lease.slug} ${stayReasons[reason]}. ${read} the box with ${stopAdvice(lease)}`)
}

/** Null if the work tree has no other box. */
export const otherBoxesText = async (holder: Holder, stopped: LeaseView): Promise<string | null> => {
  const others = (await treeLeases(holder)).filter(({ id }) => id !== stopped.id)
  const names = others.map((lease) => (lease.keep ? `${lease.slug} (kept until ${stopAdvice(lease)})` : lease.slug))
  return names.length === 0 ? null : `this work tree's other boxes were not stopped, and expire as usual: ${names.join(', ')}`
}
