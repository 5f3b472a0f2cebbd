/** The step before a command: checks the box and its services, syncs and installs. */
import { gitVariables } from '../../box/command.ts'
import type { Connection } from '../../box/connection.ts'
import { programName } from '../../box/lease/record-run.ts'
import { ensureServices } from '../../box/services.ts'
import { takeTree, type Tree, type TreeOptions } from '../../box/tree/index.ts'
import { messageOf } from '../../client/errors.ts'
import { hex } from '../../lib/ids.ts'
import { usesTerminal } from '../../lib/remote/relay.ts'
import { notesOf } from '../../model/direct/auto-cleanup.ts'
import { keepsFiles } from '../../model/lease/stopped.ts'
import { isTreeName } from '../../model/lease/tree-name.ts'
import type { LeaseHandle } from '../handle.ts'
import type { PrepareOptions, RunOptions } from './options.ts'

export interface Prepared {
  /** Where the command starts, below the box's working folder. */
  subfolder: string
  variables: Record<string, string>
  /** After a sync. The caller releases it. */
  tree?: Tree | undefined
}

/** A pool's box may have served an earlier lease. */
const isUnused = ({ origin, lease }: LeaseHandle): boolean => origin === 'created' && lease.fleet === null

type SyncStep = Omit<TreeOptions, 'isUnused' | 'waits' | 'earlierEdits'> & {
  /** The caller's folder. Default: the holder's. */
  folder?: string
  /** Whether the caller has used the box before this sync. */
  turn: 'first' | 'later'
}

/** Syncs and installs. Only a caller that asked for the box by its reuse name waits for other checkouts. */
export const prepareTree = (handle: LeaseHandle, connection: Connection, options: SyncStep): Promise<Tree> => {
  const { holder, origin, lease } = handle
  return takeTree({ ...holder, folder: options.folder ?? holder.folder }, connection, {
    ...options,
    isUnused: isUnused(handle) && options.turn === 'first',
    waits: origin !== 'attached' && lease.reuse !== undefined,
    earlierEdits: origin === 'attached' ? 'return' : 'stay',
  })
}

/** The command's session opens meanwhile. @param options without `stdio` for a detached command */
export const prepare = async (
  handle: LeaseHandle,
  connection: Connection,
  options: PrepareOptions & Partial<Pick<RunOptions, 'stdio' | 'watch'>> & { ifRunning?: 'fail' | 'replace' },
): Promise<Prepared> => {
  const { sync, summary, install, replacesEdits, stdio, signal } = options
  const variables = { ...gitVariables(connection, sync?.git === true), ...options.variables }
  // A detached command, or one with a terminal, opens a session of its own.
  const need = stdio === undefined || usesTerminal(stdio) ? undefined : 'certain'
  // The sync's own session and git go first.
  const preparing = setTimeout(() => connection.prepareCommand(need), sync ? 30 : 0)
  try {
    if (!sync) await connection.check(signal)
    if (!isUnused(handle))
      await ensureServices(handle.holder, connection, signal).catch((error: unknown) => {
        if (options.failedSetup !== 'warn' || signal.aborted) throw error
        handle.holder.reporter.warn(messageOf(error))
      })
    if (!sync) return { subfolder: '', variables }
    const isWorkTreeBox = isTreeName(handle.lease.reuse ?? '')
    // Only on a Unix socket does a closed session prove that its client has gone.
    const endsWithClient = isWorkTreeBox && connection.shell(signal).isLocal
    const run: TreeOptions['run'] = {
      program: programName(options.words),
      withoutClient: endsWithClient ? 'end' : 'continue',
      client: stdio === undefined ? undefined : hex(8),
      watches: options.watch !== undefined,
      replacesDetached: options.ifRunning === 'replace',
    }
    const hintsAtEnvFile = isWorkTreeBox && !options.hasEnvFile
    const tree = await prepareTree(handle, connection, {
      sync,
      summary,
      install,
      replacesEdits,
      variables,
      run,
      hintsAtEnvFile,
      turn: 'first',
      signal,
    })
    return { subfolder: tree.subfolder, variables, tree }
  } finally {
    clearTimeout(preparing)
  }
}

/**
 * A renewal has usually marked an existing box. The claim shows whether another run has ended since, and left it idle. A cloud's machine
 * waits for the sync, because a client that dies leaves it the long grace period, which is billed.
 */
const markRunning = async (handle: LeaseHandle, preparing: Promise<unknown>, { download, sync }: RunOptions): Promise<void> => {
  if (handle.origin === 'attached' || !handle.holder.direct) return
  if (!keepsFiles(handle.lease)) await preparing
  else {
    const read = handle.holder.claims.read(handle.lease.id)
    if (read.kind === 'claim' && notesOf(read.claim).boxState === 'running') return
  }
  await handle.mark('running', { expectsResults: Boolean(download ?? sync?.back) })
}

/** Also tells a box that guards itself that a command is running. */
export const prepareAttached = async (handle: LeaseHandle, connection: Connection, options: RunOptions): Promise<Prepared> => {
  const preparing = prepare(handle, connection, options)
  const [, marked] = await Promise.allSettled([preparing, markRunning(handle, preparing, options)])
  const prepared = await preparing
  if (marked.status === 'fulfilled') return prepared
  prepared.tree?.abandon()
  throw marked.reason
}
