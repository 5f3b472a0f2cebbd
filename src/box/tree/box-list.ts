/**
 * The box's own list of the files that were sent to it, and its history of syncs. Any program in the box can change both, so they never
 * justify a change on this machine.
 *
 * The list is a journal, so that a small sync sends little. An entry is NUL, rows as JSON, NUL, and the output of `stat` for new files.
 * An entry without rows completes the one before: it is written once the files are in place, and has their change times.
 */
import { parseJson } from '../../lib/mapping.ts'
import type { SyncEvent } from '../../model/repo/sharing.ts'
import type { Sent, Signature } from '../../model/repo/sync.ts'

/** In the working folder, so that a wipe deletes it with the files that it describes. */
export const stateFolder = '.leasehold-tree'

export const historyFile = `${stateFolder}/history`

/** Whether the path is in one of the hidden folders that Leasehold keeps in a box. */
export const isOwnPath = (path: string): boolean => /(^|\/)\.leasehold-(tree|install|moved-\w+|(sync|copy)\.\w+)(\/|$)/.test(path)

/** Whether the path is among the files that a sync moved aside, because their folder became a file. */
export const isMovedPath = (path: string): boolean => path.startsWith('.leasehold-moved-')

/** Parses the output of `stat`. Paths outside the working folder are dropped. */
export const parseStat = (text: string): Map<string, Signature> => {
  const found = new Map<string, Signature>()
  for (let start = 0, end = text.indexOf('//\n'); end !== -1; end = text.indexOf('//\n', start)) {
    const record = text.slice(start, end)
    start = end + 3
    const at = record.indexOf(' ./')
    // The stage names touched files from two folders down.
    const path = record.slice(at + 3).replace(/^\.\.\/\.\.\//, '')
    if (at !== -1 && isTreePath(path)) found.set(path, record.slice(0, at))
  }
  return found
}

/** It has no NUL, and no part that is empty, `.` or `..`. */
export const isTreePath = (path: string): boolean => !path.includes('\0') && !/(^|\/)\.{0,2}(\/|$)/.test(path)

/** A row with only a path deletes it from the list. */
export const listEntry = (paths: Iterable<string>, sent: ReadonlyMap<string, Sent>): Buffer => {
  const rows = Array.from(paths, (path) => {
    const file = sent.get(path)
    return file ? [path, file.hash, file.signature, file.installed, file.changedAt] : [path]
  })
  return Buffer.from(`\0${JSON.stringify(rows)}\0`)
}

const parseRows = (text: string): unknown[][] | null => {
  const rows = parseJson(text)
  return Array.isArray(rows) && rows.every(Array.isArray) ? rows : null
}

export interface BoxList {
  sent: Map<string, Sent>
  /** The paths of a last entry that was not completed, each with its row before that entry. Null: it had none. */
  unconfirmed: Map<string, Sent | null>
}

const stringOf = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined)

/** @returns null if the list is damaged */
export const parseList = (text: string): BoxList | null => {
  const parts = text.split('\0')
  if (parts[0] !== '' || parts.length < 3) return null
  const list: BoxList = { sent: new Map(), unconfirmed: new Map() }
  const { sent } = list
  for (let at = 1; at < parts.length; at += 2) {
    const rows = parseRows(parts[at] ?? '')
    if (rows === null) return null
    const statOutput = parseStat(parts[at + 1] ?? '')
    const isLast = at + 2 >= parts.length
    if (rows.length === 0) for (const [path, changedAt] of statOutput) Object.assign(sent.get(path) ?? {}, { changedAt })
    for (const [path, hash, listed, installed, changedAt] of rows) {
      if (typeof path !== 'string' || !isTreePath(path)) return null
      if (typeof hash !== 'string') {
        sent.delete(path)
        continue
      }
      if (isLast && statOutput.has(path)) list.unconfirmed.set(path, sent.get(path) ?? null)
      const signature = statOutput.get(path) ?? stringOf(listed) ?? null
      sent.set(path, { version: '', hash, signature, installed: stringOf(installed), changedAt: stringOf(changedAt) })
    }
  }
  return list
}

/** The first word is for the box's script: the checkout that synced last. */
export const historyLine = (history: readonly SyncEvent[]): string => {
  const events = history.map(
    ({ id, checkout, changedFiles, switchedBranch }) => `${id}:${checkout}:${Number(changedFiles)}${switchedBranch ? 'b' : ''}`,
  )
  return `${history.at(-1)?.checkout} ${events.join(' ')}\n`
}

export const parseHistory = (line: string): SyncEvent[] =>
  Array.from(line.matchAll(/(\w{16}):(\w{16}):([01])(b)?/g), ([, id = '', checkout = '', flag, branchFlag]) => ({
    id,
    checkout,
    changedFiles: flag === '1',
    ...(branchFlag && { switchedBranch: true }),
  }))
