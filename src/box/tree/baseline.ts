/** What a box has before the command of a `--sync-back` starts, so that only the command's own edits return. */
import type { Baseline } from '../../model/repo/returning.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { listTree } from './read-box.ts'
import type { SyncSession } from './session.ts'

export const readBaseline = async (session: SyncSession, tree: WorkTree): Promise<Baseline> => {
  const { second } = await session.facts
  const { files, unreturnable, ignored, problem, hasKnownFolders } = await listTree(session, tree, tree.files)
  if (!hasKnownFolders) throw new Error(`cannot list all files in the box, which --sync-back needs: ${problem}`)
  const earlier = new Map([...files, ...unreturnable].filter(([path]) => !tree.files.has(path)))
  return { earlier, installed: new Set(), ignored, problem, startMs: Number(second) * 1000 }
}

/** Moves the baseline to the end of the install. */
export const addInstall = async (session: SyncSession, tree: WorkTree, baseline: Baseline): Promise<void> => {
  const latest = await readBaseline(session, tree)
  for (const [path, signature] of latest.earlier) if (baseline.earlier.get(path) !== signature) latest.installed.add(path)
  Object.assign(baseline, latest)
}
