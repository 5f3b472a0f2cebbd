/**
 * The record of a box's unsaved results: a file for each, in `unsaved/` among the lease's private files. A run adds its entries before its
 * command starts, so they outlive a killed client, and locks them while it lives.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { hex } from '../lib/ids.ts'
import { makeFolder } from '../lib/make-folder.ts'
import type { Unsaved, UnsavedResult } from '../model/repo/unsaved.ts'
import { isFileLocked, tryFileLock } from './claim-lock.ts'
import { replaceFile } from './replace-file.ts'

export interface Entry<Result extends Unsaved = Unsaved> {
  file: string
  result: Result & { at: number }
}

/** The entry of a run that is under way. */
export interface OpenEntry {
  /** Only the first call counts. @param left what is still unsaved; null if nothing */
  close(left: Unsaved | null): void
}

export interface UnsavedRecord {
  /** From the oldest to the newest. @throws if the record cannot be read */
  list(): Entry[]
  /** The entries whose client has exited or died. */
  abandoned(): Promise<Entry[]>
  add<Result extends Unsaved>(result: Result): Entry<Result>
  open(result: Unsaved): Promise<OpenEntry>
  /** @param left null ends the entry */
  update(entry: Entry, left: Unsaved | null): void
}

const unlessMissing = <T>(read: () => T[]): T[] => {
  try {
    return read()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return []
    throw error
  }
}

const pathsIn = (folder: string): string[] => unlessMissing(() => readdirSync(folder).map((name) => join(folder, name)))

const entriesIn = (folder: string, toResult: (stored: unknown, name: string) => UnsavedResult): Entry[] =>
  pathsIn(folder)
    .filter((file) => /^\d+-\w+$/.test(basename(file)))
    .flatMap((file) => unlessMissing(() => [{ file, result: toResult(JSON.parse(readFileSync(file, 'utf8')), basename(file)) }]))

/** Has a folder for each checkout. @param leaseFolder the lease's private folder */
export const checkoutsIn = (leaseFolder: string): string => join(leaseFolder, 'checkouts')

export const recordIn = (checkoutFolder: string): string => join(checkoutFolder, 'synced.json')

/** Version 0.4 marked an unfinished `--sync-back` with a copy of its sync record, whose name starts with its time. */
const runCopiesIn = (checkoutFolder: string): Entry[] =>
  entriesIn(`${recordIn(checkoutFolder)}.runs`, (base, name) => ({
    kind: 'edits',
    checkout: basename(checkoutFolder),
    state: 'unfinished',
    base,
    at: Number.parseInt(name),
  }))

const deleteEntry = (file: string): void => {
  for (const one of [file, `${file}.lock`]) rmSync(one, { force: true })
}

export const unsavedRecord = (leaseFolder: string, now: () => number = Date.now): UnsavedRecord => {
  const folder = join(leaseFolder, 'unsaved')
  const list = (): Entry[] => {
    const own = entriesIn(folder, (stored) => stored as UnsavedResult)
    return [...pathsIn(checkoutsIn(leaseFolder)).flatMap(runCopiesIn), ...own].toSorted((a, b) => a.result.at - b.result.at)
  }
  const store = (file: string, left: Unsaved | null, at: number): void => {
    // The lease's folder is deleted with its box, and must not come back.
    if (left !== null && existsSync(file)) replaceFile(join(folder, basename(file)), JSON.stringify({ ...left, at }))
    if (left === null || dirname(file) !== folder) deleteEntry(file)
  }
  const newFile = (): string => join(folder, `${now()}-${hex(4)}`)
  return {
    list,
    add(result) {
      const entry = { file: newFile(), result: { ...result, at: now() } }
      replaceFile(entry.file, JSON.stringify(entry.result))
      return entry
    },
    update: ({ file, result }, left) => store(file, left, result.at),
    async abandoned() {
      const found: Entry[] = []
      for (const entry of list()) if (!(await isFileLocked(`${entry.file}.lock`)) && existsSync(entry.file)) found.push(entry)
      return found
    },
    async open(result) {
      const file = newFile()
      makeFolder(folder, 0o700)
      const unlock = await tryFileLock(`${file}.lock`)
      replaceFile(file, JSON.stringify({ ...result, at: now() }))
      let isOpen = true
      const close = (left: Unsaved | null): void => {
        if (!isOpen) return
        isOpen = false
        try {
          store(file, left, now())
        } catch {
          // The entry stays as it was opened, so the box is still protected.
        }
        unlock?.()
      }
      return { close }
    },
  }
}
