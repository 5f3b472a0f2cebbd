/** `--sync`: makes the box's working folder match the work tree. */
import { existsSync, mkdirSync, readFileSync, readlinkSync, realpathSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../client/errors.ts'
import { counted } from '../../lib/counted.ts'
import { foldersOf, isFolder, parentOf, planSync, type Sent, type Signature } from '../../model/repo/sync.ts'
import { tryFileLock } from '../../store/claim-lock.ts'
import { replaceFile } from '../../store/claims.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { BoxError, hasCode } from '../errors.ts'
import type { Shell } from '../script.ts'
import { isProcessBox } from '../transport.ts'
import { fileEntry, folderEntry, hashOf, isLfsPointer } from './archive.ts'
import { staged } from './merge.ts'
import { reportTransfer, someOf, type Transferred } from './report.ts'
import { type Listing, startSync, type SyncSession } from './sync-steps.ts'
import { readSyncTree, type SyncOptions } from './sync-options.ts'
import { byteSize, type WorkTree } from './work-tree.ts'

/** Earlier versions wrote only the first two fields, so their files are sent once more. */
type Row = [path: string, version: string, hash?: string, signature?: string, modifiedMs?: number | null | undefined]

const readRecord = (file: string): Map<string, Sent> => {
  const sent = new Map<string, Sent>()
  const rows = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Row[]) : []
  rows.forEach((row) => sent.set(row[0], { version: row[1], hash: row[2] ?? '', signature: row[3] ?? '', modifiedMs: row[4] }))
  return sent
}

const writeRecord = (file: string, sent: ReadonlyMap<string, Sent>): void =>
  replaceFile(
    file,
    JSON.stringify(
      Array.from(sent, ([path, { version, hash, signature, modifiedMs }]): Row => [path, version, hash, signature, modifiedMs]),
    ),
  )

const sourceOf = ({ root, files }: WorkTree, path: string): string => files.get(path)?.source ?? `${root}/${path}`

/** The sent paths are listed while the work tree is still being read. New paths need a second listing only if their folder exists. */
const survey = async (session: SyncSession, sent: ReadonlyMap<string, Sent>, reading: Promise<WorkTree>) => {
  const onBox = new Map<string, Signature | null>()
  const topLevel = async (): Promise<Set<string>> => new Set([...(await reading).files.keys()].map((path) => path.split('/', 1)[0] ?? ''))
  const asked = sent.size > 0 ? foldersOf(sent.keys()) : await topLevel()
  const comparing = reading.then((tree) => ({ tree, ...compare(tree, sent) }))
  const [listing, local] = await Promise.all([session.list([...asked], sent, onBox), comparing])
  const mayExist = (path: string): boolean => {
    const parent = parentOf(path)
    return parent === '' || (asked.has(parent) || sent.has(parent) ? isFolder(onBox.get(parent)) : mayExist(parent))
  }
  const isUnknown = (path: string): boolean => !sent.has(path) && !asked.has(path) && mayExist(path)
  const unknown = [...local.changed, ...foldersOf(local.changed)].filter(isUnknown)
  const latest: Listing = unknown.length > 0 ? await session.list(unknown, new Map(), onBox) : listing
  return { ...local, onBox, listing: latest }
}

/** A file whose times changed but not its content, as after switching to a branch and back, is only `touched`. */
const compare = (tree: WorkTree, sent: ReadonlyMap<string, Sent>): { changed: Set<string>; touched: string[]; isRecordOld: boolean } => {
  const touched: string[] = []
  const changed = new Set<string>()
  let isRecordOld = false
  tree.files.forEach(({ version, modifiedMs, source }, path) => {
    const known = sent.get(path)
    if (known?.hash && known.version === version && version !== '') return
    if (known?.hash && known.hash === hashOf(sourceOf(tree, path))) {
      // The files of the box's .git are built anew for each sync.
      if (source === undefined && known.modifiedMs != null && known.modifiedMs !== modifiedMs) return void touched.push(path)
      isRecordOld ||= known.version !== version
      known.version = version
    } else changed.add(path)
  })
  if (sent.size > 0) for (const path of behindLinks(tree, changed)) changed.add(path)
  return { changed, touched, isRecordOld }
}

/** Build tools compare the time of a link's target, so the files behind a new or changed link must look new too. */
const behindLinks = (tree: WorkTree, changed: ReadonlySet<string>): string[] => {
  const targets = new Set<string>()
  for (const path of changed)
    try {
      readlinkSync(sourceOf(tree, path))
      targets.add(relative(realpathSync(tree.root), realpathSync(join(tree.root, path))))
    } catch {
      // It is not a link, or it has no target.
    }
  const isBehind = (path: string): boolean => path !== '' && (targets.has(path) || isBehind(parentOf(path)))
  return targets.size === 0 ? [] : [...tree.files.keys()].filter(isBehind)
}

const incompleteWarning = ({ absent }: WorkTree, sent: ReadonlyMap<string, Sent>): string[] => {
  const pointers: string[] = []
  sent.forEach(({ hash }, path) => isLfsPointer(hash) && pointers.push(path))
  const parts = (
    [
      [absent.sparse, 'outside the sparse checkout', 'git sparse-checkout add'],
      [absent.submodules, 'submodule not checked out', 'git submodule update --init --recursive'],
      [pointers, 'only a Git LFS pointer', 'git lfs pull'],
    ] as const
  ).flatMap(([paths, why, fix]) => (paths.length === 0 ? [] : [`${someOf(paths)} (${why}; run "${fix}")`]))
  return parts.length === 0 ? [] : [`the box lacks tracked content that is missing here too: ${parts.join('; ')}`]
}

