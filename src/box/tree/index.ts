/** A caller's use of the tree in a box: the sync and the install, and afterwards `--sync-back`. */
import { existsSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../client/errors.ts'
import { unlessAborted } from '../../lib/deadline.ts'
import { repositoryRoot } from '../../lib/git-root.ts'
import type { Install } from '../../model/repo/defaults.ts'
import { type TreeUser, wereReplacedSince } from '../../model/repo/sharing.ts'
import { isReadCurrent } from '../../model/repo/sync.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { BoxError, hasCode } from '../errors.ts'
import { installIfChanged } from '../install.ts'
import { reportTransfer } from '../transfer/report.ts'
import { defaultLimitBytes, readSyncTree, type SyncOptions } from '../transfer/sync-options.ts'
import { readWorkTree, type WorkTree } from '../transfer/work-tree.ts'
import { isProcessBox } from '../transport.ts'
import { recordInstall } from './installed.ts'
import { checkoutFolder, pairingOf, protectionOf } from './pairing.ts'
import { type SyncRecord, withLock } from './record.ts'
import type { Returned } from './return-files.ts'
import { syncBackTree, type SyncBackOptions } from './sync-back.ts'
import { type Synced, syncTree } from './sync.ts'
import { newEdits } from './unsaved-edits.ts'

export interface TreeOptions {
  sync: SyncOptions
  install?: Install | undefined
  /** For the install. */
  variables: Record<string, string>
  /** No command has run in the box yet. */
  isUnused: boolean
  /** The sync waits for the runs of other checkouts. */
  waits: boolean
  /** Other checkouts see the caller as a run, until `release`. */
  isRun: boolean
  /** The run's program, which waiting syncs name. */
  program?: string
  signal: AbortSignal
}

export interface Tree {
  /** The subfolder that matches the caller's. */
  subfolder: string
  /** What this sync sent. A process box has none. */
  record?: SyncRecord
  /**
   * Never rejects, and can be called again. `edits` says what became of those of `--sync-back`.
   * @returns whether another checkout has replaced files; null if the box did not answer or has lost its history
   */
  release(edits?: 'saved' | 'unfinished' | 'conflict'): Promise<boolean | null>
  /** Releases without waiting for the box. */
  abandon(): void
}

/** A process box already edits the checkout. */
export const syncBack = async (
  context: BoxContext,
  connection: Connection,
  { sync, signal, ...more }: Pick<SyncBackOptions, 'base' | 'wasAlone'> & Pick<TreeOptions, 'sync' | 'signal'>,
): Promise<Returned | { refusal: string }> => {
  if (isProcessBox(connection.access)) return { written: [], deleted: [], conflicts: [], savedTo: null, summary: '', warnings: [] }
  const options: SyncBackOptions = {
    ...more,
    ...protectionOf(context, connection.lease),
    limitBytes: sync.limitBytes ?? defaultLimitBytes,
    readTree: (excludes) => readWorkTree(context, Infinity, [...excludes, ...(sync.excludes ?? [])]),
  }
  const returning = connection.retrying(signal, (shell) => syncBackTree(shell, pairingOf(context, connection), options))
  const returned = await context.reporter.during('download', returning)
  if ('refusal' in returned) return returned
  if (returned.written.length + returned.deleted.length > 0) context.reporter.info(returned.summary)
  for (const text of returned.warnings) context.reporter.warn(text, 'transfer')
  return returned
}

/** Edits that may be another checkout's stay in the box, where the sync archives those that it replaces. */
const returnEarlierEdits = async (context: BoxContext, connection: Connection, options: TreeOptions): Promise<void> => {
  const { record, slug } = pairingOf(context, connection)
  if (!existsSync(record)) return
  try {
    const returned = await syncBack(context, connection, options)
    if ('refusal' in returned) context.reporter.info(`earlier edits in the box were not synced back: ${returned.refusal}`)
    else if (returned.conflicts.length > 0) throw new Error(returned.summary)
  } catch (error) {
    if (hasCode(error, 'invalid_input', 'box_dead', 'login_failed', 'setup_failed')) throw error
    const why =
      `the box's earlier edits could not be synced back: ${messageOf(error)}. ${retryAdvice(slug)}, ` +
      "or send your files over the box's by adding --no-sync-back --sync to your command"
    throw new Error(why, { cause: error })
  }
}

export const retryAdvice = (lease: string): string => `Retry with "leasehold run --id ${lease} --sync-back"`

/** The tree that was read to check the sync, for one use. */
const takeCheckedTree = (sync: SyncOptions, record: string): WorkTree | null => {
  const { checked } = sync
  sync.checked = undefined
  if (!checked) return null
  const syncedAt = statSync(record, { throwIfNoEntry: false })?.mtimeMs ?? 0
  return isReadCurrent(checked, syncedAt, Date.now()) ? checked.tree : null
}

const send = async (context: BoxContext, connection: Connection, options: TreeOptions): Promise<Synced> => {
  const { sync, signal } = options
  const root = repositoryRoot(context.folder)
  const gitFolder = join(checkoutFolder(context, connection.lease, root), 'git')
  const label = `${hostname()}:${root}`.replaceAll(/\p{C}/gu, '?')
  const run: TreeUser | undefined = options.isRun ? { kind: sync.back ? 'returning' : 'attached', label } : undefined
  const pairing = { ...pairingOf(context, connection, options.isUnused), waits: options.waits, program: options.program }
  try {
    if (sync.back) await returnEarlierEdits(context, connection, options)
    const readTree = async (): Promise<WorkTree> => takeCheckedTree(sync, pairing.record) ?? (await readSyncTree(context, sync, gitFolder))
    const syncing = connection.retrying(signal, (shell) => syncTree(shell, readTree, pairing, run))
    const synced = await context.reporter.during('sync', syncing)
    reportTransfer(context.reporter, synced)
    return synced
  } catch (error) {
    signal.throwIfAborted()
    if (hasCode(error, 'invalid_input', 'box_dead', 'login_failed', 'setup_failed')) throw error
    throw new BoxError('sync_failed', `--sync failed, so the command was not run: ${messageOf(error)}`, { why: messageOf(error) })
  }
}

const renewMs = 10_000
const releaseMs = 15_000

/** @returns a function that ends the run */
const keepRunAlive = ({ session, record, unlockReturn }: Synced): (() => Promise<boolean | null>) => {
  const renewing = setInterval(() => session.renew(), renewMs).unref()
  return async () => {
    clearInterval(renewing)
    unlockReturn?.()
    const use = await unlessAborted(session.release(), AbortSignal.timeout(releaseMs)).catch(() => null)
    session.cancel()
    return use && wereReplacedSince(record, use.history)
  }
}

/** Where `stat` shows whole seconds, an edit in the second of the sync could keep its signature. */
const hasCoarseTimes = ({ sent }: SyncRecord): boolean => [...sent.values()].every(({ signature }) => /\.0{9}\b/.test(signature ?? ''))

const syncAndInstall = async (context: BoxContext, connection: Connection, options: TreeOptions): Promise<Tree> => {
  const { install, sync, signal } = options
  const synced = await send(context, connection, options)
  const { record } = synced
  const pairing = pairingOf(context, connection)
  const endRun = options.isRun ? keepRunAlive(synced) : () => Promise.resolve(false)
  try {
    if (sync.back && hasCoarseTimes(record)) await sleep(1000, undefined, { signal })
    const isPatched = [...record.sent.values()].some(({ installed }) => installed !== undefined)
    const onRun = (): Promise<void> => recordInstall(connection.shell(signal), pairing, record)
    const outcome = install && (await installIfChanged(context, connection, install, { ...options, isPatched, onRun }))
    if (outcome !== 'sync-first') {
      const edits = newEdits(pairing, repositoryRoot(context.folder))
      const entry = sync.back ? await pairing.unsaved.open(edits) : null
      let releasing: Promise<boolean | null> | undefined
      const release: Tree['release'] = (state = 'unfinished') => {
        entry?.close(state === 'saved' ? null : { ...edits, state })
        releasing ??= endRun()
        return releasing
      }
      const abandon = (): void => {
        void release()
        synced.session.cancel()
      }
      return { subfolder: synced.prefix, record, release, abandon }
    }
  } catch (error) {
    await endRun()
    throw error
  }
  await endRun()
  return syncAndInstall(context, connection, options)
}

/**
 * A process box runs in the caller's own folder, so nothing is sent to it.
 * @throws BoxError invalid_input, sync_failed, install_failed
 */
export const takeTree = async (context: BoxContext, connection: Connection, options: TreeOptions): Promise<Tree> => {
  const { install, signal } = options
  if (isProcessBox(connection.access)) {
    if (!options.sync.checked) await readSyncTree(context, options.sync, null)
    if (install) await installIfChanged(context, connection, install, options)
    return { subfolder: '', release: () => Promise.resolve(false), abandon() {} }
  }
  if (!install) return syncAndInstall(context, connection, options)
  // A second caller would wait for the install anyway, and its sync would undo the install's changes.
  const onWait = (): void => context.reporter.info('waiting for another sync or install of this lease')
  return withLock(`${pairingOf(context, connection).record}.install`, signal, onWait, () => syncAndInstall(context, connection, options))
}
