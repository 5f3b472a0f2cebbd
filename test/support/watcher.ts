import { constants, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { watchedBackends, watcherOf } from '../../src/leasing/direct/watcher.ts'

export const watcherFolder = (data, backend) => join(data, 'direct/watchers', backend)

/** Saves the wait for a watcher's next tick. It still runs a pass only if one is due. */
export const wakeWatcher = (data, backend) => {
  const folder = watcherFolder(data, backend)
  try {
    const pipe = join(folder, `pipe-${readFileSync(join(folder, 'owner'), 'utf8').trim()}`)
    writeFileSync(pipe, '\n', { flag: constants.O_WRONLY | constants.O_NONBLOCK })
    return 'alive'
  } catch (error) {
    return error.code === 'ENOENT' ? 'gone' : 'dead'
  }
}

/** For a test that moves a deadline or the clock, and is not about the rest that a late watcher takes. */
export const keepPunctual = (data) => {
  for (const backend of watchedBackends(data)) watcherOf(data, backend).writeRest({ until: 0, passedAt: Number.MAX_SAFE_INTEGER })
}
