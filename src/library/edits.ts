/** Records the edits of `exec` beside a detached job, so that the next sync does not take them for that job's. */
import { existsSync } from 'node:fs'
import type { Connection } from '../box/connection.ts'
import type { BoxContext } from '../box/context.ts'
import { unreadCommand } from '../box/detached/record.ts'
import { isProcessBox } from '../box/transport.ts'
import { pairingOf } from '../box/tree/pairing.ts'
import { watchEdits } from '../box/tree/unsynced-edits.ts'
import { messageOf } from '../client/errors.ts'

export interface EditRecorder {
  /** Call it when the box may have a detached command of which this data folder has no record. */
  expectJob(): void
  /** Without a sign of a detached job, it asks the box nothing. A failed record is only a warning. @param folder in the checkout */
  around<T>(folder: string, signal: AbortSignal, command: () => Promise<T>): Promise<T>
}

export const editRecorder = (context: BoxContext, connection: Connection): EditRecorder => {
  let expected = 0
  /** The signs for which the box has shown no running job. */
  let ruledOut = ''
  const begin = async (folder: string, signal: AbortSignal): ReturnType<typeof watchEdits> => {
    if (isProcessBox(connection.access)) return null
    const signs = `${expected || ''} ${unreadCommand(context, connection.lease) ?? ''}`.trim()
    if (signs === '' || signs === ruledOut) return null
    const pairing = pairingOf({ ...context, folder }, connection)
    if (!existsSync(pairing.record)) return null
    const record = await connection.retrying(signal, (shell) => watchEdits(shell, pairing))
    if (record === null) ruledOut = signs
    return record
  }
  return {
    expectJob() {
      expected += 1
    },
    async around(folder, signal, command) {
      const warn = (error: unknown): void => {
        if (!signal.aborted) context.reporter.warn(`could not record the command's edits: ${messageOf(error)}`)
      }
      const record = await begin(folder, signal).catch(warn)
      signal.throwIfAborted()
      const result = await command()
      await record?.().catch(warn)
      return result
    },
  }
}
