import { constants, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { watchedBackends, watcherOf } from '../../src/leasing/direct/watcher.ts'
import { listPids, processStat } from '../../src/lib/host.ts'

export const commandLine = (pid) => {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    return ''
  }
}

/** A watcher's `sleep` would outlive its killed shell. */
export const killWithSleeps = (pids) => {
  const sleeps = listPids().filter((pid) => commandLine(pid).startsWith('sleep\0') && pids.includes(processStat(pid)?.parent))
  for (const pid of [...pids, ...sleeps])
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // It has exited.
    }
}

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

/** Like `wakeAt(0)`, but safe during a pass, which writes the same folder under a lock and may remove it. */
export const makePassDue = (data, backend) => {
  const folder = watcherFolder(data, backend)
  try {
    writeFileSync(join(folder, 'due-now'), '0\n')
    renameSync(join(folder, 'due-now'), join(folder, 'due'))
  } catch (error) {
    if (error.code !== 'ENOENT') throw error
  }
}

/** For a test that moves a deadline or the clock, and is not about the rest that a late watcher takes. */
export const keepPunctual = (data) => {
  for (const backend of watchedBackends(data)) watcherOf(data, backend).writeRest({ until: 0, passedAt: Number.MAX_SAFE_INTEGER })
}
