/** The one way home for a box's edits: checks them against the sync's record, saves the box's commits, and returns its files. */
import { someOf } from '../../lib/counted.ts'
import { messageOf } from '../../client/errors.ts'
import { isDetached, isSkippedFor, type Producer } from '../../model/repo/producing.ts'
import { checkBase } from '../../model/repo/return-check.ts'
import type { Baseline } from '../../model/repo/returning.ts'
import { editsBelongTo } from '../../model/repo/sharing.ts'
import type { Sent, Signature } from '../../model/repo/sync.ts'
import { afterFetch, excludesForFetch, type UnsavedEdits, unsavedPaths, wholeTree } from '../../model/repo/unsaved.ts'
import type { Shell } from '../script.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { checkAbandoned, findAbandoned, killAdvice } from './abandoned.ts'
import type { Keeping } from './backup.ts'
import { checkReturn, type ReturnFacts } from './check-return.ts'
import { ignoreRulesOf, type RuleChange } from './ignore.ts'
import { findOnlyInBox } from './only-in-box.ts'
import { findProduced, findWorkers } from './producers.ts'
import { type BoxTree, listTree } from './read-box.ts'
import { parseRecord, type SyncRecord, writeRecord } from './record.ts'
import { type Returned, returnFiles } from './return-files.ts'
import { isReturning, waitForReturn, withInstallLock } from './return-lock.ts'
import { saveNewCommits } from './save-commits.ts'
import type { Run, TreeUse } from './session.ts'
import { inTurn, type Pairing, type Turn } from './turn.ts'
import { markCollected } from './uncollected.ts'
import { settleDownloads } from './unsaved-downloads.ts'
import { abandonedEdits, mayIgnoreResults, newEdits } from './unsaved-edits.ts'
import { applyChanges, readList, recordChanges } from './update.ts'
import type { Sides } from './changes.ts'

/** A run that returns the edits of its own command, and has the checkout's return lock. */
export interface OwnRun {
  kind: 'run'
  /** The record as the run's sync left it. */
  synced: SyncRecord
  /** Without it, files of earlier commands return too. */
  baseline: Baseline | undefined
  /** Whether another command has run in the box since the sync, as far as this computer knows. */
  hadCompany: (now: TreeUse) => boolean
}

/** All but a run return every edit, and end the checkout's unsaved entries. */
export type Returner =
  | OwnRun
  /** The library has `synced` after its own sync, but no lock since. `onRecorded`: an entry protects the edits from now on. */
  | { kind: 'fetch'; synced?: SyncRecord | undefined; onRecorded?: () => void }
  /** A run with `--id`, before its sync. */
  | { kind: 'before-run'; run: Run }

export interface SyncBackOptions extends Keeping {
  by: Returner
  /** @param excludes those of the sync */
  readTree: (excludes: readonly string[]) => Promise<WorkTree>
  limitBytes: number
  /** No other checkout can have synced since. */
  wasAlone?: boolean
}

const refusals = {
  nobody: 'this checkout has not synced to the box',
  shared: "another checkout has used the box's files since this one synced, so the edits may not be yours",
  unknown: 'the box has lost its list of sent files, as after "git clean -x", so the edits may not be yours',
}

/** Ends the turn. The edits are home by now, so a failure, as of a full disk, is only a warning. */
const recordReturn = async (
  { session, record, pairing }: Turn,
  listed: Map<string, Sent> | null,
  rows: Map<string, Sent | null>,
): Promise<string[]> => {
  const warnings: string[] = []
  try {
    await recordChanges(session, record, listed, rows)
  } catch (error) {
    session.cancel()
    // The next update then writes the whole list.
    record.listRows = Number.MAX_SAFE_INTEGER
    warnings.push(`could not update the box's list of files after --sync-back: ${messageOf(error)}`)
  }
  try {
    writeRecord(pairing.record, record)
  } catch (error) {
    warnings.push(`could not update the sync's record after --sync-back: ${messageOf(error)}`)
  }
  return warnings
}

