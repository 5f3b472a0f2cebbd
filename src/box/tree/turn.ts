/** One client at a time reads and changes a checkout's record and a box's tree. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { unlessAborted } from '../../lib/deadline.ts'
import type { Shell } from '../script.ts'
import type { Keeping } from './backup.ts'
import { readRecord, type SyncRecord, withLock } from './record.ts'
import { type BoxFacts, type Run, startSession, type SyncSession } from './session.ts'
import type { CheckoutEdits } from './unsaved-edits.ts'

/** One step of a watch. Files at other paths stay as they are in the box. */
export interface PartialSync {
  /** The files that have changed at home. The tree has only these. */
  paths: readonly string[]
  /** The files that an earlier step has skipped and named, because a running command had changed them. Each scan retries them. */
  blocked: ReadonlySet<string>
  /** Called after the files have been read, and before the box changes. It cancels the sync by throwing. */
  beforeSending(facts: BoxFacts): Promise<void>
  /** A watch keeps a session and the record ready. */
  takeSession(): SyncSession | undefined
  takeRecord(): SyncRecord
  keepRecord(record: SyncRecord): void
}

/** A checkout and the box to which it syncs. */
export interface Pairing extends CheckoutEdits {
  /** The file of the `SyncRecord`, and that of versions up to 0.3. */
  record: string
  earlierRecord?: string
  /** Whether the client of a run without `--sync-back` still has its lock. */
  isClientAlive: (client: string) => Promise<boolean>
  /** Of the lease's detached command, from `placesOf`. */
  places: readonly string[]
  /** What `logs --download` has saved of a job that has ended. */
  downloadsOf?: (jobID: string) => string[] | undefined
  /** `--replace`: the sync archives and replaces the files of an uncollected job. */
  replacesEdits?: boolean
  /** For suggested commands. */
  slug: string
  /** When the lease was created, and whether no command has run in its box. */
  createdMs: number
  isUnused: boolean
  /** Whether a sync waits for the runs of other checkouts. */
  waits?: boolean
  /** The box serves all branches of its work tree. */
  isSharedByBranches?: boolean
  /** Advice then names the library's options. */
  isLibrary?: boolean
  partial?: PartialSync
  /** For the edits of an unfinished `--sync-back`. */
  keeping: Keeping
  limitBytes?: number | undefined
  /** The paths and patterns of `install.files`. */
  installFiles?: readonly string[] | undefined
  warn: (text: string) => void
  info: (text: string) => void
}

export interface Turn {
  shell: Shell
  session: SyncSession
  record: SyncRecord
  pairing: Pairing
  run?: Run | undefined
}

/** Runs `work` in the checkout's turn and the box's. `work` must end the box's turn, unless it throws. */
export const inTurn = <T>(
  shell: Shell,
  pairing: Pairing,
  run: Run | undefined,
  work: (session: SyncSession, record: SyncRecord) => Promise<T>,
): Promise<T> => {
  const onWait = (): void => pairing.info('waiting for another sync of this lease')
  return withLock(pairing.record, shell.signal, onWait, async () => {
    const opened = Promise.withResolvers<void>()
    const { partial } = pairing
    const spare = partial?.takeSession()
    if (spare) opened.resolve()
    const session = spare ?? startSession({ ...shell, open: (words) => shell.open(words).finally(opened.resolve) })
    try {
      // The session starts while the record and the work tree are read. A local Engine first needs a few quick requests.
      await (shell.isLocal ? unlessAborted(opened.promise, shell.signal) : nextTurn())
      const record = partial?.takeRecord() ?? readRecord(pairing.record, pairing.earlierRecord)
      session.introduce({ checkout: record.checkout, run, scope: partial ? 'partial' : 'whole', places: pairing.places })
      return await work(session, record)
    } catch (error) {
      session.cancel()
      throw error
    }
  })
}
