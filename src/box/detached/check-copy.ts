/** Checks a copy out of a box against the list of its job's files that syncs have replaced. */
import { messageOf } from '../../client/errors.ts'
import type { BoxContext } from '../context.ts'
import { isProcessBox } from '../transport.ts'
import { type CopiedBox, isCopiedWith } from '../unsaved.ts'
import { readDetached } from './index.ts'
import { inspectDetached } from './inspect.ts'
import { findIncomplete, type Incomplete } from './overwritten.ts'
import { readStoppedDetached, type StoppedResult } from './stopped.ts'

type Job = Omit<StoppedResult, 'folder'>

const readJob = async (box: CopiedBox, signal: AbortSignal): Promise<Job | null> => {
  if (!('shell' in box)) return await readStoppedDetached(box.lease, box.access, signal)
  const { overwritten } = await inspectDetached(box, signal)
  const detached = overwritten.length === 0 ? null : await readDetached(box, { signal })
  return detached && { ...detached, overwritten }
}

export interface CopyProblem extends Incomplete {
  /** `unknown`: the box could not be asked. */
  job: 'running' | 'ended' | 'unknown'
}

/** @param sources as for `noteFetched` @returns null if no sync has replaced the copied files */
export const checkCopy = async (
  context: BoxContext,
  box: CopiedBox,
  sources: readonly string[],
  signal: AbortSignal,
): Promise<CopyProblem | null> => {
  // No sync changes the files of a process box.
  if (isProcessBox(box.access)) return null
  let job: Job | null
  try {
    job = await readJob(box, signal)
  } catch (error) {
    signal.throwIfAborted()
    return { why: `the check for files that a sync replaced has failed: ${messageOf(error)}`, archives: [], job: 'unknown' }
  }
  if (!job) return null
  const wasCopied = isCopiedWith(context, box, sources)
  const replaced = job.overwritten.filter(({ path, kind }) => kind !== 'later' && wasCopied(path))
  const incomplete = findIncomplete(box.lease.id, job.job ?? job.program, replaced)
  return incomplete && { ...incomplete, job: job.isRunning ? 'running' : 'ended' }
}
