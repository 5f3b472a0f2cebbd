/** Downloads the repositories of a box that have commits which the checkout lacks. */
import { join } from 'node:path'
import type { Shell } from '../script.ts'
import { download } from '../transfer/download.ts'
import { withStage } from '../transfer/stage.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import type { Keeping } from './backup.ts'
import { commitsInBox, saveRepository } from './commits.ts'
import type { Turn } from './turn.ts'

const saveCommits = (shell: Shell, gitFolder: string, { newFolder }: Keeping): Promise<string[]> => {
  const folder = newFolder()
  return withStage(folder, async (stage) => {
    const { missing, warnings } = await download(shell, [gitFolder], stage)
    if (missing.length > 0) throw new Error(`cannot save the box's commits: ${missing.join('; ')}`)
    return [...warnings, saveRepository(join(stage, gitFolder), folder)]
  })
}

/** Saves each commit once. @returns warnings, which say how to fetch the commits */
export const saveNewCommits = async (
  { shell, session, record }: Turn,
  tree: WorkTree,
  gitFolders: Iterable<string>,
  keeping: Keeping,
): Promise<string[]> => {
  const warnings: string[] = []
  for (const gitFolder of gitFolders) {
    const commits = await commitsInBox(session, tree, gitFolder, record.sent)
    if (commits.every((id) => record.savedCommits.includes(id))) continue
    warnings.push(...(await saveCommits(shell, gitFolder, keeping)))
    record.savedCommits.push(...commits)
  }
  return warnings
}
