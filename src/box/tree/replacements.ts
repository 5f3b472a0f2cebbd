/** Asks a shared box whether another checkout or branch has replaced its files. Commands that follow each other closely share one session for this. */
import { unlessAborted } from '../../lib/deadline.ts'
import { hasOtherCodeSince } from '../../model/repo/sharing.ts'
import type { Connection } from '../connection.ts'
import { type Dialogue, runScript, startDialogue } from '../script.ts'
import { parseHistory, stateFolder } from './box-list.ts'
import type { SyncRecord } from './record.ts'

/** A command may have replaced the working folder, so the path is absolute. */
const printHistory = `[ ! -f "$PWD/${stateFolder}/history" ] || cat "$PWD/${stateFolder}/history"`

/** An open session keeps the process alive. */
const idleMs = 5000
const answerMs = 5000

export interface Replacements {
  /** Opens the session, so that it is there when a short command ends. */
  prepare(): void
  /** @throws if that is unknown */
  since(record: SyncRecord, signal: AbortSignal): Promise<boolean>
}

/** @param ended closes the session */
export const watchReplacements = (connection: Connection, ended: AbortSignal): Replacements => {
  let dialogue: Dialogue | null = null
  let idle: NodeJS.Timeout | undefined
  const close = (): void => {
    dialogue?.cancel()
    dialogue = null
  }
  ended.addEventListener('abort', close)
  const open = (): Dialogue => {
    clearTimeout(idle)
    idle = setTimeout(close, idleMs).unref()
    dialogue ??= startDialogue(connection.shell(ended), `while read -r _; do ${printHistory} || exit; printf %s "$1"; done`)
    return dialogue
  }
  const readHistory = async (signal: AbortSignal): Promise<string> => {
    try {
      const session = open()
      session.input.write('\n')
      return (await unlessAborted(session.reply(), AbortSignal.any([signal, AbortSignal.timeout(answerMs)]))).toString()
    } catch {
      // The session may be older than a lost connection.
      close()
      return runScript(connection.shell(signal), printHistory)
    }
  }
  return {
    prepare: () => void open(),
    async since(record, signal) {
      const wereReplaced = hasOtherCodeSince(record, parseHistory(await readHistory(signal)))
      if (wereReplaced === null) throw new Error('the box has lost its list of sent files, as after "git clean -x"')
      return wereReplaced
    },
  }
}
