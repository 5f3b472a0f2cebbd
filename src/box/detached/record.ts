/** Keeps this data folder's record of a box's detached command, whose output is a reason for the box to stay. */
import { messageOf } from '../../client/errors.ts'
import { hex } from '../../lib/ids.ts'
import { isSharedByBranches } from '../../model/lease/tree-name.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { type DetachedNote, type DetachedRecord, detachedRecord } from '../../store/detached.ts'
import type { BoxContext } from '../context.ts'
import { hasCode } from '../errors.ts'
import { currentBranch } from '../transfer/git.ts'

const recordOf = ({ claims }: BoxContext, { id }: LeaseView): DetachedRecord => detachedRecord(claims.privateFiles(id).folder)

/** Records the command before `start` runs it, because the client may die or lose its connection after the command has started. */
export const recordingStart = async (context: BoxContext, lease: LeaseView, start: (id: string) => Promise<void>): Promise<void> => {
  const note: DetachedNote = { id: hex(6), state: 'unread' }
  // With a coordinator, a box can be used without a claim, and then has no private files.
  if (context.claims.read(lease.id).kind !== 'claim') return start(note.id)
  if (isSharedByBranches(lease.reuse ?? '')) note.branch = await currentBranch(context).catch(() => '')
  const record = recordOf(context, lease)
  const earlier = record.read()
  record.write(note)
  try {
    await start(note.id)
  } catch (error) {
    if (hasCode(error, 'detached_running', 'command_not_found', 'command_not_executable', 'start_failed')) record.replace(note.id, earlier)
    throw error
  }
  // Another caller, whose start then fails, may have overwritten the note.
  if (record.read()?.id !== note.id) record.write(note)
}

/** Marks the output as read, unless the job is still running. Never throws, because the output has been shown or the command stopped. */
export const noteRead = (context: BoxContext, lease: LeaseView, { id, isRunning }: { id: string; isRunning: boolean }): void => {
  if (isRunning) return
  try {
    recordOf(context, lease).replace(id, { id, state: 'read' })
  } catch (error) {
    context.reporter.warn(`could not update the record of the detached command in ${lease.id}: ${messageOf(error)}`)
  }
}

/** The id of the command that was started from this data folder, unless its end has been shown. */
export const unreadCommand = (context: BoxContext, lease: LeaseView): string | undefined => {
  const note = recordOf(context, lease).read()
  return note?.state === 'unread' ? note.id : undefined
}

/** In a box that all branches share: whether another branch than the caller's has started a command that is still unread. */
export const isUnreadOnOtherBranch = async (context: BoxContext, lease: LeaseView): Promise<boolean> => {
  const branch = recordOf(context, lease).read()?.branch
  return branch !== undefined && branch !== (await currentBranch(context))
}
