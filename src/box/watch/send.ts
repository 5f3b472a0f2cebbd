/** One step of a watch: sends those of some paths that have changed at home, through the ordinary sync. */
import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import type { Head } from '../../model/repo/return-check.ts'
import { wereReplacedSince } from '../../model/repo/sharing.ts'
import { foldersOf, isCovered } from '../../model/repo/sync.ts'
import { affectsWholeTree, filesOverLimit, needsOtherBox } from '../../model/repo/watch.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { findSecrets, skippedSecretsText } from '../transfer/secrets.ts'
import { defaultLimitBytes } from '../transfer/sync-options.ts'
import { byteSize, rereadWorkTree, type WorkTree } from '../transfer/work-tree.ts'
import { readHead } from '../tree/head.ts'
import { pairingOf } from '../tree/pairing.ts'
import { readRecord, recordVersion, type SyncRecord } from '../tree/record.ts'
import { startSession, type SyncSession } from '../tree/session.ts'
import { changedAtHome } from '../tree/survey.ts'
import { syncTree } from '../tree/sync.ts'
import { reportBranchSwitch } from '../tree/take-over.ts'
import type { PartialSync } from '../tree/turn.ts'
import type { FolderWatch } from './folders.ts'
import { readPause } from './git-state.ts'

export type Sending =
  /** `postponed`: files that are being written, and must be tried again. */
  | { kind: 'sent'; paths: string[]; postponed: string[]; askedBox: boolean }
  /** Nothing was sent, and the same paths must be tried again. */
  | { kind: 'paused'; why: string }
  | { kind: 'other-branch'; head: Head }
  | { kind: 'other-checkout' }

/** Ends a sync before it changes the box. */
class Cancelled extends Error {
  readonly outcome: Sending

  constructor(outcome: Sending) {
    super(outcome.kind)
    this.outcome = outcome
  }
}

/** Ends a sync that may have read half of a file, before it changes the box. */
class UnsteadyRead extends Error {}

export interface SenderOptions {
  /** As the run's own sync read and left them. */
  tree: WorkTree
  record: SyncRecord
  gitFolder: string
  folders: FolderWatch
  limitBytes: number | undefined
  signal: AbortSignal
}

export interface Sender {
  /** @param hints files and folders; the empty path stands for the whole tree */
  send(hints: readonly string[]): Promise<Sending>
  close(): void
}

/** Parsing a large record takes longer than sending one file, so it is kept for as long as its file is the same. */
const cacheRecord = (file: string): { read(): SyncRecord; forget(): void; keep(record: SyncRecord): void } => {
  let cached: { record: SyncRecord; version: string } | undefined
  return {
    read() {
      const version = recordVersion(file)
      if (cached?.version !== version) cached = { version, record: readRecord(file) }
      return cached.record
    },
    forget() {
      cached = undefined
    },
    keep(record) {
      cached = { record, version: recordVersion(file) }
    },
  }
}

/** An editor that saves in place empties the file first. */
const truncatedMs = 100
/** A file that is written all the time is sent as it is after so many tries. */
const mostUnsteadyTries = 5

const isBeingWritten = ({ root, files }: WorkTree, path: string): boolean => {
  const read = files.get(path)
  if (read?.modifiedMs == null) return false
  const now = lstatSync(join(root, path), { throwIfNoEntry: false })
  const wasJustEmptied = read.size === 0 && Math.abs(Date.now() - read.modifiedMs) < truncatedMs
  return now?.mtimeMs !== read.modifiedMs || now.size !== read.size || wasJustEmptied
}

