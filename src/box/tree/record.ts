/** What one checkout has sent to one box. Every hash in it was computed on this machine, so it can justify a change to the checkout. */
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { hex } from '../../lib/ids.ts'
import type { Head, Replacement } from '../../model/repo/return-check.ts'
import type { SyncEvent } from '../../model/repo/sharing.ts'
import type { Sent, Signature } from '../../model/repo/sync.ts'
import { tryFileLock } from '../../store/claim-lock.ts'
import { replaceFile } from '../../store/replace-file.ts'

export interface SyncRecord {
  checkout: string
  /** The box's history after the last sync. Empty before the first one. */
  history: SyncEvent[]
  /** Of the checkout at the last sync. Versions up to 0.5 did not record it. */
  head?: Head
  sent: Map<string, Sent>
  /** The box's edits that the latest syncs replaced. */
  replacements: Replacement[]
  /** How many rows the box's list has, including outdated ones. */
  listRows: number
  excludes: readonly string[]
  /** The unsent files that the box had when this checkout and branch took it over. Null if they are unknown. */
  foreign: [string, Signature][] | null
  /** The unsent files that an install wrote, and the size of those that `cp` put there. */
  installedFiles: [string, Signature][]
  copiedFiles: [string, number][]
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

/** @param earlier the one record that versions up to 0.3 kept for all checkouts, which has only the rows. A sync deletes it, so it is the newer one if it exists */
export const readRecord = (file: string, earlier = file): SyncRecord => {
  const found = [earlier, file].find((one) => existsSync(one))
  return parseRecord(found === undefined ? [] : JSON.parse(readFileSync(found, 'utf8')))
}

export const parseRecord = (json: unknown): SyncRecord => {
  const stored = json as Row[] | { rows: Row[] }
  const { rows, ...rest } = Array.isArray(stored) ? { rows: stored } : stored
  const sent = new Map<string, Sent>()
  // Destructuring each row is slow in code that is not optimised yet.
  rows.forEach((row) => {
    const signature = row[3] === undefined ? '' : row[3]
    const installed = row[5] ?? undefined
    sent.set(row[0], { version: row[1], hash: row[2] ?? '', signature, modifiedMs: row[4], installed, changedAt: row[6] ?? undefined })
  })
  const lists = { history: [], replacements: [], excludes: [], foreign: [], installedFiles: [], copiedFiles: [], savedCommits: [] }
  return { checkout: hex(8), listRows: 0, ...lists, ...rest, sent }
}

export const writeRecord = (file: string, { sent, ...rest }: SyncRecord): void => {
  const rows: Row[] = []
  sent.forEach((one, path) => rows.push([path, one.version, one.hash, one.signature, one.modifiedMs, one.installed, one.changedAt]))
  replaceFile(file, JSON.stringify({ ...rest, rows }))
}

const pollMs = 25

/** Runs `work` under a kernel lock, which a killed process releases. */
export const withLock = async <T>(file: string, signal: AbortSignal, onWait: () => void, work: () => Promise<T>): Promise<T> => {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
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
