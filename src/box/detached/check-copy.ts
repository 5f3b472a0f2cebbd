/** Checks a copy out of a box against the list of its job's files that syncs have replaced. */
import { messageOf } from '../../client/errors.ts'
import type { BoxContext } from '../context.ts'
import { isProcessBox } from '../transport.ts'
import { type CopiedBox, isCopiedWith } from '../unsaved.ts'
import { readDetached } from './index.ts'
import { inspectDetached } from './inspect.ts'
import { findIncomplete, type Incomplete } from './overwritten.ts'
import { readStoppedDetached, type StoppedResult } from './stopped.ts'

const readJob = async (box: CopiedBox, signal: AbortSignal): Promise<Omit<StoppedResult, 'folder'> | null> => {
  if (!('shell' in box)) return await readStoppedDetached(box.lease, box.access, signal)
  const { overwritten } = await inspectDetached(box, signal)
  const detached = overwritten.length === 0 ? null : await readDetached(box, { signal })
  return detached && { ...detached, overwritten }
}

/** A failed check is only a warning, because the copy has succeeded. @param sources as for `noteFetched` */
export const checkCopy = async (
  context: BoxContext,
  box: CopiedBox,
  sources: readonly string[],
  signal: AbortSignal,
): Promise<(Incomplete & { isJobRunning: boolean }) | null> => {
  // No sync changes the files of a process box.
  if (isProcessBox(box.access)) return null
  const job = await readJob(box, signal).catch((error: unknown) => {
    signal.throwIfAborted()
    context.reporter.warn(`could not check whether a sync replaced the copied files: ${messageOf(error)}`)
  })
  if (!job) return null
  const wasCopied = isCopiedWith(context, box, sources)
  const replaced = job.overwritten.filter(({ path, kind }) => kind !== 'later' && wasCopied(path))
  const incomplete = findIncomplete(box.lease.id, job.job ?? job.program, replaced)
  return incomplete && { ...incomplete, isJobRunning: job.isRunning }
}
