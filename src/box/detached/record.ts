/** Keeps this data folder's record of a box's detached command, whose output is a reason for the box to stay. */
import { messageOf } from '../../client/errors.ts'
import { hex } from '../../lib/ids.ts'
import { isSharedByBranches } from '../../model/lease/tree-name.ts'
import type { Purpose } from '../../model/repo/producing.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { type DetachedNote, type DetachedRecord, detachedRecord } from '../../store/detached.ts'
import type { BoxContext } from '../context.ts'
import { hasCode } from '../errors.ts'
import { currentBranch } from '../transfer/git.ts'

const recordOf = ({ claims }: BoxContext, { id }: LeaseView): DetachedRecord => detachedRecord(claims.privateFiles(id).folder)

const showsJob = (note: DetachedNote | null): boolean => note !== null && (note.role !== 'server' || note.followsJob === true)

/** Whether this data folder has ever started a detached command other than a server in the box. */
export const hasHadJob = (context: BoxContext, lease: LeaseView): boolean => showsJob(recordOf(context, lease).read())

/** Empty if this data folder has started none. */
export const lastCommandID = (context: BoxContext, lease: LeaseView): string => recordOf(context, lease).read()?.id ?? ''

/** Records the command before `start` runs it, because the client may die or lose its connection after the command has started. */
export const recordingStart = async (
  context: BoxContext,
  lease: LeaseView,
  role: Purpose['role'],
  start: (id: string) => Promise<void>,
): Promise<void> => {
  const note: DetachedNote = { id: hex(6), state: 'unread', role }
  // With a coordinator, a box can be used without a claim, and then has no private files.
  if (context.claims.read(lease.id).kind !== 'claim') return start(note.id)
  if (isSharedByBranches(lease.reuse ?? '')) note.branch = await currentBranch(context).catch(() => '')
  const record = recordOf(context, lease)
  const earlier = record.read()
  if (showsJob(earlier)) note.followsJob = true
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

/** Never throws, because the output has been shown, the command stopped or the files saved. */
const update = (context: BoxContext, lease: LeaseView, id: string, change: (note: DetachedNote) => DetachedNote): void => {
  try {
    const record = recordOf(context, lease)
    const note = record.read()
    if (note) record.replace(id, change(note))
  } catch (error) {
    context.reporter.warn(`could not update the record of the detached command in ${lease.id}: ${messageOf(error)}`)
  }
}

/** Marks the output as read, unless the job is still running. */
export const noteRead = (context: BoxContext, lease: LeaseView, { id, isRunning }: { id: string; isRunning: boolean }): void => {
  if (!isRunning) update(context, lease, id, ({ branch: _read, ...note }) => ({ ...note, state: 'read' }))
}

/** @param paths what was downloaded after the job's end, relative to the box's working folder */
export const noteDownloaded = (context: BoxContext, lease: LeaseView, id: string, paths: readonly string[]): void =>
  update(context, lease, id, (note) => ({ ...note, downloaded: [...new Set([...(note.downloaded ?? []), ...paths])] }))

export const downloadsOf = (context: BoxContext, lease: LeaseView, id: string): string[] | undefined => {
  const note = recordOf(context, lease).read()
  return note?.id === id ? note.downloaded : undefined
}

/** For a command of another data folder, only the box knows whether a client has seen its end. */
export const isUnread = (context: BoxContext, lease: LeaseView, { id, wasReported }: { id: string; wasReported: boolean }): boolean => {
  const note = recordOf(context, lease).read()
  return note?.id === id ? note.state === 'unread' : !wasReported
}

/** In a box that all branches share: whether another branch than the caller's has started a command that is still unread. */
export const isUnreadOnOtherBranch = async (context: BoxContext, lease: LeaseView): Promise<boolean> => {
  const branch = recordOf(context, lease).read()?.branch
  return branch !== undefined && branch !== (await currentBranch(context))
}
