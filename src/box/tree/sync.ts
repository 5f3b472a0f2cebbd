/** `--sync`: makes the box's working folder match the work tree. */
import { rmSync } from 'node:fs'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { counted } from '../../lib/counted.ts'
import { unlessAborted } from '../../lib/deadline.ts'
import { othersSince, runToWaitFor, type TreeUser } from '../../model/repo/sharing.ts'
import { foldersOf, installedToRestore, modifiedMsOf, planSync, type SyncSteps } from '../../model/repo/sync.ts'
import type { Shell } from '../script.ts'
import { fileEntry, folderEntry } from '../transfer/archive.ts'
import { staged } from '../transfer/merge.ts'
import { someOf, type Transferred } from '../transfer/report.ts'
import { byteSize, sourceOf, type WorkTree } from '../transfer/work-tree.ts'
import { findBoxEdits, planArchive } from './box-edits.ts'
import { imageCopyWarning } from './image-copy.ts'
import { listTree } from './read-box.ts'
import { readRecord, type SyncRecord, withLock, writeRecord } from './record.ts'
import { isReturning, lockReturn, waitForReturn } from './return-lock.ts'
import { startSession, type SyncSession } from './session.ts'
import { incompleteWarning, type Survey, survey } from './survey.ts'
import { abandonedEdits, type CheckoutEdits, settleAfterSync } from './unsaved-edits.ts'
import { isCurrent, readList, updateBox } from './update.ts'

/** A checkout and the box to which it syncs. */
export interface Pairing extends CheckoutEdits {
  /** The file of the `SyncRecord`, and that of versions up to 0.3. */
  record: string
  earlierRecord?: string
  /** The two possible folders of the lease's detached command. */
  places: readonly string[]
  /** For suggested commands. */
  slug: string
  /** When the lease was created, and whether no command has run in its box. */
  createdMs: number
  isUnused: boolean
  /** Whether a sync waits for the runs of other checkouts. */
  waits?: boolean
  /** The run's program, which waiting syncs name. */
  program?: string | undefined
  info: (text: string) => void
}

export interface Synced extends Transferred {
  prefix: string
  record: SyncRecord
  /** Still open if the sync registered a run. */
  session: SyncSession
  /** Set for a run with `--sync-back`. */
  unlockReturn?: () => void
}

/** Runs `work` in the checkout's turn and the box's. `work` must end the box's turn, unless it throws. */
export const inTurn = <T>(
  shell: Shell,
  pairing: Pairing,
  run: TreeUser | undefined,
  work: (session: SyncSession, record: SyncRecord) => Promise<T>,
): Promise<T> => {
  const onWait = (): void => pairing.info('waiting for another sync of this lease')
  return withLock(pairing.record, shell.signal, onWait, async () => {
    const opened = Promise.withResolvers<void>()
    const session = startSession({ ...shell, open: (words) => shell.open(words).finally(opened.resolve) })
    try {
      // The session starts while the record and the work tree are read. A local Engine first needs a few quick requests.
      await (shell.isLocal ? unlessAborted(opened.promise, shell.signal) : nextTurn())
      const record = readRecord(pairing.record, pairing.earlierRecord)
      session.introduce({ checkout: record.checkout, run, places: pairing.places })
      return await work(session, record)
    } catch (error) {
      session.cancel()
      throw error
    }
  })
}

const lostListWarning =
  'the box has no list of the files that were sent to it, as after "git clean -x", so it may keep files that your tree no longer has. ' +
  'Use a new box to be sure'