/** Says before a fetch that it may bring half a result. @returns whether the command of a `--sync-back` is still running */
const warnOfRunning = async (turn: Turn): Promise<boolean> => {
  const abandoned = await findAbandoned(turn)
  if (abandoned.length === 0) return false
  const { slug, warn } = turn.pairing
  const isUnsaved = abandoned.some(({ kind, isOwn }) => isOwn && kind === 'returning')
  const again = isUnsaved ? `. Its results count as unsaved until you repeat "leasehold run --id ${slug} --sync-back" after its end` : ''
  warn(`the command of an earlier run is still running, so this fetches what it has written so far${again}. ${killAdvice(slug, abandoned)}`)
  return isUnsaved
}

/** A fetch ends the entries for the whole tree, so another branch's ignore rules must not hide their files from it. */
const rulesForFetch = async (
  { record, pairing }: Turn,
  tree: WorkTree,
  earlier: readonly UnsavedEdits[],
): Promise<RuleChange | undefined> => {
  const ending = earlier.filter((edits) => unsavedPaths(edits).includes(wholeTree))
  if (await mayIgnoreResults(pairing, record, tree, ending)) return undefined
  return { current: ignoreRulesOf(tree), earlier: ending.flatMap(({ rules }) => rules ?? []) }
}

/** The box's files that a running command may have written since the sync, each with those commands. */
const findChangedBy = (turn: Turn, box: BoxTree): Promise<Map<string, Producer[]>> => {
  const { sent } = turn.record
  const inBox = (path: string): Signature | null => box.files.get(path) ?? null
  const changed = [...new Set([...sent.keys(), ...box.files.keys()])].filter((path) => inBox(path) !== sent.get(path)?.signature)
  return findProduced(turn, changed)
}

/**
 * A run never returns what its sync has spared or is about to spare, or a new file that a running command created before it.
 * A fetch returns those files once their command has ended. A running job's new file waits too: once it counted as sent, each further
 * write would stop a sync.
 */
const sparedOf = (
  by: Returner,
  record: SyncRecord,
  tree: WorkTree,
  produced: ReadonlyMap<string, Producer[]>,
): Pick<Sides, 'spared' | 'named'> => {
  const paths = [...produced.keys()]
  const mustWait = (path: string): boolean => {
    const producers = produced.get(path) ?? []
    if (record.sent.has(path) || tree.files.has(path)) return record.spared.includes(path) && isSkippedFor(producers, path)
    return producers.some(({ kind }) => kind === 'job')
  }
  if (by.kind === 'fetch') return { spared: new Set(paths.filter(mustWait)), named: new Set() }
  if (by.kind === 'before-run') return { spared: new Set(paths), named: new Set(paths) }
  const created = paths.filter((path) => !by.synced.sent.has(path) && by.baseline?.earlier.has(path))
  return { spared: new Set([...by.synced.spared, ...created]), named: new Set(by.synced.spared) }
}

