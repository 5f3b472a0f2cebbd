/** Records which version of each file has left a box that has had a job, so that `stop .` does not copy it again. */
import { posix } from 'node:path'
import { messageOf } from '../client/errors.ts'
import { boxTimeMs, type Stamp } from '../model/repo/job-files.ts'
import { addSave } from '../store/saves.ts'
import type { BoxContext } from './context.ts'
import { hasHadJob, lastCommandID } from './detached/record.ts'
import { fileTimeNow } from './transfer/stale.ts'
import { isProcessBox } from './transport.ts'
import type { CopiedBox } from './unsaved.ts'

/**
 * @param stamps by path: absolute, or relative to the box's working folder
 * @param folder of a copy that expires
 */
export type NoteSaved = (stamps: Iterable<[string, Stamp]>, folder?: string) => void

const skip: NoteSaved = () => {}

const clockMs = 20_000

/** Call it before the files are read. Neither it nor its result throws, because a missing record only costs a second copy. */
export const beginSave = async (context: BoxContext, box: CopiedBox, signal?: AbortSignal): Promise<NoteSaved> => {
  const { lease, access } = box
  if (isProcessBox(access) || !('folder' in access)) return skip
  try {
    if (!hasHadJob(context, lease)) return skip
    const commandID = lastCommandID(context, lease)
    const deadline = AbortSignal.any([AbortSignal.timeout(clockMs), ...(signal ? [signal] : [])])
    const beganMs = 'shell' in box ? boxTimeMs(await fileTimeNow(box.shell(deadline))) : undefined
    if (Number.isNaN(beganMs)) return skip
    const inTree = (path: string): string => posix.relative(access.folder, posix.resolve(access.folder, path))
    return (saved, folder) => {
      const stamps = Array.from(saved, ([path, stamp]): [string, Stamp] => [inTree(path), stamp])
      try {
        if (stamps.length > 0) addSave(context.claims.privateFiles(lease.id).folder, { stamps, beganMs, commandID, folder })
      } catch (error) {
        context.reporter.warn(`could not record the files that were saved from ${lease.id}: ${messageOf(error)}`)
      }
    }
  } catch {
    // The transfer itself reports a box that does not answer.
    return skip
  }
}