/** Makes `record.sent` what the box lists, and surveys both sides. The first survey assumes that the record is current, as it usually is. */
const surveyBox = async (session: SyncSession, record: SyncRecord, reading: Promise<WorkTree>, pairing: Pairing) => {
  const first = await survey(session, record.sent, reading)
  const facts = await session.facts
  const listed = await readList(session, record)
  const imageFiles = new Set<string>()
  if (listed === record.sent) return { ...first, imageFiles, isListLost: false }
  const wasSynced = record.history.length > 0 || facts.history.length > 0
  if (listed !== null) {
    for (const [path, file] of listed) {
      const own = record.sent.get(path)
      if (own?.hash === file.hash) listed.set(path, { ...file, version: own.version, modifiedMs: own.modifiedMs })
    }
    // Versions up to 0.3 do not update the box's list.
    record.sent = record.history.length === 0 ? new Map([...listed, ...record.sent]) : listed
  } else if (facts.isOverImage && !wasSynced) {
    const { files, problem } = await listTree(session, first.tree, first.tree.files)
    if (problem !== null) throw new Error(`cannot list the image's files: ${problem}`)
    for (const [path, signature] of files) {
      if (!pairing.isUnused && !(modifiedMsOf(signature) < pairing.createdMs)) continue
      imageFiles.add(path)
      // In a used box, an old time does not prove that the image has a copy. Without a signature, the file is archived.
      record.sent.set(path, { version: '', hash: '', signature: pairing.isUnused ? signature : '' })
    }
  }
  const isUnexplained = (path: string): boolean => first.tree.files.has(path) && !imageFiles.has(path)
  const looksSynced = !pairing.isUnused && record.sent.size === imageFiles.size && [...first.onBox.keys()].some(isUnexplained)
  const latest = listed === null && imageFiles.size === 0 ? first : await survey(session, record.sent, reading)
  return { ...latest, imageFiles, isListLost: listed === null && (wasSynced || looksSynced) }
}

const plan = async (session: SyncSession, { sent }: SyncRecord, found: Survey): Promise<SyncSteps & { reinstalls: boolean }> => {
  const { time, isInstalled } = await session.facts
  const { tree, changed, touched, onBox } = found
  const restored = installedToRestore({ local: tree.files, changed, sent, onBox }, { isInstalled })
  const reinstalls = restored.length > 0
  for (const path of restored) changed.add(path)
  const steps = planSync({ local: tree.files, changed, touched, sent, onBox, boxTime: time })
  if (steps.kind === 'go') return { ...steps, reinstalls: reinstalls || steps.send.some((path) => sent.get(path)?.installed !== undefined) }
  await session.endTurn('leave')
  const [here, there] = steps.here === 'folder' ? ['a folder', 'a link or a file'] : ['a link or a file', 'a folder']
  throw new Error(`${steps.by} is ${here} here, but ${there} on the box; move or delete it there. Nothing was changed`)
}

/**
 * When a checkout takes the box over, this notes the files that others have made, so that `--sync-back` leaves them.
 * @returns why they could not be listed; `--sync-back` is then refused until a later sync lists them
 */
