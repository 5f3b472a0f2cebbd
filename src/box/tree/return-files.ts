/** Applies the edits that were made in a box to the checkout. */
import { chmodSync, cpSync, lstatSync, mkdirSync, readdirSync, renameSync, rmdirSync, unlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { isRegularOrAbsent, isSameFile } from '../../model/repo/compare.ts'
import { foldersOf, type Sent, type Signature } from '../../model/repo/sync.ts'
import { newBackupFolder, writeWhole } from '../../store/rescued.ts'
import { afterChanges, returnedText, type Transferred } from '../transfer/report.ts'
import { fileMode, withStage } from '../transfer/stage.ts'
import { type Backup, backUp, backupWarnings, type Keeping } from './backup.ts'
import { applyCaseRenames, caseRenameWarnings, pairCaseRenames } from './case-renames.ts'
import { type Change, fetchChanges, localHash, type Sides } from './changes.ts'
import type { Conflict } from './check-return.ts'
import { type NotReturned, saveLeftBehind } from './left-behind.ts'
import { saveDeletions, saveFiles } from './save-files.ts'
import type { SyncSession } from './session.ts'

export interface Returned extends Transferred {
  written: string[]
  deleted: string[]
  /** If there are any, nothing was written or deleted. */
  conflicts: string[]
  /** No retry can resolve the conflict. */
  isFinal?: boolean
  /** After a conflict: the folder with the box's files in `changed`, and its deletions in `deleted.txt`. */
  savedTo: string | null
  notReturned: NotReturned[]
  /** Of the checkout's uncommitted content. */
  backups: Backup[]
  /** `conflict`: `savedTo` has all the edits. `unfinished`: the box may have more. */
  state: 'saved' | 'conflict' | 'unfinished'
}

/** An existing file keeps its permissions, and takes only the executable bit from the box. */
const replaceLocal = (from: string, to: string): void => {
  const before = fileMode(to)
  const isExecutable = (lstatSync(from).mode & 0o100) !== 0
  if (before !== null && isExecutable === ((before & 0o100) !== 0)) chmodSync(from, before)
  else if (before !== null) chmodSync(from, isExecutable ? before | ((before & 0o444) >> 2) : before & 0o666)
  mkdirSync(dirname(to), { recursive: true })
  renameSync(from, to)
}

/** Deletions come last, so that a renamed file exists under one of its names at any time. */
const applyLocally = (sides: Sides, stage: string, writes: Change[], deletions: Change[], backups: string[]): void => {
  const { root } = sides.tree
  const done: string[] = []
  try {
    for (const { path, local, action } of [...writes, ...deletions.filter(({ caseRename }) => !caseRename)]) {
      if (localHash(root, path) !== local) throw new Error(`${path} changed here meanwhile`)
      if (action === 'write') replaceLocal(join(stage, 'changed', path), join(root, path))
      else unlinkSync(join(root, path))
      done.push(path)
    }
    applyCaseRenames(sides, writes, deletions)
  } catch (error) {
    throw afterChanges(error, done, backups)
  }
  const emptied = [...foldersOf(deletions.map(({ path }) => path))].filter((folder) => !sides.box.folders.has(folder))
  for (const folder of emptied.toSorted().toReversed())
    try {
      rmdirSync(join(root, folder))
    } catch {
      // It has other files.
    }
}

const rowOf = (root: string, { path, signature, box }: Change): Sent | null => {
  if (box === null) return null
  const local = localHash(root, path)
  if (local === null || !isSameFile(box, local)) return { version: '', hash: box, signature }
  const stat = lstatSync(join(root, path))
  return { version: '', hash: local, signature, modifiedMs: stat.isFile() ? stat.mtimeMs : null }
}

const causeOf = ({ box, local }: Change): string =>
  isRegularOrAbsent(box) && isRegularOrAbsent(local)
    ? 'changed on both sides'
    : 'a link, or of another type on one side; delete it in the box, or exclude it'

const pathsOf = (changes: Change[]): string[] => changes.map(({ path }) => path).toSorted()

type Outcome = Returned & { rows: Map<string, Sent | null>; saved?: [string, Signature | null][] }

export const nothingReturned = (): Returned => ({
  written: [],
  deleted: [],
  conflicts: [],
  savedTo: null,
  notReturned: [],
  backups: [],
  state: 'saved',
  summary: '',
  warnings: [],
})

export interface ReturnOptions extends Keeping {
  limitBytes: number
  /** Finds a reason against the whole return. */
  check: (edited: string[]) => Promise<Conflict | null>
}

const findConflict = (root: string, edits: Change[]): Conflict | null => {
  const found = edits.filter(({ path, local, action }) => action === 'conflict' || localHash(root, path) !== local)
  if (found.length === 0) return null
  const names = found.map((change) => `${change.path} (${change.action === 'conflict' ? causeOf(change) : 'just changed here'})`)
  const advice = "Either merge by hand and send the result with --no-sync-back --sync, or undo one side's change"
  return { paths: pathsOf(found), why: `a conflict in ${someOf(names.toSorted())}`, advice }
}

/** An archive is deleted with its box. @returns a sentence, and whether the folder has them all */
const saveArchives = async (
  session: SyncSession,
  archives: string[],
  folder: string,
  limitBytes: number,
): Promise<{ text: string; isWhole: boolean }> => {
  if (archives.length === 0) return { text: '', isWhole: true }
  const found = new Map<string, Signature | null>()
  await session.list(archives, new Map(), found)
  const { text, missing } = await saveFiles(session, new Map(archives.map((path) => [path, found.get(path) ?? '0 0'])), folder, limitBytes)
  return { text: `The replaced edits are in the box's ${someOf(archives)}. ${text}. `, isWhole: missing.length === 0 }
}

const saveConflict = async (
  session: SyncSession,
  { paths, why, advice, archives = [], isFinal = false }: Conflict,
  { changes, stage }: { changes: Change[]; stage: string },
  { backups, limitBytes }: ReturnOptions,
): Promise<Outcome> => {
  const savedTo = newBackupFolder(backups)
  mkdirSync(join(stage, 'changed'), { recursive: true })
  for (const name of readdirSync(stage)) writeWhole(join(savedTo, name), (to) => cpSync(join(stage, name), to, { recursive: true }))
  saveDeletions(savedTo, pathsOf(changes.filter(({ box, action }) => box === null && action !== 'nothing')))
  const archived = await saveArchives(session, archives, savedTo, limitBytes)
  // A folder in a file's place is not read.
  const unread = pathsOf(changes.filter(({ box }) => box === ''))
  const except = unread.length === 0 ? '' : `There is no copy of ${someOf(unread)}, which is no longer a file in the box. `
  const summary =
    `nothing was changed here, because of ${why}. ` +
    `The box's files are saved for a week in ${savedTo}/changed, and its deletions in deleted.txt beside that. ${except}${archived.text}${advice}`
  const state = unread.length > 0 || !archived.isWhole ? 'unfinished' : 'conflict'
  const saved = changes.filter(({ box }) => box !== '').map(({ path, signature }): [string, Signature | null] => [path, signature])
  return { ...nothingReturned(), conflicts: paths, isFinal, savedTo, state, rows: new Map(), saved, summary }
}

const applyOrSave = async (
  session: SyncSession,
  sides: Sides,
  changes: Change[],
  stage: string,
  options: ReturnOptions,
): Promise<Outcome> => {
  const { root } = sides.tree
  const { write = [], delete: remove = [], conflict: both = [] } = Object.groupBy(changes, ({ action }) => action)
  const replaced = [...write, ...remove].filter(({ path, local, caseRename }) => local !== null && path !== caseRename?.to)
  const backups = both.length === 0 ? await backUp(sides.tree, pathsOf(replaced), options.backups) : []
  const edits = [...write, ...remove, ...both]
  const conflict = (await options.check(pathsOf(edits))) ?? findConflict(root, edits)
  if (conflict) return saveConflict(session, conflict, { changes, stage }, options)
  const warnings = backupWarnings(backups)
  applyLocally(sides, stage, write, remove, warnings)
  warnings.push(...(await caseRenameWarnings(sides.tree, write)))
  const paths = { written: pathsOf(write), deleted: pathsOf(remove) }
  const patched = paths.written.filter((path) => sides.base.sent.get(path)?.installed !== undefined)
  if (patched.length > 0)
    warnings.push(`the install had also changed ${someOf(patched)}, and that change came back too; review it before you commit`)
  const rows = new Map(changes.map((change) => [change.path, rowOf(root, change)]))
  const summary = returnedText(paths, 'file') ?? `${sides.baseline ? 'the command made' : 'the box has'} no edits to sync back`
  return { ...nothingReturned(), ...paths, backups, rows, summary, warnings }
}

/**
 * Nothing changes here until everything has arrived.
 * @returns also the new rows for the record
 */
export const returnFiles = (session: SyncSession, sides: Sides, options: ReturnOptions): Promise<Outcome> =>
  withStage(sides.tree.root, async (stage) => {
    const { changes, withheld } = await fetchChanges(session, sides, stage, options.limitBytes)
    const outcome = await applyOrSave(session, sides, pairCaseRenames(sides, changes), stage, options)
    const applied = [...outcome.written, ...outcome.deleted]
    const withholdsAll = applied.length + outcome.conflicts.length === 0 && withheld.length + sides.spared.size > 0
    const { notReturned, warnings } = await saveLeftBehind(session, sides, { applied, withheld }, options)
    return {
      ...outcome,
      ...(withholdsAll && { summary: 'no file was synced back' }),
      notReturned,
      warnings: [...outcome.warnings, ...warnings],
    }
  })
