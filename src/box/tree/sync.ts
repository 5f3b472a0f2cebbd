/** `--sync`: makes the box's working folder match the work tree. */
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { counted, someOf } from '../../lib/counted.ts'
import { hex } from '../../lib/ids.ts'
import { type Head, withReplacement } from '../../model/repo/return-check.ts'
import type { Baseline } from '../../model/repo/returning.ts'
import { runToWaitFor, type TreeUser } from '../../model/repo/sharing.ts'
import { changesInstallFile, foldersOf, type SyncSteps } from '../../model/repo/sync.ts'
import type { Shell } from '../script.ts'
import { fileEntry, folderEntry } from '../transfer/archive.ts'
import { staged } from '../transfer/merge.ts'
import { type Transferred } from '../transfer/report.ts'
import { byteSize, sourceOf, type WorkTree } from '../transfer/work-tree.ts'
import { checkAbandoned } from './abandoned.ts'
import { readBaseline } from './baseline.ts'
import { type BoxEdits, findBoxEdits, planArchive } from './box-edits.ts'
import { gitOperationNotes } from './git-operation.ts'
import { readHead } from './head.ts'
import { imageCopyWarning } from './image-copy.ts'
import { type BoxSurvey, plan, type Steps, surveyBox } from './plan.ts'
import { readRecord, type SyncRecord, writeRecord } from './record.ts'
import { isReturning, lockReturn, waitForReturn } from './return-lock.ts'
import type { Run, SyncSession } from './session.ts'
import { settleUnfinished } from './settle.ts'
import { type Spared, spareFiles } from './spare.ts'
import { incompleteWarning } from './survey.ts'
import { reportBranchSwitch, takeOver } from './take-over.ts'
import { inTurn, type Pairing, type Turn } from './turn.ts'
import { isCurrent, type Update, updateBox } from './update.ts'

export interface Synced extends Transferred {
  /** It changed so much that a user may wonder why, as after a forgotten ignore rule. */
  isLarge: boolean
  prefix: string
  tree: WorkTree
  record: SyncRecord
  /** Still open if the sync registered a run. */
  session: SyncSession
  /** Set for a run with `--sync-back`. */
  returning: { baseline: Baseline; unlock: () => void } | undefined
}

/** Also brings the rows of `sent` up to date, with the hash of exactly what is sent. */
function* entriesOf(
  tree: WorkTree,
  { sent }: SyncRecord,
  { send, touch, left, replaced }: SyncSteps,
  folders: string[],
): Generator<Buffer> {
  const timesOf = (path: string) => ({ version: tree.files.get(path)?.version ?? '', modifiedMs: tree.files.get(path)?.modifiedMs })
  yield* folders.map((path) => folderEntry(staged(path)))
  for (const path of left) sent.delete(path)
  for (const path of touch) Object.assign(sent.get(path) ?? {}, timesOf(path))
  for (const path of send) {
    const hash = yield* fileEntry(staged(path), sourceOf(tree, path))
    sent.set(path, { ...timesOf(path), hash: hash ?? '', signature: hash === null ? (replaced.get(path) ?? '') : '' })
  }
}

const pollMs = 300

type Wait = () => Promise<void>

/** If another run needs the tree as it is, this leaves the turn. @returns the wait, which must not keep the checkout's turn */
const giveWay = async ({ shell, session, pairing, run }: Turn, { send, remove, touch }: Steps): Promise<Wait | null> => {
  const wishes = { changesFiles: send.length + remove.length > 0, returns: run?.kind === 'returning' }
  if ((wishes.changesFiles || wishes.returns || touch.length > 0) && (await isReturning(pairing.record))) {
    await session.endTurn('leave')
    await session.release()
    return () => waitForReturn(pairing, shell.signal)
  }
  const blocker = ({ others }: { others: TreeUser[] }): TreeUser | undefined => runToWaitFor(others, wishes)
  const other = pairing.waits && blocker(await session.facts)
  if (!other) return null
  await session.endTurn('leave')
  return async () => {
    try {
      pairing.info(`waiting for the run of ${other.label}, which is using this box's files; another --reuse name gets its own box`)
      while (blocker(await session.poll())) await sleep(pollMs, undefined, { signal: shell.signal })
      await session.release()
    } finally {
      session.cancel()
    }
  }
}

