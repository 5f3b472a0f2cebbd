/** What the methods of a `Box` share. */
import type { Connection } from '../box/connection.ts'
import type { BoxContext } from '../box/context.ts'
import type { BoxErrorCode } from '../box/errors.ts'
import type { SyncOptions } from '../box/transfer/sync-options.ts'
import type { SyncRecord } from '../box/tree/record.ts'
import type { Replacements } from '../box/tree/replacements.ts'
import type { Surroundings } from '../leasing/caller.ts'
import type { LeaseHandle } from '../leasing/handle.ts'

export interface Use {
  handle: LeaseHandle
  context: BoxContext
  connection: Connection
  io: Surroundings
  /** Where commands and relative paths start. `sync` changes it. */
  subfolder: string
  /** Set for every command. */
  variables: Record<string, string>
  /** The last sync to a remote box. */
  synced?: { folder: string; settings: SyncOptions; record: SyncRecord }
  /** `unrecorded`: the last `syncBack` after a sync threw before it had an entry among the unsaved results, as on a full disk. */
  syncBackFailure: 'none' | 'unrecorded'
  /** By path in the box. `unrecorded`: it has no entry among the unsaved results. */
  failedDownloads: Map<string, 'recorded' | 'unrecorded'>
  replacements: Replacements
  /** How many of the caller's calls have started, the current one included. */
  calls: number
  /** `BoxUse.call` with public errors. @param code for a failure that has none */
  call<T>(signal: AbortSignal | undefined, code: BoxErrorCode, work: (signal: AbortSignal) => Promise<T>): Promise<T>
}