type Synced = Transferred & { prefix: string }

const bringUpToDate = async (session: SyncSession, reading: Promise<WorkTree>, record: string): Promise<Synced> => {
  const sent = readRecord(record)
  const { tree, changed, touched, isRecordOld, onBox, listing } = await survey(session, sent, reading)
  const { files, prefix } = tree
  const plan = planSync({ local: files, changed, touched, sent, onBox, boxTime: listing.time })
  if (plan.kind === 'blocked') {
    await session.end()
    const [here, there] = plan.here === 'folder' ? ['a folder', 'a link or a file'] : ['a link or a file', 'a folder']
    throw new Error(`${plan.by} is ${here} here, but ${there} on the box; move or delete it there. Nothing was changed`)
  }
  const { send, touch, left, remove } = plan
  const added = send.filter((path) => !sent.has(path))
  for (const path of send) sent.set(path, { version: '', hash: '', signature: '' })
  // If the upload is interrupted, a later sync must still know which files it may delete.
  if (added.length > 0) writeRecord(record, sent)

  const needsPrefix = prefix !== '' && !foldersOf(files.keys()).has(prefix)
  const folders = [...(needsPrefix ? [prefix] : []), ...tree.absent.submodules]
  const hashes = new Map(touch.map((path) => [path, sent.get(path)?.hash ?? null]))
  function* entries(): Generator<Buffer> {
    yield* folders.map((path) => folderEntry(staged(path)))
    for (const path of send) hashes.set(path, yield* fileEntry(staged(path), sourceOf(tree, path)))
  }
  const warnings: string[] = []
  if (send.length + touch.length + left.length + folders.length === 0) await session.end()
  else {
    const { signatures, moved, to } = await session.apply(plan, entries(), listing)
    for (const path of left) sent.delete(path)
    for (const [path, hash] of hashes)
      if (hash !== null)
        sent.set(path, {
          version: files.get(path)?.version ?? '',
          hash,
          signature: signatures.get(path) ?? '',
          modifiedMs: files.get(path)?.modifiedMs,
        })
    if (moved.length > 0)
      warnings.push(`${someOf(moved)} is no longer a folder here, so the files that were made in it on the box were moved to ${to}`)
  }
  if (hashes.size > 0 || left.length > 0 || isRecordOld) writeRecord(record, sent)
  const bytes = send.reduce((sum, path) => sum + (files.get(path)?.size ?? 0), 0)
  return {
    prefix,
    summary: `synced ${counted(send.length, 'file')} (${byteSize(bytes)}), ${files.size - send.length} unchanged, ${remove.length} deleted`,
    warnings: [...incompleteWarning(tree, sent), ...(tree.warnings ?? []), ...warnings],
  }
}

const pollMs = 25

/**
 * Syncs with the same record take turns under a kernel lock, which a killed process releases. The box makes all others take turns.
 * @param record the file that remembers what was sent. It stays on this machine, so the box cannot add to what a sync deletes.
 */
export const syncTree = async (
  shell: Shell,
  readTree: () => Promise<WorkTree>,
  record: string,
  onWait = (): void => {},
): Promise<Synced> => {
  mkdirSync(dirname(record), { recursive: true, mode: 0o700 })
  let unlock = await tryFileLock(`${record}.lock`)
  if (unlock === null) onWait()
  while (unlock === null) {
    await sleep(pollMs, undefined, { signal: shell.signal })
    unlock = await tryFileLock(`${record}.lock`)
  }
  let session: SyncSession | undefined
  try {
    session = startSync(shell)
    // The session needs a round trip, so it opens before the record and the work tree are read.
    await nextTurn()
    const reading = readTree()
    reading.catch(() => {})
    return await bringUpToDate(session, reading, record)
  } finally {
    session?.cancel()
    unlock()
  }
}

/**
 * A process box runs in the caller's own folder, so nothing is sent to it.
 * @returns the subfolder that matches the caller's. @throws BoxError invalid_input, sync_failed
 */
export const syncWorkTree = async (
  context: BoxContext,
  connection: Connection,
  options: SyncOptions,
  signal: AbortSignal,
): Promise<string> => {
  const { folder, synced: record } = context.claims.privateFiles(connection.lease.id)
  if (isProcessBox(connection.access)) {
    await readSyncTree(context, options, null)
    return ''
  }
  const readTree = (): Promise<WorkTree> => readSyncTree(context, options, join(folder, 'git'))
  const onWait = (): void => context.reporter.info('waiting for another sync of this lease')
  try {
    const synced = await connection.retrying(signal, (shell) => syncTree(shell, readTree, record, onWait))
    reportTransfer(context.reporter, synced)
    return synced.prefix
  } catch (error) {
    signal.throwIfAborted()
    if (hasCode(error, 'invalid_input', 'box_dead', 'login_failed', 'setup_failed')) throw error
    throw new BoxError('sync_failed', `--sync failed, so the command was not run: ${messageOf(error)}`, { why: messageOf(error) })
  }
}
