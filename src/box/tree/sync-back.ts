/** `--sync-back`: checks that the box's edits are this checkout's, saves its commits, and returns its files. */
import { messageOf } from '../../client/errors.ts'
import { type Baseline, writerOf } from '../../model/repo/returning.ts'
import { editsBelongTo } from '../../model/repo/sharing.ts'
import type { Sent } from '../../model/repo/sync.ts'
import type { Shell } from '../script.ts'
import { readBranch } from '../transfer/git.ts'
import { someOf } from '../transfer/report.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import type { Keeping } from './backup.ts'
import type { Sides } from './changes.ts'
import { commitsInBox } from './commits.ts'
import { listTree } from './read-box.ts'
import { parseRecord, type SyncRecord, writeRecord } from './record.ts'
import { type Returned, returnFiles } from './return-files.ts'
import { isReturning, waitForReturn } from './return-lock.ts'
import { saveCommits } from './save-commits.ts'
import { inTurn, type Pairing, type Turn } from './turn.ts'
import { abandonedEdits, fetchCommandText, newEdits } from './unsaved-edits.ts'
import { applyChanges, readList, recordChanges } from './update.ts'

/** A run that returns the edits of its own command, and has the checkout's return lock. */
export interface OwnRun {
  branch: string
  /** Without it, files of earlier commands return too. */
  baseline: Baseline | undefined
  /** Whether another command has run in the box since the sync, as far as this computer knows. */
  hadCompany: () => boolean
}

export interface SyncBackOptions extends Keeping {
  /** @param excludes those of the sync */
  readTree: (excludes: readonly string[]) => Promise<WorkTree>
  limitBytes: number
  /** The record of the caller's own sync, which this advances. Default: the stored one. */
  base?: SyncRecord | undefined
  /** No other checkout can have synced since. */
  wasAlone?: boolean
  /** Default: a fetch of everything, which also ends the checkout's unsaved edits. */
  run?: OwnRun | undefined
}

const refusals = {
  nobody: 'this checkout has not synced to the box',
  shared: "another checkout has used the box's files since this one synced, so the edits may not be yours",
  unknown: 'the box has lost its list of sent files, as after "git clean -x", so the edits may not be yours',
}

/** @returns warnings */
const saveNewCommits = async ({ shell, session, record }: Turn, { tree, box }: Sides, keeping: Keeping): Promise<string[]> => {
  const warnings: string[] = []
  for (const gitFolder of box.repositories) {
    const commits = await commitsInBox(session, tree, gitFolder, record.sent)
    if (commits.every((id) => record.savedCommits.includes(id))) continue
    warnings.push(...(await saveCommits(shell, gitFolder, keeping)))
    record.savedCommits.push(...commits)
  }
  return warnings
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

/** Continues the summary. A generator may skip a file that an earlier run has made. */
const earlierText = ({ box, base, baseline }: Sides): string => {
  const paths = [...box.files].filter(([path, signature]) => !base.sent.has(path) && writerOf(path, signature, baseline) === 'earlier')
  return paths.length === 0 ? '' : `; files of earlier commands stay in the box: ${someOf(paths.map(([path]) => path).toSorted())}`
}

const returnEdits = async (turn: Turn, options: SyncBackOptions): Promise<Returned | { refusal: string }> => {
  const { session, record, pairing } = turn
  const { run } = options
  const unfinished = run ? [] : (await abandonedEdits(pairing)).map(({ result }) => result)
  const copy = unfinished.find(({ base }) => base !== undefined)?.base
  const base = options.base ?? (copy === undefined ? record : parseRecord(copy))
  const [tree, facts] = await Promise.all([options.readTree(base.excludes), session.facts])
  const owner = editsBelongTo(base, facts.history, options.wasAlone === true)
  if (owner !== 'caller') {
    await session.endTurn('end')
    return { refusal: refusals[owner] }
  }
  // Without an entry, nothing would protect the edits after a conflict or a crash.
  if (!run) pairing.unsaved.add(newEdits(pairing, tree.root))
  const listed = await readList(session, record)
  const sides = { tree, box: await listTree(session, tree, base.sent), base, listed, baseline: run?.baseline }
  const aboutCommits = await saveNewCommits(turn, sides, options)
  const branch = (run ?? unfinished.findLast((edits) => edits.branch !== undefined))?.branch
  const leftBranch = async (): Promise<string | undefined> =>
    branch === undefined || branch === (await readBranch(tree)) ? undefined : branch
  const { rows, ...returned } = await returnFiles(session, sides, { ...options, leftBranch })
  const warnings = [...aboutCommits, ...returned.warnings, ...(await recordReturn(turn, listed, rows))]
  applyChanges(base.sent, rows)
  if (returned.state === 'saved') returned.summary += earlierText(sides)
  if (sides.box.problem !== null) warnings.push(`--sync-back skipped a folder of an earlier command: ${sides.box.problem}`)
  if (run && returned.written.length + returned.deleted.length > 0 && (facts.own.length > 0 || run.hadCompany()))
    warnings.push('another command ran in the box at the same time, so its edits of that time may have returned too')
  if (!run && facts.own.includes('returning')) {
    returned.state = 'unfinished'
    warnings.push(
      `the command of an earlier --sync-back is still running, so its results still count as unsaved. ${fetchCommandText(pairing.slug)} when it has ended`,
    )
  }
  const { state } = returned
  for (const entry of run ? [] : await abandonedEdits(pairing))
    pairing.unsaved.update(entry, state === 'saved' ? null : { ...entry.result, state })
  return { ...returned, warnings }
}

/** @returns `refusal` if the box's edits cannot be attributed to this checkout; a retry does not change that */
export const syncBackTree = async (shell: Shell, pairing: Pairing, options: SyncBackOptions): Promise<Returned | { refusal: string }> => {
  for (;;) {
    const result = await inTurn(shell, pairing, undefined, async (session, record) => {
      if (options.run || !(await isReturning(pairing.record))) return returnEdits({ shell, session, record, pairing }, options)
      await session.endTurn('end')
      return null
    })
    if (result !== null) return result
    await waitForReturn(pairing, shell.signal)
  }
}
