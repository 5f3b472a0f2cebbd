import { constants, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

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
