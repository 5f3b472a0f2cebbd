import { rmSync } from 'node:fs'

/** For a teardown. A process that is just ending may write one more file, so the removal starts again if the folder is not empty. */
export const removeFolder = (folder: string): void => rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
