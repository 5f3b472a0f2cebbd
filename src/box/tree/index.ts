/** A caller's use of the tree in a box: the sync and the install, and afterwards `--sync-back`. */
import { existsSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../client/errors.ts'
import { unlessAborted } from '../../lib/deadline.ts'
import { repositoryRoot } from '../../lib/git-root.ts'
import type { Install } from '../../model/repo/defaults.ts'
import { wereReplacedSince } from '../../model/repo/sharing.ts'
import { isReadCurrent } from '../../model/repo/sync.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { BoxError, hasCode } from '../errors.ts'
import { installIfChanged } from '../install.ts'
import { reportTransfer, returnedText } from '../transfer/report.ts'
import { defaultLimitBytes, readSyncTree, type SyncOptions } from '../transfer/sync-options.ts'
import { readWorkTree, type WorkTree } from '../transfer/work-tree.ts'
import { isProcessBox } from '../transport.ts'
import { recordInstall } from './installed.ts'
import { checkoutFolder, pairingOf, protectionOf } from './pairing.ts'
import { type SyncRecord, withLock } from './record.ts'
import type { Returned } from './return-files.ts'
import { watchPlainCommands } from './running.ts'
import type { Run } from './session.ts'
import { type OwnRun, syncBackTree, type SyncBackOptions } from './sync-back.ts'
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
  run?: Pick<Run, 'program' | 'withoutClient'>
  /** With `sync.back`: what becomes of the edits that the box has already. Default: `stay`. */
  earlierEdits?: 'return' | 'stay'
  signal: AbortSignal
}

export interface Tree {
  /** The subfolder that matches the caller's. */
  subfolder: string
  /** What this sync sent. A process box has none. */
  record?: SyncRecord
  /** For the run's command. */
  processFile?: string
  /** For the run's `syncBack`. */
  ownRun?: OwnRun | undefined
  /**
   * Never rejects, and can be called again. `edits` says what became of those of `--sync-back`.
   * @returns whether another checkout has replaced files; null if the box did not answer or has lost its history
   */
  release(edits?: Returned['state']): Promise<boolean | null>
  /** Releases without waiting for the box. */
  abandon(): void
}

type ReturnOptions = Pick<SyncBackOptions, 'base' | 'wasAlone' | 'run'> & Pick<TreeOptions, 'sync' | 'signal'>

/** A process box already edits the checkout. @param noun for the list of returned paths, instead of the summary */
export const syncBack = async (
  context: BoxContext,
  connection: Connection,
  { sync, signal, ...more }: ReturnOptions,
  noun?: string,
): Promise<Returned | { refusal: string }> => {
  if (isProcessBox(connection.access))
    return { written: [], deleted: [], conflicts: [], savedTo: null, state: 'saved', summary: '', warnings: [] }
  const options: SyncBackOptions = {
    ...more,
    ...protectionOf(context, connection.lease),
    limitBytes: sync.limitBytes ?? defaultLimitBytes,
    readTree: (excludes) => readWorkTree(context, Infinity, [...excludes, ...(sync.excludes ?? [])]),
  }
  const returning = connection.retrying(signal, (shell) => syncBackTree(shell, pairingOf(context, connection), options))
  const returned = await context.reporter.during('download', returning)
  if ('refusal' in returned) return returned
  if (returned.written.length + returned.deleted.length > 0)
    context.reporter.info((noun && returnedText(returned, noun)) ?? returned.summary)
  for (const text of returned.warnings) context.reporter.warn(text, 'transfer')
  return returned
}

/** Edits that may be another checkout's stay in the box, where the sync archives those that it replaces. */
const returnEarlierEdits = async (context: BoxContext, connection: Connection, { sync, signal }: TreeOptions): Promise<void> => {
  const { record, slug } = pairingOf(context, connection)
  if (!existsSync(record)) return
  try {
    const returned = await syncBack(context, connection, { sync, signal }, 'earlier edit')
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
  const run: Run | undefined = options.run && { ...options.run, kind: sync.back ? 'returning' : 'attached', label }
  const pairing = { ...pairingOf(context, connection, options.isUnused), waits: options.waits, limitBytes: sync.limitBytes }
  // The box takes the end of a run's session for the death of its client, so `signal` ends it only during the sync.
  const session = new AbortController()
  const abort = (): void => session.abort(signal.reason)
  signal.addEventListener('abort', abort)
  try {
    signal.throwIfAborted()
    if (sync.back && options.earlierEdits === 'return') await returnEarlierEdits(context, connection, options)
    const readTree = async (): Promise<WorkTree> => takeCheckedTree(sync, pairing.record) ?? (await readSyncTree(context, sync, gitFolder))
    const syncing = connection.retrying(session.signal, (shell) => syncTree(shell, readTree, pairing, run))
    const synced = await context.reporter.during('sync', syncing)
    reportTransfer(context.reporter, synced)
    return synced
  } catch (error) {
    signal.throwIfAborted()
    if (hasCode(error, 'invalid_input', 'box_dead', 'login_failed', 'setup_failed')) throw error
    throw new BoxError('sync_failed', `--sync failed, so the command was not run: ${messageOf(error)}`, { why: messageOf(error) })
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

const renewMs = 10_000
const releaseMs = 15_000

/** @returns a function that ends the run */
const keepRunAlive = ({ session, record, returning }: Synced, signal: AbortSignal): (() => Promise<boolean | null>) => {
  const renewing = setInterval(() => session.renew(), renewMs).unref()
  return async () => {
    clearInterval(renewing)
    returning?.unlock()
    const answer = unlessAborted(session.release(), AbortSignal.timeout(releaseMs)).catch(() => null)
    const use = await unlessAborted(answer, signal).catch(() => null)
    session.cancel()
    return use && wereReplacedSince(record, use.history)
  }
}

/** Where `stat` shows whole seconds, an edit in the second of the sync could keep its signature. */
const hasCoarseTimes = ({ sent }: SyncRecord): boolean => [...sent.values()].every(({ signature }) => /\.0{9}\b/.test(signature ?? ''))

const ownRunOf = async (
  context: BoxContext,
  { lease }: Connection,
  { session, returning }: Synced,
  options: TreeOptions,
): Promise<OwnRun | undefined> => {
  if (!returning) return undefined
  const { own } = await session.facts
  const hasPlainRun = await watchPlainCommands(context, lease.id)
  const baseline = options.earlierEdits === 'return' ? undefined : returning.baseline
  return { branch: returning.branch, baseline, hadCompany: () => own.length > 0 || hasPlainRun() }
}

const syncAndInstall = async (context: BoxContext, connection: Connection, options: TreeOptions): Promise<Tree> => {
  const { install, sync, signal } = options
  const synced = await send(context, connection, options)
  const { record } = synced
  const pairing = pairingOf(context, connection)
  const endRun = options.run ? keepRunAlive(synced, signal) : () => Promise.resolve(false)
  try {
    if (sync.back && hasCoarseTimes(record)) await sleep(1000, undefined, { signal })
    const isPatched = install !== undefined && [...record.sent.values()].some(({ installed }) => installed !== undefined)
    const onRun = (): Promise<void> => recordInstall(connection.shell(signal), pairing, synced)
    const outcome = install && (await installIfChanged(context, connection, install, { ...options, isPatched, onRun }))
    if (outcome !== 'sync-first') {
      const ownRun = await ownRunOf(context, connection, synced, options)
      const { processFile } = await synced.session.facts
      const edits = { ...newEdits(pairing, repositoryRoot(context.folder)), branch: ownRun?.branch }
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
      return { subfolder: synced.prefix, record, processFile, ownRun, release, abandon }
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
