/**
 * What one checkout has sent to one box. Every hash in it was computed on this machine, so it can justify a change to the checkout.
 *
 * The file's first line is a whole record as JSON. A large record is not rewritten for a small change: each further line has the rows
 * that were removed or changed, and all other fields.
 */
import { appendFileSync, existsSync, readFileSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { hex } from '../../lib/ids.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import type { Period } from '../../model/repo/job-files.ts'
import type { Head, Replacement, Unlisted } from '../../model/repo/return-check.ts'
import type { SyncEvent } from '../../model/repo/sharing.ts'
import type { Sent, Signature } from '../../model/repo/sync.ts'
import { tryFileLock } from '../../store/claim-lock.ts'
import { replaceFile } from '../../store/replace-file.ts'

export interface SyncRecord {
  checkout: string
  /** The box's history after the last sync. Empty before the first one. */
  history: SyncEvent[]
  /** The branch that the box's edits belong to. Versions up to 0.5 did not record it. */
  head?: Head
  /** The branch before a switch, if one of its commands was still running. Only a run can then tell its own edits apart. */
  mixedWith?: string | undefined
  /** How often a sync has given the box's edits to another branch. */
  switches?: number
  sent: Map<string, Sent>
  /** The changed files that the last sync left in the box for a running command. */
  spared: string[]
  /** The box's edits that a conflict has copied to `replaced` since the last whole sync. */
  savedByConflict?: [string, Signature | null][] | undefined
  /** The box's edits that the latest syncs replaced. */
  replacements: Replacement[]
  /** How many rows the box's list has, including outdated ones. */
  listRows: number
  excludes: readonly string[]
  /** The unsent files that the box had when this checkout and branch took it over. Null if they are unknown. */
  foreign: [string, Signature][] | null
  /** The folders that `foreign` lacks. */
  unlisted?: Unlisted | undefined
  /** The unsent files that an install wrote, and the size of those that `cp` put there. */
  installedFiles: [string, Signature][]
  copiedFiles: [string, number][]
  /** When installs ran that came after a detached command, and beside no job. Versions up to 0.11 did not record them. */
  installs?: Period[]
  /** Commits of the box that have been saved on this machine. */
  savedCommits: string[]
  /** The last check found no copy of the project in the image. */
  lacksImageCopy?: boolean
}

/** Version 0.1 wrote only the first two fields, so its files are sent once more. */
type Row = [
  path: string,
  version: string,
  hash?: string,
  signature?: string | null,
  modifiedMs?: number | null | undefined,
  installed?: string | null | undefined,
  changedAt?: string | null | undefined,
]

type Stored = Omit<SyncRecord, 'sent' | 'spared'> & { rows: Row[]; removed?: string[]; spared?: string[] }

/** What a file had when it was last read or written. */
interface Snapshot {
  version: string
  rows: Row[]
  /** How many more characters may be appended before the file is rewritten. */
  room: number
}

/** By the `sent` of a large record. */
const snapshots = new WeakMap<SyncRecord['sent'], Snapshot>()

/** In characters. Rewriting a smaller record is as fast as appending to it. */
const largeRecord = 250_000
const mostAppendedShare = 0.1

/** Differs after every write. @throws if the file is missing */
export const recordVersion = (file: string): string => {
  const { ino, size, ctimeNs } = statSync(file, { bigint: true })
  return `${ino} ${size} ${ctimeNs}`
}

const describes = (row: Row, one: Sent): boolean =>
  row[1] === one.version &&
  row[2] === one.hash &&
  row[3] === one.signature &&
  row[4] === one.modifiedMs &&
  row[5] === one.installed &&
  row[6] === one.changedAt

/** @param before its unchanged rows are reused, because a watched run would fill its heap with a copy for each edit */
const rowsOf = (sent: SyncRecord['sent'], before: readonly Row[] = []): Row[] => {
  const rows: Row[] = []
  sent.forEach((one, path) => {
    const old = before[rows.length]
    if (old?.[0] === path && describes(old, one)) rows.push(old)
    else rows.push([path, one.version, one.hash, one.signature, one.modifiedMs, one.installed, one.changedAt])
  })
  return rows
}

const addRows = (sent: SyncRecord['sent'], rows: readonly Row[]): void =>
  // Destructuring each row is slow in code that is not optimised yet.
  rows.forEach((row) => {
    const signature = row[3] === undefined ? '' : row[3]
    const installed = row[5] ?? undefined
    sent.set(row[0], { version: row[1], hash: row[2] ?? '', signature, modifiedMs: row[4], installed, changedAt: row[6] ?? undefined })
  })

/** @param earlier the one record that versions up to 0.3 kept for all checkouts, which has only the rows. A sync deletes it, so it is the newer one if it exists */
export const readRecord = (file: string, earlier = file): SyncRecord => {
  const found = [earlier, file].find((one) => existsSync(one))
  if (found === undefined) return parseRecord([])
  const version = recordVersion(found)
  const text = readFileSync(found, 'utf8')
  const [first = '', ...appended] = text.trimEnd().split('\n')
  let record = parseRecord(JSON.parse(first))
  const { sent } = record
  for (const [at, line] of appended.entries()) {
    let change: Stored
    try {
      change = JSON.parse(line) as Stored
    } catch (error) {
      if (at < appended.length - 1) throw error
      // An append was interrupted, and counts as not made. Without a snapshot, the next write replaces the file.
      return record
    }
    const { rows, removed = [], spared = [], ...rest } = change
    for (const path of removed) sent.delete(path)
    addRows(sent, rows)
    record = { ...rest, spared, sent }
  }
  const room = first.length * mostAppendedShare - (text.length - first.length)
  if (first.length >= largeRecord) snapshots.set(sent, { version, rows: rowsOf(sent), room })
  return record
}

export const parseRecord = (json: unknown): SyncRecord => {
  const stored = json as Row[] | { rows: Row[] }
  const { rows, ...rest } = Array.isArray(stored) ? { rows: stored } : stored
  const sent = new Map<string, Sent>()
  addRows(sent, rows)
  const lists = {
    history: [],
    spared: [],
    replacements: [],
    excludes: [],
    foreign: [],
    installedFiles: [],
    copiedFiles: [],
    savedCommits: [],
  }
  return { checkout: hex(8), listRows: 0, ...lists, ...rest, sent }
}

/** Both lists usually have the same order, which spares a lookup for each row. A row that is out of order is removed and added again. */
const changesOf = (before: readonly Row[], after: readonly Row[]): Pick<Stored, 'rows' | 'removed'> => {
  const removed: string[] = []
  const rows: Row[] = []
  let next = 0
  for (const old of before) {
    const row = after[next]
    if (row?.[0] === old[0]) {
      next += 1
      if (row !== old && row.some((value, at) => value !== old[at])) rows.push(row)
    } else removed.push(old[0])
  }
  return { removed, rows: rows.concat(after.slice(next)) }
}

/** Call it under the record's lock. */
export const writeRecord = (file: string, { sent, ...rest }: SyncRecord): void => {
  const snapshot = snapshots.get(sent)
  const rows = rowsOf(sent, snapshot?.rows)
  snapshots.delete(sent)
  if (snapshot && existsSync(file) && snapshot.version === recordVersion(file)) {
    const line = `\n${JSON.stringify({ ...rest, ...changesOf(snapshot.rows, rows) })}`
    if (line.length <= snapshot.room) {
      appendFileSync(file, line, { flush: true })
      snapshots.set(sent, { version: recordVersion(file), rows, room: snapshot.room - line.length })
      return
    }
  }
  const text = JSON.stringify({ ...rest, rows })
  replaceFile(file, text)
  if (text.length >= largeRecord) snapshots.set(sent, { version: recordVersion(file), rows, room: text.length * mostAppendedShare })
}

const pollMs = 25

/** Runs `work` under a kernel lock, which a killed process releases. */
export const withLock = async <T>(file: string, signal: AbortSignal, onWait: () => void, work: () => Promise<T>): Promise<T> => {
  makeFolder(dirname(file), 0o700)
  let unlock = await tryFileLock(`${file}.lock`)
  if (unlock === null) onWait()
  while (unlock === null) {
    await sleep(pollMs, undefined, { signal })
    unlock = await tryFileLock(`${file}.lock`)
  }
  try {
    return await work()
  } finally {
    unlock()
  }
}
