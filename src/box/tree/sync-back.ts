/** `--sync-back`: checks that the box's edits are this checkout's, saves its commits, and returns its files. */
import { join } from 'node:path'
import { editsBelongTo } from '../../model/repo/sharing.ts'
import type { Shell } from '../script.ts'
import { download } from '../transfer/download.ts'
import { withStage } from '../transfer/stage.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import type { Keeping } from './backup.ts'
import { commitsInBox, saveRepository } from './commits.ts'
import { listTree } from './read-box.ts'
import { parseRecord, type SyncRecord, writeRecord } from './record.ts'
import { type Returned, returnFiles } from './return-files.ts'
import { inTurn, type Pairing } from './sync.ts'
import { abandonedEdits, newEdits } from './unsaved-edits.ts'
import { applyChanges, readList, recordChanges } from './update.ts'

export interface SyncBackOptions extends Keeping {
  /** @param excludes those of the sync */
  readTree: (excludes: readonly string[]) => Promise<WorkTree>
  limitBytes: number
  /** The record of the caller's own sync, which this advances. Default: the stored one. */
  base?: SyncRecord | undefined
  /** No other checkout can have synced since. */
  wasAlone?: boolean
}

const refusals = {
  nobody: 'this checkout has not synced to the box',
  shared: "another checkout has used the box's files since this one synced, so the edits may not be yours",
  unknown: 'the box has lost its list of sent files, as after "git clean -x", so the edits may not be yours',
}

/** @returns `refusal` if the box's edits cannot be attributed to this checkout; a retry does not change that */
export const syncBackTree = (shell: Shell, pairing: Pairing, options: SyncBackOptions): Promise<Returned | { refusal: string }> =>
  inTurn(shell, pairing, undefined, async (session, record) => {
    const copy = (await abandonedEdits(pairing)).find(({ result }) => result.base !== undefined)?.result.base
    const base = options.base ?? (copy === undefined ? record : parseRecord(copy))
    const [tree, facts] = await Promise.all([options.readTree(base.excludes), session.facts])
    const owner = editsBelongTo(base, facts.history, options.wasAlone === true)
    if (owner !== 'caller') {
      await session.endTurn('end')
      return { refusal: refusals[owner] }
    }
    // Without an entry, nothing would protect the edits after a conflict or a crash.
    if (!options.base) pairing.unsaved.add(newEdits(pairing, tree.root))
    const listed = await readList(session, record)
    const box = await listTree(session, tree, base.sent)
    const warnings: string[] = []
    for (const gitFolder of box.repositories) {
      const commits = await commitsInBox(session, tree, gitFolder, record.sent)
      if (commits.every((id) => record.savedCommits.includes(id))) continue
      const folder = options.newFolder()
      await withStage(folder, async (stage) => {
        const { missing, warnings: skipped } = await download(shell, [gitFolder], stage)
        if (missing.length > 0) throw new Error(`cannot save the box's commits: ${missing.join('; ')}`)
        warnings.push(...skipped, saveRepository(join(stage, gitFolder), folder))
      })
      record.savedCommits.push(...commits)
    }
    const { rows, ...returned } = await returnFiles(session, { tree, box, base, listed }, options)
    await recordChanges(session, record, listed, rows)
    applyChanges(base.sent, rows)
    if (rows.size + warnings.length > 0) writeRecord(pairing.record, record)
    for (const entry of options.base ? [] : await abandonedEdits(pairing))
      pairing.unsaved.update(entry, returned.conflicts.length === 0 ? null : { ...entry.result, state: 'conflict' })
    return { ...returned, warnings: [...warnings, ...returned.warnings] }
  })
