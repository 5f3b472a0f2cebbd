/** A caller's use of the tree in a box: the sync and the install. */
import { existsSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../client/errors.ts'
import { unlessAborted } from '../../lib/deadline.ts'
import { repositoryRoot } from '../../lib/git-root.ts'
import type { Install } from '../../model/repo/defaults.ts'
import { hasOtherCodeSince, wereReplacedSince } from '../../model/repo/sharing.ts'
import { isReadCurrent } from '../../model/repo/sync.ts'
import { isOfUnfinishedRun, type UnsavedEdits } from '../../model/repo/unsaved.ts'
import { isNewHint } from '../../store/hints.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { BoxError, hasCode } from '../errors.ts'
import { installIfChanged } from '../install.ts'
import { refuseSecrets } from '../transfer/secrets.ts'
import { readSyncTree, type SyncOptions } from '../transfer/sync-options.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { isProcessBox } from '../transport.ts'
import { parseHistory } from './box-list.ts'
import { findIgnoredEnvFiles, ignoredEnvText } from './ignored-env.ts'
import { recordInstall } from './installed.ts'
import { repeatNewFiles, reportNewFiles } from './new-files.ts'
import { checkoutFolder, pairingOf } from './pairing.ts'
import type { SyncRecord } from './record.ts'
import { isReturning, waitForReturn, withInstallLock } from './return-lock.ts'
import { returnEarlierEdits } from './return.ts'
import { watchPlainCommands } from './running.ts'
import type { Run, TreeUse } from './session.ts'
import type { OwnRun } from './sync-back.ts'
import { type Synced, syncTree } from './sync.ts'
import type { Pairing } from './turn.ts'
import { abandonedEdits, newEdits } from './unsaved-edits.ts'
import { isCurrent } from './update.ts'

export interface TreeOptions {
  sync: SyncOptions
  /** When the sync's summary is reported. Default: `always`. */
  summary?: 'always' | 'if-large' | undefined
  install?: Install | undefined
  /** For the install. */
  variables: Record<string, string>
  /** The checkout's first sync names an ignored `.env`, once for each work tree. */
  hintsAtEnvFile?: boolean
  /** No command has run in the box yet. */
  isUnused: boolean
  /** The sync waits for the runs of other checkouts. */
  waits: boolean
  /** Other checkouts see the caller as a run, until `release`. */
  run?: Pick<Run, 'program' | 'withoutClient' | 'client' | 'watches' | 'replacesDetached'>
  /** Advice then names the library's options. */
  isLibrary?: boolean
  /** As in `Pairing`. */
  replacesEdits?: boolean | undefined
  /** With `sync.back`: what becomes of the edits that the box has already. Default: `stay`. */
  earlierEdits?: 'return' | 'stay'
  signal: AbortSignal
}

/** What a watch continues from. */
export interface Watchable {
  tree: WorkTree
  record: SyncRecord
  /** Whether another checkout has replaced files since. Call it only before `release`. */
  wereFilesReplaced(): Promise<boolean>
}

export interface Tree {
  /** The subfolder that matches the caller's. */
  subfolder: string
  /** What this sync sent. A process box has none. */
  record?: SyncRecord
  /** For the run's command. */
  processFile?: string
  /** Names the lock that the run needs while its command runs. */
  client?: string | undefined
  /** For a run that watches. */
  watchable?: Watchable | undefined
  /** With `sync.back`: for the return, and the entry that protects the edits until then. */
  returning?: { by: OwnRun; entry: UnsavedEdits } | undefined
  /** Call it between the run's command and `release`. Never rejects. @param downloads paths and patterns to leave out */
  nameNewFiles?(downloads: readonly string[], signal: AbortSignal): Promise<void>
  /** For a run that does not wait for its command. Never rejects. */
  repeatNewFiles?(): Promise<void>
  /**
   * Never rejects, and can be called again.
   * @param endWord from the end of the run's command. If it shows that no sync has followed, the box's answer is not awaited
   * @returns whether another checkout or branch has replaced files; null if the box did not answer or has lost its history
   */
  release(endWord?: string): Promise<boolean | null>
  /** Releases without waiting for the box. */
  abandon(): void
}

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
  const ownFolder = checkoutFolder(context, connection.lease, root)
  const label = `${hostname()}:${root}`.replaceAll(/\p{C}/gu, '?')
  const run: Run | undefined = options.run && { ...options.run, kind: sync.back ? 'returning' : 'attached', label }
  const pairing = {
    ...pairingOf(context, connection, options.isUnused),
    waits: options.waits,
    isLibrary: options.isLibrary === true,
    replacesEdits: options.replacesEdits === true,
    limitBytes: sync.limitBytes,
    installFiles: options.install?.files,
  }
  // The box takes the end of a run's session for the death of its client, so `signal` ends it only during the sync.
  const session = new AbortController()
  const abort = (): void => session.abort(signal.reason)
  signal.addEventListener('abort', abort)
  try {
    signal.throwIfAborted()
    if (run?.kind === 'returning' && options.earlierEdits === 'return') await returnEarlierEdits(context, connection, { sync, signal, run })
    const readTree = async (): Promise<WorkTree> => {
      const tree = takeCheckedTree(sync, pairing.record) ?? (await readSyncTree(context, sync, ownFolder))
      if (!connection.shell(signal).isLocal) refuseSecrets(tree)
      return tree
    }
    const needsHint = options.hintsAtEnvFile && !existsSync(pairing.record)
    const syncing = connection.retrying(session.signal, (shell) => syncTree(shell, readTree, pairing, run))
    const synced = await context.reporter.during('sync', syncing)
    if (options.summary !== 'if-large' || synced.isLarge) context.reporter.info(synced.summary)
    for (const text of synced.warnings) context.reporter.warn(text, 'transfer')
    const envFiles = needsHint ? await findIgnoredEnvFiles(root, context.environment, synced.prefix) : []
    if (envFiles.length > 0 && isNewHint(context.claims, root, 'env-file')) context.reporter.info(ignoredEnvText(envFiles))
    return synced
  } catch (error) {
    signal.throwIfAborted()
    if (hasCode(error, 'invalid_input', 'box_dead', 'login_failed', 'setup_failed', 'sync_failed')) throw error
    throw new BoxError('sync_failed', `--sync failed, so the command was not run: ${messageOf(error)}`, { why: messageOf(error) })
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

const renewMs = 10_000
const releaseMs = 15_000

/** @returns a function that ends the run */
const keepRunAlive = ({ session, record, returning }: Synced, { run, signal }: TreeOptions): Tree['release'] => {
  const renewing = setInterval(() => session.renew(), renewMs).unref()
  return async (endWord = '') => {
    clearInterval(renewing)
    returning?.unlock()
    // The command has left no process, so the box forgets the run when its session ends.
    if (isCurrent(record, parseHistory(endWord))) {
      session.cancel()
      return false
    }
    const answer = unlessAborted(session.release(), AbortSignal.timeout(releaseMs)).catch(() => null)
    const use = await unlessAborted(answer, signal).catch(() => null)
    session.cancel()
    // A watch follows the checkout, so its command serves the new branch.
    const wereReplaced = run?.watches ? wereReplacedSince : hasOtherCodeSince
    return use && wereReplaced(record, use.history)
  }
}

/** Where `stat` shows whole seconds, an edit in the second of the sync could keep its signature. */
const hasCoarseTimes = ({ sent }: SyncRecord): boolean => [...sent.values()].every(({ signature }) => /\.0{9}\b/.test(signature ?? ''))

const returningOf = async (
  context: BoxContext,
  connection: Connection,
  { session, tree, record, returning }: Synced,
  options: TreeOptions,
): Promise<Tree['returning']> => {
  if (!returning) return undefined
  const { own, detached } = await session.facts
  const hasPlainRun = await watchPlainCommands(context, connection.lease.id)
  // The files of a detached command that still runs are checked one by one.
  const hadCompany = (now: TreeUse): boolean =>
    [...own, ...now.own].some((kind) => kind !== 'detached') || (detached !== undefined && !now.detached) || hasPlainRun()
  // The return before this sync may have left new files for a running command.
  const baseline = options.earlierEdits === 'return' && own.length === 0 ? undefined : returning.baseline
  const before = { files: [...returning.baseline.earlier], problem: returning.baseline.problem }
  return {
    by: { kind: 'run', synced: record, baseline, hadCompany },
    entry: { ...newEdits(pairingOf(context, connection), tree), before },
  }
}

const watchableOf = ({ tree, record, session }: Synced): Watchable => ({
  tree,
  record,
  wereFilesReplaced: async () => wereReplacedSince(record, (await session.poll()).history) === true,
})

/** A failure is only a warning. */
const checkNewFiles = async (pairing: Pairing, synced: Synced, downloads: readonly string[], signal: AbortSignal): Promise<void> => {
  const deadline = AbortSignal.timeout(releaseMs)
  try {
    await unlessAborted(reportNewFiles(pairing, synced, downloads), AbortSignal.any([signal, deadline]))
  } catch (error) {
    // A listing that is still under way would take the answer to the release.
    if (signal.aborted || deadline.aborted) synced.session.cancel()
    if (!signal.aborted) pairing.warn(`could not check the box for new files: ${messageOf(error)}`)
  }
}

/** A due install needs the files that an earlier one changed restored, and must not write into another run's `--sync-back`. */
const installAfter = async (
  context: BoxContext,
  connection: Connection,
  synced: Synced,
  { install, variables, signal }: TreeOptions,
): Promise<'installed' | 'sync-first'> => {
  if (!install) return 'installed'
  const pairing = pairingOf(context, connection)
  const isPatched = [...synced.record.sent.values()].some(({ installed }) => installed !== undefined)
  const isOtherReturning = !synced.returning && (await isReturning(pairing.record))
  const ifDue = isPatched || isOtherReturning ? 'sync-first' : 'run'
  const onRun = (): Promise<void> => recordInstall(connection.shell(signal), pairing, synced)
  const { own, others } = await synced.session.facts
  const onStart = (): void => {
    if (own.length + others.length > 0)
      context.reporter.warn(
        'another command is running in this box, and this install may break it. If it is a server, restart it afterwards',
      )
  }
  return installIfChanged(context, connection, install, { variables, signal, ifDue, onStart, onRun })
}

const syncAndInstall = async (context: BoxContext, connection: Connection, options: TreeOptions): Promise<Tree | 'sync-first'> => {
  const { sync, signal } = options
  const synced = await send(context, connection, options)
  const { record, session } = synced
  const endRun: Tree['release'] = options.run ? keepRunAlive(synced, options) : () => Promise.resolve(false)
  let releasing: Promise<boolean | null> | undefined
  const release: Tree['release'] = (endWord) => {
    releasing ??= endRun(endWord)
    return releasing
  }
  const abandon = (): void => {
    void release()
    session.cancel()
  }
  try {
    if (sync.back && hasCoarseTimes(record)) await sleep(1000, undefined, { signal })
    if ((await installAfter(context, connection, synced, options)) === 'sync-first') {
      await release()
      return 'sync-first'
    }
    const returning = await returningOf(context, connection, synced, options)
    const { processFile } = await session.facts
    const watchable = options.run?.watches ? watchableOf(synced) : undefined
    const pairing = pairingOf(context, connection)
    const nameNewFiles: Tree['nameNewFiles'] = (downloads, until) => checkNewFiles(pairing, synced, downloads, until)
    return {
      subfolder: synced.prefix,
      record,
      processFile,
      client: options.run?.client,
      watchable,
      returning,
      nameNewFiles,
      repeatNewFiles: () =>
        repeatNewFiles(pairing, synced.tree).catch((error: unknown) => pairing.warn(`could not check for new files: ${messageOf(error)}`)),
      release,
      abandon,
    }
  } catch (error) {
    await release()
    throw error
  }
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
  const pairing = pairingOf(context, connection)
  const attempt = async (): Promise<Tree | 'sync-first'> => {
    // Half a result must not return as an earlier edit. The sync copies it to `replaced` instead.
    const isUnsettled = options.sync.back && (await abandonedEdits(pairing)).some(({ result }) => isOfUnfinishedRun(result))
    return syncAndInstall(context, connection, isUnsettled ? { ...options, earlierEdits: 'stay' } : options)
  }
  for (;;) {
    const tree = await (install || options.sync.back ? withInstallLock(pairing, signal, attempt) : attempt())
    if (tree !== 'sync-first') return tree
    if (await isReturning(pairing.record)) await waitForReturn(pairing, signal)
  }
}
