/** `stop .` first copies what a job may have left in the box, and refuses if it cannot. */
import { hasHadJob } from '../../box/detached/record.ts'
import { defaultLimitBytes } from '../../box/transfer/sync-options.ts'
import { hasSynced } from '../../box/tree/pairing.ts'
import { type SavedWork, saveWork } from '../../box/tree/save-work.ts'
import { type LeaseHandle, usability } from '../../leasing/handle.ts'
import { readDefaults } from '../../leasing/repo/file.ts'
import { isCi } from '../../leasing/settings/load.ts'
import { wakeIfExpired } from '../../leasing/stopped.ts'
import { stopAdvice } from '../../model/lease/stopped.ts'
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

/** @throws CliError if the box must stay */
export const saveJobFiles = async (cli: Cli, flags: Flags, handle: LeaseHandle): Promise<void> => {
  const { holder, lease } = handle
  if (usability(handle) !== 'active' || !hasHadJob(holder, lease) || !hasSynced(holder, lease)) return
  // The release refuses another repository's box.
  if (!flags['reclaim'] && holder.keeper.foreignClaim(lease.id)) return
  // An invalid file must not keep the user from deleting a box.
  const file = await readDefaults(holder.folder, () => {}).catch(() => null)
  const limitBytes = file?.defaults.syncLimit ?? defaultLimitBytes
  const saving = enterAndSave(cli, { ...flags, quiet: true, connectTimeout: connectMs }, handle, limitBytes)
  const saved = await cli
    .waiting(flags, "Copying the job's files", saving)
    .catch((error: unknown): SavedWork => ({ text: null, problem: messageOf(error), bytes: 0 }))
  if (saved === undefined) throw new CliError("nothing was stopped: the copy of the job's files was interrupted", cli.exitCode)
  if (saved.text !== null) cli.say(saved.text)
  if (saved.problem === null) return
  const problem = `${lease.slug} has had a job, whose files could not all be copied: ${saved.problem}`
  if (isCi(holder.environment)) return cli.warn(`${problem}. CI is set, so the box is deleted anyway`)
  const limit = saved.bytes > limitBytes ? ` --sync-limit ${Math.ceil(saved.bytes / 1e6)}MB` : ''
  const fetch = `"leasehold run --id ${lease.id} --sync-back${limit}"`
  throw usageError(`nothing was stopped: ${problem}. Fetch them with ${fetch}. Afterwards, or to discard them, run ${stopAdvice(lease)}`)
}
