/** Reads the box's list of sent files, and changes the box's files and that list together. */
import { hex } from '../../lib/ids.ts'
import { sha256 } from '../../lib/sha256.ts'
import { type SyncEvent, withEvent } from '../../model/repo/sharing.ts'
import { noSteps, type Sent, type Signature, type SyncSteps } from '../../model/repo/sync.ts'
import { endOfArchive, folderEntry, textEntry } from '../transfer/archive.ts'
import { type BoxList, historyLine, listEntry, parseList, stateFolder } from './box-list.ts'
import type { SyncRecord } from './record.ts'
import { type Applied, nameList, type SyncSession } from './session.ts'

/** Whether the record equals the box's list. */
export const isCurrent = (record: SyncRecord, history: readonly SyncEvent[]): boolean =>
  history.length > 0 && history.at(-1)?.id === record.history.at(-1)?.id

/** A sync that failed has listed files that never arrived. Those get their earlier rows back. */
const confirmRows = async (session: SyncSession, { sent, unconfirmed }: BoxList): Promise<Map<string, Sent>> => {
  if (unconfirmed.size === 0) return sent
  const onBox = new Map<string, Signature | null>()
  await session.list([...unconfirmed.keys()], new Map(), onBox)
  const undelivered = [...unconfirmed].filter(([path, before]) => (onBox.get(path) ?? null) === (before?.signature ?? null))
  applyChanges(sent, new Map(undelivered))
  return sent
}

/** @returns `record.sent` itself if that is current, and null if the box has no usable list */
export const readList = async (session: SyncSession, record: SyncRecord): Promise<Map<string, Sent> | null> => {
  const { history } = await session.facts
  if (history.length === 0) return null
  if (isCurrent(record, history)) return record.sent
  const { output, problem } = await session.query('read', [`${stateFolder}/list`])
  const list = problem === null ? parseList(output.toString()) : null
  return list && confirmRows(session, list)
}

export interface Update {
  steps?: SyncSteps
  /** The files and folders to send, named by `staged`. Reading them may complete the rows of `record`. */
  entries?: Iterable<Buffer>
  /** The paths whose rows have changed. */
  rows: readonly string[]
  /** Paths to put into an archive first. */
  save?: { paths: string[]; archive: string } | undefined
  /** Leasehold's own files to delete. */
  discard?: string[]
  /** The files are those of another branch than at the last sync. */
  switchesBranch?: boolean
}

/** A path, and the name under which `inodes.sh` keeps its present inode. */
const inodeLink = (path: string): string[] => (path.startsWith('.git/') ? [] : [`./${path}\0${sha256(path).slice(0, 16)}-${hex(4)}\0`])

/** Ends the turn, and brings `record` up to date in memory. @returns null if a file changed after it was listed */
export const updateBox = async (session: SyncSession, record: SyncRecord, update: Update): Promise<Applied | null> => {
  const { steps = noSteps(), entries = [], rows, save, discard = [], switchesBranch = false } = update
  const { send, touch, remove, emptied, displaced, timeGroups, replaced, waitsForNextSecond } = steps
  const facts = await session.facts
  const changedFiles = send.length + remove.length > 0
  const history = withEvent(facts.history, { id: hex(8), checkout: record.checkout, changedFiles, switchedBranch: switchesBranch })
  const listRows = record.listRows + rows.length + 1
  const appends = isCurrent(record, facts.history) && listRows < 2 * record.sent.size + 100
  const newList = appends ? null : listEntry(record.sent.keys(), record.sent)
  const removals = Object.entries({ f: [...discard, ...remove], d: emptied, m: displaced })
  // Names are relative to the staged tree, two levels below the working folder.
  const unsent = new Set(touch)
  const fromStage = (paths: string[]): Buffer => nameList(paths.map((path) => (unsent.has(path) ? `../../${path}` : path)))
  // Saved files are not checked, so that one which is written all the time cannot block the sync.
  const saved = new Set(save?.paths)
  const targets = [...replaced].filter(([path]) => !saved.has(path) && path !== '.git/index')
  const text = (name: string, parts: string[]): Buffer => textEntry(name, Buffer.from(parts.join('')))
  function* archive(): Generator<Buffer> {
    yield folderEntry('new')
    yield* entries
    yield* timeGroups.map((paths, at) => textEntry(`times.${at}`, fromStage(paths)))
    yield text(
      'steps',
      removals.flatMap(([step, paths]) => paths.map((path) => `${step}./${path}\0`)),
    )
    yield text('history', [historyLine(history)])
    if (newList) yield textEntry('list', newList)
    yield textEntry('entry', listEntry(rows, record.sent))
    yield textEntry('placed', nameList([...send, ...touch]))
    if (changedFiles) yield text('changes', [])
    if (switchesBranch) yield text('switch', [])
    if (facts.isWatched && changedFiles) yield text('inodes', [...send, ...remove].flatMap(inodeLink))
    if (save) yield textEntry('save', nameList(save.paths))
    if (targets.length > 0) {
      yield textEntry('targets', nameList(targets.map(([path]) => path)))
      yield text(
        'expected',
        targets.map(([path, signature]) => (signature === null ? '' : `${signature} ./${path}//\n`)),
      )
    }
    yield* [textEntry('names', fromStage([...send, ...touch])), endOfArchive]
  }
  const applied = await session.apply(archive(), { waitsForNextSecond, saveAs: save?.archive ?? '' })
  if (applied === null) return null
  for (const [path, signature] of applied.signatures) {
    const file = record.sent.get(path)
    if (file) Object.assign(file, { signature, changedAt: applied.changeTimes.get(path) })
  }
  record.history = history
  record.listRows = appends ? listRows : record.sent.size
  return applied
}

/** Records files that have changed without a sync, and ends the turn. @param listed from `readList` */
export const recordChanges = async (
  session: SyncSession,
  record: SyncRecord,
  listed: Map<string, Sent> | null,
  changes: ReadonlyMap<string, Sent | null>,
): Promise<void> => {
  applyChanges(record.sent, changes)
  if (changes.size === 0 || listed === null) return session.endTurn('end')
  applyChanges(listed, changes)
  // An outdated record must not receive the box's hashes, so it stays outdated.
  await updateBox(session, listed === record.sent ? record : { ...record, sent: listed }, { rows: [...changes.keys()] })
}

export const applyChanges = (sent: Map<string, Sent>, changes: ReadonlyMap<string, Sent | null>): void => {
  for (const [path, file] of changes) {
    if (file === null) sent.delete(path)
    else sent.set(path, file)
  }
}
