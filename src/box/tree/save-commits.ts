/** Downloads the repositories of a box that have commits which the checkout lacks. */
import { join } from 'node:path'
import type { Shell } from '../script.ts'
import { download } from '../transfer/download.ts'
import { withStage } from '../transfer/stage.ts'
import type { Keeping } from './backup.ts'
import { saveRepository } from './commits.ts'

/** @returns warnings, which say how to fetch the commits */
export const saveCommits = (shell: Shell, gitFolder: string, { newFolder }: Keeping): Promise<string[]> => {
  const folder = newFolder()
  return withStage(folder, async (stage) => {
    const { missing, warnings } = await download(shell, [gitFolder], stage)
    if (missing.length > 0) throw new Error(`cannot save the box's commits: ${missing.join('; ')}`)
    return [...warnings, saveRepository(join(stage, gitFolder), folder)]
  })
}