export const openSender = (context: BoxContext, connection: Connection, options: SenderOptions): Sender => {
  const { tree: first, gitFolder, folders, limitBytes = defaultLimitBytes, signal } = options
  const pairing = { ...pairingOf(context, connection), limitBytes }
  const records = cacheRecord(pairing.record)
  const named = new Set<string>()
  let unsteadyTries = new Map<string, number>()
  let blocked = new Set<string>()
  let lastBranch = options.record.head?.branch
  // A session takes no turn until it is introduced, so the next one can wait ready.
  let spare: SyncSession | undefined = startSession(connection.shell(signal))

  const checkGit = async (paths: readonly string[]): Promise<void> => {
    const pause = readPause(first.root, gitFolder, paths)
    if (pause !== null) throw new Cancelled({ kind: 'paused', why: pause })
    const head = await readHead(first)
    // A rebase detaches HEAD, and may have begun meanwhile.
    const latest = readPause(first.root, gitFolder, paths)
    if (latest !== null) throw new Cancelled({ kind: 'paused', why: latest })
    if (needsOtherBox(connection.lease.reuse, options.record.head ?? head, head)) throw new Cancelled({ kind: 'other-branch', head })
    reportBranchSwitch(pairing, lastBranch ?? head.branch, head)
    lastBranch = head.branch
  }
  const skipLargeFiles = (tree: WorkTree, changed: string[]): string[] => {
    const sizes = changed.map((path): [string, number] => [path, tree.files.get(path)?.size ?? 0])
    const large = new Set(filesOverLimit(sizes, limitBytes))
    const unnamed = [...large].filter((path) => !named.has(path))
    if (unnamed.length > 0) pairing.warn(`--watch skipped ${someOf(unnamed)}, which exceeds the sync limit of ${byteSize(limitBytes)}`)
    for (const path of unnamed) named.add(path)
    return changed.filter((path) => !large.has(path))
  }
  const skipSecrets = (tree: WorkTree, changed: string[]): string[] => {
    if (tree.suspects.length === 0 || connection.shell(signal).isLocal) return changed
    const secrets = findSecrets(tree)
    const unnamed = secrets.filter((path) => !named.has(path))
    if (unnamed.length > 0) pairing.warn(skippedSecretsText(unnamed))
    for (const path of unnamed) named.add(path)
    return changed.filter((path) => !secrets.includes(path))
  }
  const readChanges = async (hints: readonly string[]): Promise<{ tree: WorkTree; paths: string[] }> => {
    const isWhole = hints.some(affectsWholeTree)
    const tree = await rereadWorkTree(first, isWhole ? undefined : hints)
    folders.include(foldersOf(tree.files.keys()))
    const tops = new Set(isWhole ? ['.'] : hints)
    const changed = changedAtHome(tree, records.read().sent, (path) => isCovered(path, tops) && !path.startsWith('.git/'))
    const paths = skipLargeFiles(tree, skipSecrets(tree, changed))
    return { tree, paths }
  }
  const mustWait = (tree: WorkTree, path: string): boolean =>
    (unsteadyTries.get(path) ?? 0) < mostUnsteadyTries && isBeingWritten(tree, path)
  const partialSync = (tree: WorkTree, paths: string[]): PartialSync => ({
    paths,
    blocked,
    takeSession() {
      const session = spare
      spare = undefined
      return session
    },
    takeRecord() {
      const record = records.read()
      records.forget()
      return record
    },
    keepRecord: (record) => records.keep(record),
    async beforeSending({ history }) {
      if (wereReplacedSince(options.record, history)) throw new Cancelled({ kind: 'other-checkout' })
      await checkGit(paths)
      if (paths.some((path) => mustWait(tree, path))) throw new UnsteadyRead()
    },
  })
  /** Sends the paths that are not being written. @returns those paths, including the ones that a running command blocks */
  const sendSteady = async (read: WorkTree, changed: string[]): Promise<Set<string>> => {
    const steady = new Set(changed.filter((path) => !mustWait(read, path)))
    if (steady.size === 0) return steady
    const tree = { ...read, files: new Map([...read.files].filter(([path]) => steady.has(path))) }
    const partial = partialSync(tree, [...steady])
    try {
      const synced = await syncTree(connection.shell(signal), () => Promise.resolve(tree), { ...pairing, partial })
      const spared = new Set(synced.record.spared)
      for (const text of synced.warnings) pairing.warn(text)
      blocked = new Set([...blocked, ...steady].filter((path) => spared.has(path)))
      return steady
    } catch (error) {
      if (error instanceof UnsteadyRead) return await sendSteady(tree, [...steady])
      throw error
    } finally {
      if (!signal.aborted) spare ??= startSession(connection.shell(signal))
    }
  }
  const send = async (hints: readonly string[]): Promise<Sending> => {
    const { tree, paths } = await readChanges(hints)
    const pause = readPause(first.root, gitFolder, paths)
    if (paths.length > 0 && pause !== null) return { kind: 'paused', why: pause }
    if (paths.length === 0 && hints.includes('')) await checkGit(paths)
    const sent = await sendSteady(tree, paths)
    const postponed = paths.filter((path) => !sent.has(path))
    unsteadyTries = new Map(postponed.map((path) => [path, (unsteadyTries.get(path) ?? 0) + 1]))
    return { kind: 'sent', paths: [...sent].filter((path) => !blocked.has(path)), postponed, askedBox: sent.size > 0 }
  }
  return {
    send: (hints) => send(hints).catch((error: unknown) => (error instanceof Cancelled ? error.outcome : Promise.reject(error))),
    close: () => spare?.cancel(),
  }
}
