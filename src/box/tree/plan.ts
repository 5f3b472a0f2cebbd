/** Finds out what a box has, and what a sync must change. */
import { installedToRestore, modifiedMsOf, planSync, type Sent, type SyncSteps } from '../../model/repo/sync.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { clearGitOperation } from './git-operation.ts'
import { findHiddenEdits } from './hidden-edits.ts'
import { listTree } from './read-box.ts'
import type { SyncRecord } from './record.ts'
import type { SyncSession } from './session.ts'
import { type Survey, survey } from './survey.ts'
import type { Pairing } from './turn.ts'
import { readList } from './update.ts'

export interface BoxSurvey extends Survey {
  /** The files that the working folder had from its image, before the first sync. */
  imageFiles: Set<string>
  warnings: string[]
}

export interface Steps extends SyncSteps {
  reinstalls: boolean
  /** The unedited files that have a new change time. */
  verified: string[]
}

const imageGitWarning = "the working folder has the image's .git, so git in the box shows the image's commit; --sync-git sends yours"

const lostListWarning =
  'the box has no list of the files that were sent to it, as after "git clean -x", so it may keep files that your tree no longer has. ' +
  'Use a new box to be sure'

const rowsToCompare = ({ sent }: SyncRecord, { partial }: Pairing): ReadonlyMap<string, Sent> => {
  if (!partial) return sent
  const rows = new Map<string, Sent>()
  for (const path of partial.paths) {
    const row = sent.get(path)
    if (row) rows.set(path, row)
  }
  return rows
}

/** Makes `record.sent` what the box lists, and surveys both sides. The first survey assumes that the record is current, as it usually is. */
export const surveyBox = async (
  session: SyncSession,
  record: SyncRecord,
  reading: Promise<WorkTree>,
  pairing: Pairing,
): Promise<BoxSurvey> => {
  const first = await survey(session, rowsToCompare(record, pairing), reading)
  const facts = await session.facts
  const listed = await readList(session, record)
  const imageFiles = new Set<string>()
  const warnings: string[] = []
  if (listed === record.sent) return { ...first, imageFiles, warnings }
  const wasSynced = record.history.length > 0 || facts.history.length > 0
  if (listed !== null) {
    for (const [path, file] of listed) {
      const own = record.sent.get(path)
      if (own?.hash === file.hash) listed.set(path, { ...file, version: own.version, modifiedMs: own.modifiedMs })
    }
    // Versions up to 0.3 do not update the box's list.
    record.sent = record.history.length === 0 ? new Map([...listed, ...record.sent]) : listed
  } else if (facts.isOverImage && !wasSynced) {
    const { files, repositories, problem } = await listTree(session, first.tree, first.tree.files)
    if (problem !== null) throw new Error(`cannot list the image's files: ${problem}`)
    if (repositories.includes('.git') && !first.tree.files.has('.git/HEAD')) warnings.push(imageGitWarning)
    for (const [path, signature] of files) {
      if (!pairing.isUnused && !(modifiedMsOf(signature) < pairing.createdMs)) continue
      imageFiles.add(path)
      // In a used box, an old time does not prove that the image has a copy. Without a signature, the file is archived.
      record.sent.set(path, { version: '', hash: '', signature: pairing.isUnused ? signature : '' })
    }
  }
  const isUnexplained = (path: string): boolean => first.tree.files.has(path) && !imageFiles.has(path)
  const looksSynced = !pairing.isUnused && record.sent.size === imageFiles.size && [...first.onBox.keys()].some(isUnexplained)
  const latest = listed === null && imageFiles.size === 0 ? first : await survey(session, rowsToCompare(record, pairing), reading)
  if (listed === null && (wasSynced || looksSynced)) warnings.push(lostListWarning)
  return { ...latest, imageFiles, warnings }
}

export const plan = async (session: SyncSession, found: Survey): Promise<Steps> => {
  const { time, isInstalled } = await session.facts
  const { tree, sent, changed, touched, onBox } = found
  const { edited, unedited: verified } = await findHiddenEdits(session, sent, found.changeTimes)
  for (const [path, signature] of edited) {
    onBox.set(path, signature)
    Object.assign(sent.get(path) ?? {}, { signature: '' })
  }
  const restored = installedToRestore({ local: tree.files, changed, sent, onBox }, { isInstalled })
  for (const path of restored) changed.add(path)
  const steps = planSync({ local: tree.files, changed, touched, sent, onBox, boxTime: time })
  if (steps.kind === 'go') {
    await clearGitOperation(session, found, steps)
    const reinstalls = restored.length > 0 || steps.send.some((path) => sent.get(path)?.installed !== undefined)
    return { ...steps, reinstalls, verified }
  }
  await session.endTurn('leave')
  const [here, there] = steps.here === 'folder' ? ['a folder', 'a link or a file'] : ['a link or a file', 'a folder']
  throw new Error(`${steps.by} is ${here} here, but ${there} on the box; move or delete it there. Nothing was changed`)
}