/** It is stored before the box changes, so that a library caller learns of it even if this sync fails. */
const noteReplacement = ({ record, pairing }: Turn, { edited, deleted }: BoxEdits, archive: string | undefined): void => {
  if (edited.length + deleted.length === 0 || record.history.length === 0) return
  record.replacements = withReplacement(record.replacements, { id: hex(8), paths: [...edited, ...deleted], archive })
  writeRecord(pairing.record, { ...readRecord(pairing.record), replacements: record.replacements })
}

type Protected = Awaited<ReturnType<typeof planArchive>>

const protectEdits = async (turn: Turn, { tree, changed }: BoxSurvey, { steps, files: spared }: Spared): Promise<Protected> => {
  const edits = await findBoxEdits(turn.session, tree, turn.record, steps)
  const archive = await planArchive(turn, edits, steps)
  await settleUnfinished(turn, tree, { ...edits, signatures: steps.replaced, archive: archive.save?.archive, spared })
  noteReplacement(turn, edits, archive.save?.archive)
  const undone = [...edits.edited, ...edits.deleted]
  const { installRecord } = await turn.session.facts
  const isInstallOutdated = steps.reinstalls || changesInstallFile(installRecord, [...undone, ...changed, ...steps.remove])
  if (isInstallOutdated) archive.discard.push('.leasehold-install/done')
  // The edits may be those of an install that is still running, or whose client died. That install must run again.
  if (isInstallOutdated || undone.length > 0) archive.discard.push('.leasehold-install/pending')
  return archive
}

/** @returns warnings */
const checkImage = async ({ session, record }: Turn, { tree, imageFiles }: BoxSurvey, { send, remove }: Steps): Promise<string[]> => {
  const fromImage = remove.filter((path) => imageFiles.has(path))
  const warnings = fromImage.length === 0 ? [] : [`deleted the image's files that your tree lacks: ${someOf(fromImage)}`]
  // The image does not change, so only new paths can change the answer.
  if (record.lacksImageCopy && send.every((path) => record.sent.has(path))) return warnings
  const copyWarnings = await imageCopyWarning(session, tree)
  record.lacksImageCopy = copyWarnings.length === 0
  return [...warnings, ...copyWarnings]
}

/** Changes the box, ends its turn and stores the record. @returns warnings; null if a file changed after it was listed */
const applySteps = async (
  turn: Turn,
  { tree, isRecordOld, head }: BoxSurvey & { head: Head },
  { steps, files }: Spared,
  archive: Pick<Update, 'save' | 'discard'>,
): Promise<string[] | null> => {
  const { session, record, pairing, run } = turn
  const settingsOf = (one: SyncRecord): string =>
    JSON.stringify([one.head, one.switches, one.mixedWith, one.foreign, one.unlisted, one.excludes, one.spared, one.savedByConflict])
  const before = settingsOf(record)
  if (!pairing.partial) record.savedByConflict = undefined
  const unexamined = record.spared.filter((path) => pairing.partial && !pairing.partial.paths.includes(path))
  record.spared = [...unexamined, ...files.keys()]
  const isOtherBranch = record.head !== undefined && record.head.branch !== head.branch
  const switchesBranch = isOtherBranch && [...steps.send, ...steps.remove].some((path) => !path.startsWith('.git/'))
  const problem = await takeOver(turn, tree, head)
  if (problem !== null && run?.kind === 'returning')
    throw new Error(`cannot list all files in the box, which --sync-back needs: ${problem}`)
  record.excludes = tree.excludes
  const needsPrefix = tree.prefix !== '' && !foldersOf(tree.files.keys()).has(tree.prefix)
  const folders = [...(needsPrefix ? [tree.prefix] : []), ...tree.absent.submodules]
  const rows = [...new Set([...steps.send, ...steps.touch, ...steps.left, ...steps.verified])]
  if (rows.length + folders.length === 0 && isCurrent(record, (await session.facts).history)) {
    await session.endTurn('end')
    if (isRecordOld || settingsOf(record) !== before) writeRecord(pairing.record, record)
    return []
  }
  const reading = entriesOf(tree, record, steps, folders)
  const entries = pairing.partial ? [...reading] : reading
  await pairing.partial?.beforeSending(await session.facts)
  const applied = await updateBox(session, record, { ...archive, steps, entries, rows, switchesBranch })
  if (applied === null) return null
  writeRecord(pairing.record, record)
  const { moved, to } = applied
  return moved.length === 0
    ? []
    : [`${someOf(moved)} is no longer a folder here, so the files that were made in it on the box were moved to ${to}`]
}

