/** `stop .` first copies what a job may have left in the box, and refuses if it cannot. */
import { hasHadJob } from '../../box/detached/record.ts'
import { defaultLimitBytes } from '../../box/transfer/sync-options.ts'
import { type SavedWork, saveWork } from '../../box/tree/save-work.ts'
import { copyUnsavedAdvice } from '../../box/tree/unsaved-edits.ts'
import { pathPlaceholder } from '../../leasing/collect.ts'
import { type LeaseHandle, usability } from '../../leasing/handle.ts'
import { readDefaults } from '../../leasing/repo/file.ts'
import { isCi } from '../../leasing/settings/load.ts'
import { wakeIfExpired } from '../../leasing/stopped.ts'
import { stopAdvice } from '../../model/lease/stopped.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { CliError, messageOf, usageError } from '../support/errors.ts'
import { awaitsCleanup, useBox } from './use-box.ts'

/** The box has booted long ago, so one that does not answer is probably dead. */
const connectMs = 30_000

/** @returns undefined after an interrupt */
const enterAndSave = async (cli: Cli, flags: Flags, handle: LeaseHandle, limitBytes: number): Promise<SavedWork | undefined> => {
  const { holder, lease } = handle
  if (lease.expired?.wakes) await wakeIfExpired(holder, lease, {}, flags['reclaim'] ? 'reclaim' : 'use')
  let saved: SavedWork | undefined
  await useBox(cli, flags, lease.id, awaitsCleanup(handle, cli.io.now()) ? 'read' : 'renew', async ({ context, connection, signal }) => {
    saved = await saveWork(context, connection, { limitBytes, signal })
  })
  return saved
}

/** `--sync-back` brings no ignored file. */
const adviceFor = ({ id }: LeaseView, { bytesToFetch, pathsToCopy }: SavedWork, limitBytes: number): string => {
  const steps: string[] = []
  if (bytesToFetch !== null) {
    const limit = bytesToFetch > limitBytes ? ` --sync-limit ${Math.ceil(bytesToFetch / 1e6)}MB` : ''
    steps.push(`Fetch the unignored files with "leasehold run --id ${id} --sync-back${limit}"`)
  }
  if (pathsToCopy.length > 0) steps.push(copyUnsavedAdvice(id, pathsToCopy))
  return steps.join('. ') || `Copy the files that you need with "leasehold cp ${id}:${pathPlaceholder} ."`
}

/** @throws CliError if the box must stay */
export const saveJobFiles = async (cli: Cli, flags: Flags, handle: LeaseHandle): Promise<void> => {
  const { holder, lease } = handle
  // A process box works in the checkout itself.
  if (usability(handle) !== 'active' || !hasHadJob(holder, lease) || lease.provider === 'process') return
  // The release refuses another repository's box.
  if (!flags['reclaim'] && holder.keeper.foreignClaim(lease.id)) return
  // An invalid file must not keep the user from deleting a box.
  const file = await readDefaults(holder.folder, () => {}).catch(() => null)
  const limitBytes = file?.defaults.syncLimit ?? defaultLimitBytes
  const saving = enterAndSave(cli, { ...flags, quiet: true, connectTimeout: connectMs }, handle, limitBytes)
  const saved = await cli
    .waiting(flags, "Copying the job's files", saving)
    .catch((error: unknown): SavedWork => ({ text: null, problems: [messageOf(error)], bytesToFetch: null, pathsToCopy: [] }))
  if (saved === undefined) throw new CliError("nothing was stopped: the copy of the job's files was interrupted", cli.exitCode)
  if (saved.text !== null) cli.say(saved.text)
  if (saved.problems.length === 0) return
  const problem = `${lease.slug} has had a job, whose files could not all be copied: ${saved.problems.join('; ')}`
  if (isCi(holder.environment)) return cli.warn(`${problem}. CI is set, so the box is deleted anyway`)
  const advice = adviceFor(lease, saved, limitBytes)
  // The advice may name only the largest of the ignored files, so the next stop must copy the others.
  const next =
    saved.pathsToCopy.length === 0
      ? 'Afterwards, or to discard them,'
      : 'Then repeat "leasehold stop .", which copies the rest. To discard the files,'
  throw usageError(`nothing was stopped: ${problem}. ${advice}. ${next} run ${stopAdvice(lease)}`)
}