const noteForeignFiles = async (
  session: SyncSession,
  tree: WorkTree,
  record: SyncRecord,
  { isUnused }: Pairing,
): Promise<string | null> => {
  const { history, others } = await session.facts
  if (others.length > 0) record.foreign = null
  else if (isUnused && history.length === 0) record.foreign = []
  else if (record.foreign === null || othersSince(record, history) !== 'nothing') {
    const { files, problem } = await listTree(session, tree, record.sent)
    record.foreign = problem === null ? [...files].filter(([path]) => !record.sent.has(path) && !tree.files.has(path)) : null
    return problem
  }
  return null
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

type Attempt = Synced | { session: SyncSession; waitsFor: (others: TreeUser[]) => TreeUser | undefined } | 'outdated' | 'edits-due'

const attempt = async (
  session: SyncSession,
  record: SyncRecord,
  reading: Promise<WorkTree>,
  { run, ...pairing }: Pairing & { run: TreeUser | undefined },
): Promise<Attempt> => {
  const found = await surveyBox(session, record, reading, pairing)
  const { tree, imageFiles } = found
  const facts = await session.facts
  const steps = await plan(session, record, found)
  const { send, touch, left, remove } = steps
  const wishes = { changesFiles: send.length + remove.length > 0, returns: run?.kind === 'returning' }
  if (pairing.waits && runToWaitFor(facts.others, wishes)) {
    await session.endTurn('leave')
    return { session, waitsFor: (others) => runToWaitFor(others, wishes) }
  }

  const edits = await findBoxEdits(session, tree, record, steps)
  const replacesEdits = edits.edited.length + edits.deleted.length > 0
  if ((wishes.changesFiles || wishes.returns) && (await isReturning(pairing.record))) {
    await session.endTurn('leave')
    await session.release()
    return 'edits-due'
  }
  const { save, discard, warnings, notes } = await planArchive(session, edits, steps, pairing.slug)
  if (steps.reinstalls) discard.push('.leasehold-install/done')
  // The edits may be those of an install that is still running, or whose client died. That install must run again.
  if (steps.reinstalls || replacesEdits) discard.push('.leasehold-install/pending')
  if (found.isListLost) warnings.push(lostListWarning)
  const fromImage = remove.filter((path) => imageFiles.has(path))
  if (fromImage.length > 0) warnings.push(`deleted the image's files that your tree lacks: ${someOf(fromImage)}`)
  // The image does not change, so only new paths can change the answer.
  if (!record.lacksImageCopy || send.some((path) => !record.sent.has(path))) {
    const copyWarnings = await imageCopyWarning(session, tree)
    record.lacksImageCopy = copyWarnings.length === 0
    warnings.push(...copyWarnings)
  }
  const { foreign, excludes } = record
  const problem = await noteForeignFiles(session, tree, record, pairing)
  if (problem !== null && wishes.returns) throw new Error(`cannot list all files in the box, which --sync-back needs: ${problem}`)
  record.excludes = tree.excludes

  const { files, prefix } = tree
  const needsPrefix = prefix !== '' && !foldersOf(files.keys()).has(prefix)
  const folders = [...(needsPrefix ? [prefix] : []), ...tree.absent.submodules]
  const rows = [...send, ...touch, ...left]
  const isUpToDate = rows.length + folders.length === 0 && isCurrent(record, facts.history)
  if (isUpToDate) await session.endTurn('end')
  else {
    const applied = await updateBox(session, record, { steps, entries: entriesOf(tree, record, steps, folders), rows, save, discard })
    if (applied === null) {
      await session.release()
      return 'outdated'
    }
    const { moved, to } = applied
    if (moved.length > 0)
      warnings.push(`${someOf(moved)} is no longer a folder here, so the files that were made in it on the box were moved to ${to}`)
  }
  const isRecordOld = found.isRecordOld || foreign !== record.foreign || excludes.join('\n') !== tree.excludes.join('\n')
  if (!isUpToDate || isRecordOld) writeRecord(pairing.record, record)
  if (pairing.earlierRecord !== undefined) rmSync(pairing.earlierRecord, { force: true })
  warnings.push(...settleAfterSync(pairing, await abandonedEdits(pairing), pairing.slug))
  if (remove.includes('.git/HEAD')) notes.push("deleted the box's git repository, which only --sync-git sends")
  for (const note of notes) pairing.info(note)
  const bytes = send.reduce((sum, path) => sum + (files.get(path)?.size ?? 0), 0)
  return {
    prefix,
    record,
    session,
    ...(wishes.returns && { unlockReturn: await lockReturn(pairing.record, pairing.program ?? 'a command') }),
    summary: `synced ${counted(send.length, 'file')} (${byteSize(bytes)}), ${files.size - send.length} unchanged, ${remove.length} deleted`,
    warnings: [...incompleteWarning(tree, record.sent), ...(tree.warnings ?? []), ...warnings],
  }
}

const pollMs = 300
const mostTries = 10

/** @param run registers the caller as a user of the tree, until it releases the session */
export const syncTree = async (shell: Shell, readTree: () => Promise<WorkTree>, pairing: Pairing, run?: TreeUser): Promise<Synced> => {
  for (let tries = 0; tries < mostTries;) {
    const result = await inTurn(shell, pairing, run, (session, record) => attempt(session, record, readTree(), { ...pairing, run }))
    if (result === 'outdated') {
      tries += 1
      continue
    }
    if (result === 'edits-due') {
      await waitForReturn(pairing, shell.signal)
      continue
    }
    if ('record' in result) return result
    const { session, waitsFor } = result
    try {
      const other = waitsFor((await session.facts).others)
      pairing.info(`waiting for the run of ${other?.label}, which is using this box's files; another --reuse name gets its own box`)
      while (waitsFor((await session.poll()).others)) await sleep(pollMs, undefined, { signal: shell.signal })
      await session.release()
    } finally {
      session.cancel()
    }
  }
  throw new Error('files in the box keep changing; stop the command that writes them. Nothing was changed')
}