const large = { files: 100, bytes: 10_000_000 }

const summaryOf = ({ files }: WorkTree, { send, remove }: Steps): Pick<Synced, 'summary' | 'isLarge'> => {
  const bytes = send.reduce((sum, path) => sum + (files.get(path)?.size ?? 0), 0)
  return {
    summary: `synced ${counted(send.length, 'file')} (${byteSize(bytes)}), ${files.size - send.length} unchanged, ${remove.length} deleted`,
    isLarge: send.length + remove.length >= large.files || bytes >= large.bytes,
  }
}

const prepareReturn = async (session: SyncSession, tree: WorkTree, { remove }: Steps): Promise<Baseline> => {
  const baseline = await readBaseline(session, tree)
  for (const path of remove) baseline.earlier.delete(path)
  return baseline
}

const attempt = async (turn: Turn, reading: Promise<WorkTree>): Promise<Synced | Wait | 'outdated'> => {
  const { session, record, pairing, run } = turn
  const [found, head] = await Promise.all([surveyBox(session, record, reading, pairing), reading.then(readHead)])
  const { tree } = found
  const planned = await plan(session, found)
  const wait = await giveWay(turn, planned)
  if (wait) return wait

  const aboutAbandoned = pairing.partial ? [] : await checkAbandoned(turn, run)
  const spared = await spareFiles(turn, found, planned)
  const { steps } = spared
  const baseline = run?.kind === 'returning' ? await prepareReturn(session, tree, steps) : undefined
  const archive = await protectEdits(turn, found, spared)
  const aboutImage = pairing.partial ? [] : await checkImage(turn, found, steps)
  const lastBranch = record.head?.branch ?? head.branch
  const moved = await applySteps(turn, { ...found, head }, spared, archive)
  if (moved === null) {
    await session.release()
    return 'outdated'
  }
  pairing.partial?.keepRecord(record)
  if (!pairing.partial) reportBranchSwitch(pairing, lastBranch, head)
  if (pairing.earlierRecord !== undefined) rmSync(pairing.earlierRecord, { force: true })
  for (const note of [...archive.notes, ...gitOperationNotes(steps)]) pairing.info(note)
  if (steps.remove.includes('.git/HEAD')) pairing.info("deleted the box's git repository, which only --sync-git sends")
  const warnings = [
    pairing.partial ? [] : incompleteWarning(tree, record.sent),
    tree.warnings ?? [],
    spared.warnings,
    archive.warnings,
    found.warnings,
    aboutImage,
    moved,
    aboutAbandoned,
  ].flat()
  const returning = baseline && { baseline, unlock: await lockReturn(pairing.record, run?.program ?? 'a command') }
  return { prefix: tree.prefix, tree, record, session, returning, ...summaryOf(tree, steps), warnings }
}

const mostTries = 10

/** @param run registers the caller as a user of the tree, until it releases the session */
export const syncTree = async (shell: Shell, readTree: () => Promise<WorkTree>, pairing: Pairing, run?: Run): Promise<Synced> => {
  for (let tries = 0; tries < mostTries;) {
    const result = await inTurn(shell, pairing, run, (session, record) => attempt({ shell, session, record, pairing, run }, readTree()))
    if (result === 'outdated') tries += 1
    else if (typeof result === 'function') await result()
    else return result
  }
  throw new Error('files in the box keep changing; stop the command that writes them. Nothing was changed')
}