const returnEdits = async (turn: Turn, options: SyncBackOptions): Promise<Returned | { refusal: string }> => {
  const { session, record, pairing } = turn
  const { by } = options
  const run = by.kind === 'run' ? by : undefined
  const own = (by.kind === 'before-run' ? undefined : by.synced) ?? record
  // The library has no lock since its sync, so another fetch may have advanced the stored record.
  const synced = !run && checkBase(own, record).kind === 'current' ? record : own
  const entries = run ? [] : await abandonedEdits(pairing)
  const earlier = entries.map(({ result }) => result)
  const [tree, facts] = await Promise.all([options.readTree(excludesForFetch(own.excludes, earlier)), session.facts])
  const owner = editsBelongTo(own, facts.history, options.wasAlone === true)
  if (owner !== 'caller') {
    await session.endTurn('end')
    return { refusal: refusals[owner] }
  }
  if (by.kind === 'before-run') await checkAbandoned(turn, by.run)
  const isStillRunning = by.kind === 'fetch' && (await warnOfRunning(turn))
  // Without an entry, nothing would protect the edits after a conflict or a crash.
  if (!run) entries.push(pairing.unsaved.add(newEdits(pairing, tree)))
  if (by.kind === 'fetch') by.onRecorded?.()
  const unfinished = entries.map(({ result }) => result)
  const copy = unfinished.find(({ base }) => base !== undefined)?.base
  const base = synced === record && copy !== undefined ? parseRecord(copy) : synced
  const listed = await readList(session, record)
  const rules = await rulesForFetch(turn, tree, earlier)
  const box = await listTree(session, tree, base.sent, { rules })
  const produced = run && !facts.detached ? new Map<string, Producer[]>() : await findChangedBy(turn, box)
  const { spared, named } = sparedOf(by, record, tree, produced)
  // Earlier entries end with this return, so the copy of their files must be named.
  const sides = { tree, box, base, listed, baseline: run?.baseline, spared, named: earlier.length > 0 ? new Set<string>() : named }
  const warnings = await saveNewCommits(turn, tree, sides.box.repositories, options)
  const checked: ReturnFacts = { tree, synced, stored: record, edits: run ? 'run' : 'earlier', unfinished }
  const isAfterJob = !run && (facts.job?.state === 'ended' || facts.uncollected?.isRunning === false)
  const { workers } = await findWorkers(turn, isAfterJob ? box.files.keys() : [])
  const { rows, saved, ...returned } = await returnFiles(session, sides, { ...options, check: (edited) => checkReturn(checked, edited) })
  record.savedByConflict = saved
  const isBeingWritten = [...workers.keys()].some((path) => record.sent.has(path) || rows.has(path))
  if (isAfterJob && facts.uncollected && returned.state === 'saved' && spared.size === 0 && !isBeingWritten) await markCollected(turn)
  warnings.push(...returned.warnings, ...(await recordReturn(turn, listed, rows)))
  applyChanges(own.sent, rows)

  const lacksCopy = earlier.length > 0 && returned.notReturned.some(({ path, savedTo }) => savedTo === null && sides.spared.has(path))
  const open = returned.written.filter((path) => workers.has(path))
  if (open.length > 0) warnings.push(`a process still has ${someOf(open)} open for writing, so fetch again when it has ended`)
  const state = isStillRunning || lacksCopy || open.length > 0 ? 'unfinished' : returned.state
  for (const entry of entries)
    pairing.unsaved.update(
      entry,
      afterFetch(entry.result, state, (path) => record.sent.has(path)),
    )
  if (isAfterJob && state === 'saved') await settleDownloads(turn, returned.written)
  if (returned.state === 'saved' && by.kind !== 'before-run') {
    const onlyInBox = await findOnlyInBox(turn, sides, returned.notReturned)
    returned.notReturned.push(...onlyInBox.notReturned)
    warnings.push(...onlyInBox.warnings)
  }
  if (sides.box.problem !== null) warnings.push(`--sync-back skipped a folder of an earlier command: ${sides.box.problem}`)
  // A returned file counts as sent, so no sync spares it until it changes again. Before a run, no such file returns.
  const mayBeProduced = returned.written.filter((path) => produced.get(path)?.some(isDetached))
  if (facts.detached && mayBeProduced.length > 0)
    warnings.push(
      `the detached command ${facts.detached.name} is still running. If it wrote ${someOf(mayBeProduced)}, do not revert or delete its files here: the next sync would do the same in the box`,
    )
  else if (
    run &&
    returned.written.length + returned.deleted.length > 0 &&
    (run.hadCompany(facts) || returned.deleted.some((path) => produced.has(path)))
  )
    warnings.push('another command ran in the box at the same time, so its edits of that time may have returned too')
  return { ...returned, state, warnings }
}

/** @returns `refusal` if the box's edits cannot be attributed to this checkout; a retry does not change that */
export const syncBackTree = async (shell: Shell, pairing: Pairing, options: SyncBackOptions): Promise<Returned | { refusal: string }> => {
  const { kind } = options.by
  const attempt = (): Promise<Returned | { refusal: string } | 'busy'> =>
    inTurn(shell, pairing, undefined, async (session, record) => {
      if (kind === 'run' || !(await isReturning(pairing.record))) return returnEdits({ shell, session, record, pairing }, options)
      await session.endTurn('end')
      return 'busy'
    })
  for (;;) {
    // A run has excluded installs already.
    const result = await (kind === 'fetch' ? withInstallLock(pairing, shell.signal, attempt) : attempt())
    if (result !== 'busy') return result
    await waitForReturn(pairing, shell.signal)
  }
}
